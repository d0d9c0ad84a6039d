package app

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/report"
	"underlay/cli/verify"
	"underlay/internal/testing/kubetest"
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
		{"--egress", "example.org"}, {"--egress", "a b:80"}, {"--selector", "a in"}, {"--timeout", "0s"}, {"--image-pull-secret", "name"},
		{"--namespace", "Shop"}, {"--label", "team"}, {"--annotation", "a b=c"}, {"--requests", "gpu=1"}, {"--limits", "cpu=much"}, {"--overrides", "{"},
		{"--snapshot-class", "a/b"}, {"--snapshot-timeout", "0s", "--snapshot-class", "backup"},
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
