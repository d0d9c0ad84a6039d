package app

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/internal/testing/kubetest"
	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/verify"
)

// runVerify runs the command without a cloud, on a cluster whose only node is not ready.
func runVerify(t *testing.T, args ...string) (code int, stdout, stderr string) {
	for _, name := range []string{"OS_CLOUD", "OS_AUTH_URL"} {
		t.Setenv(name, "")
	}
	o := &verifyOptions{}
	node := kubetest.NewNode("node-1")
	node.Status.Conditions = nil
	o.connect = func(string) (kubernetes.Interface, error) { return kubetest.NewAPI(node), nil }
	var out, errs bytes.Buffer
	cmd := o.command()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SilenceUsage = true
	return report.ExitCode(cmd.ExecuteContext(t.Context())), out.String(), errs.String()
}

func TestVerify_BadFlags(t *testing.T) {
	for _, args := range [][]string{
		{"--egress", "example.org"}, {"--egress", "a b:80"}, {"--selector", "a in"}, {"--timeout", "0s"}, {"--image-pull-secret", "name"}, {"--namespace", "shop"},
	} {
		if code, _, stderr := runVerify(t, args...); code != 1 || !strings.Contains(stderr, args[0]) {
			t.Errorf("%v: got %d, %s", args, code, stderr)
		}
	}
}

func TestVerify_WithoutCloud(t *testing.T) {
	code, stdout, stderr := runVerify(t, "--image", "underlay:1")
	for _, want := range []string{"failed   probes          none on node-1", "Seen:  the node is not Ready", "nothing is left", "The run is incomplete"} {
		if code != 1 || !strings.Contains(stdout, want) || !strings.Contains(stderr, "Without the cloud") {
			t.Errorf("got %d, want 1 and %q:\n%s%s", code, want, stderr, stdout)
		}
	}
	var result verify.Report
	_, stdout, _ = runVerify(t, "--image", "underlay:1", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || result.Result != verify.Incomplete || len(result.Findings) != 1 {
		t.Errorf("got %v:\n%s", err, stdout)
	}
}

func TestVerify_LogShowsLongWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		d := newCheckDisplay(&out)
		d.update([]verify.Check{{Name: "volume", State: verify.Running, Detail: "creating"}})
		time.Sleep(quietPeriod * 3 / 2)
		synctest.Wait()
		d.update([]verify.Check{{Name: "volume", State: verify.Passed, Detail: "read"}})
		d.close()
		if got, want := out.String(), "running  volume          creating\nok       volume          read\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestVerify_LongFix(t *testing.T) {
	const router = "5e306822-bf1a-4d00-9b7f-722d87606e96"
	var fix []text.Command
	for i := range 11 {
		fix = append(fix, text.Commandf("sudo ip netns exec qrouter-%s ip route flush 10.244.%s.0/24 via 192.168.11.198", router, i))
	}
	fix = append(fix, "openstack router set --disable "+router, "sleep 20", "openstack router set --enable "+router)
	var out bytes.Buffer
	showReport(&out, &verify.Report{Findings: []verify.Finding{{Fix: fix}}}, 0)
	for line := range strings.Lines(out.String()) {
		if len(line) > 81 {
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
	if !strings.Contains(out.String(), "--enable "+router) || !strings.Contains(out.String(), "and 2 more lines") {
		t.Errorf("got\n%s", &out)
	}
}
