package verify

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/cli/verify"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/probetest"
	"underlay/internal/testing/tooltest"
	"underlay/internal/text"
	simulator "underlay/sandbox/openstack"
)

func defaults() Flags {
	return Flags{Image: "underlay:1", PodTimeout: DefaultPodTimeout, Timeout: DefaultTimeout}
}

// withoutCloud returns the command for a cluster of one node that names no cloud.
func withoutCloud(t *testing.T, stderr *bytes.Buffer) (*Command, *fake.Clientset) {
	t.Setenv("OS_CLOUD", "")
	t.Setenv("OS_AUTH_URL", "")
	kube := kubetest.NewAPI(kubetest.NewNode("node-1", "10.244.0.0/24"))
	dial := func(string) (kubernetes.Interface, error) { return kube, nil }
	return &Command{Flags: defaults(), Target: connect.Options{Context: "prod", Dial: dial, Stderr: stderr}}, kube
}

func TestRun_WithoutCloud(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, stderr bytes.Buffer
		c, kube := withoutCloud(t, &stderr)
		probetest.Run(t, kube, probetest.Lossless)
		err := c.Run(t.Context(), &out)
		if err != nil || !strings.Contains(out.String(), "All checks passed") || !strings.Contains(stderr.String(), "Without the cloud") {
			t.Errorf("got %v\n%s%s", err, &stderr, &out)
		}
	})
}

func TestRun_FixKeepsTheFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, stderr bytes.Buffer
		c, kube := withoutCloud(t, &stderr)
		c.Namespace, c.Labels, c.Limits = "ops", []string{"team=net"}, map[string]string{"ephemeral-storage": "1Gi"}
		kube.PrependReactor("create", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(v1.Resource("pods"), "server", errors.New("failed quota: budget: must specify limits.cpu for: probe"))
		})
		want := `
probes: node-1
  Seen:  must specify limits.cpu for: probe
  Cause: ResourceQuota budget refuses the probes.
  Fix:
    underlay verify --image underlay:1 --namespace ops --label team=net \
      --requests cpu=10m,memory=32Mi --limits cpu=500m,ephemeral-storage=1Gi \
      --context prod
    # or use a namespace that allows the probes: --namespace NAME
    kubectl --context prod -n ops describe resourcequota,limitrange
`
		if err := c.Run(t.Context(), &out); report.ExitCode(err) != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("got %v\n%s", err, &out)
		}
	})
}

func TestRun_FindsTheCloud(t *testing.T) {
	w := tooltest.NewLiving(t)
	probetest.Run(t, w.Kube, probetest.Lossless)
	c := &Command{Flags: defaults(), Target: w.Target(), JSON: true}
	var out bytes.Buffer
	var result verify.Report
	if err := errors.Join(c.Run(t.Context(), &out), json.Unmarshal(out.Bytes(), &result)); err != nil || result.Result != verify.Passed {
		t.Errorf("got %v\n%s", err, &out)
	}
	c.Target.CloudConfig = "missing.conf"
	if err := c.Run(t.Context(), &out); err == nil || !strings.Contains(err.Error(), "missing.conf") {
		t.Errorf("with a named cloud that cannot be read: got %v", err)
	}
}

// The controller manager's cloud.conf cannot be read, so only the other node's route shows that there are pod routes.
func TestRun_MissingRouteWithoutCloudConf(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.DeployOld("", "--cluster-cidr=10.244.0.0/16")
	if err := w.Kube.CoreV1().Secrets("cloud").Delete(t.Context(), "occm", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	address := strings.TrimSuffix(tooltest.Setting(w.ConfText(), "auth-url"), simulator.IdentityURL(""))
	t.Setenv("OS_CLIENT_CONFIG_FILE", w.WriteFile("clouds.yaml", w.Cloud.CloudsYAML(address)))
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: w.Stack.Servers[0].Addresses[0]}})
	unrouted := netip.MustParsePrefix("10.244.1.0/24")
	probetest.Run(t, w.Kube, func(from netip.Addr, to netip.AddrPort, _ v1.Protocol) (arrives, answered bool) {
		sender, receiver := unrouted.Contains(from), unrouted.Contains(to.Addr())
		return sender || !receiver, sender == receiver
	})

	c := &Command{Flags: defaults(), Target: connect.Options{Kubeconfig: "the test's own", OSCloud: "simulator", Dial: w.Target().Dial}, JSON: true}
	var out bytes.Buffer
	var result verify.Report
	err := c.Run(t.Context(), &out)
	if json.Unmarshal(out.Bytes(), &result) != nil || len(result.Findings) != 1 || result.Findings[0].Reason != verify.VisibleInAPI {
		t.Errorf("got %v, want the cause that explain has\n%s", err, &out)
	}
}

func TestCompleteCommands_InNotes(t *testing.T) {
	result := &verify.Report{Notes: []string{"See `kubectl describe namespace a`. Then go on."}}
	(&Command{Target: connect.Options{Context: "prod"}}).completeCommands(result)
	if got, want := result.Notes[0], "See `kubectl --context prod describe namespace a`. Then go on."; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRepeat_EveryFlag(t *testing.T) {
	f := Flags{
		Egress: "example.org:80", Balancer: true, ServiceAnnotations: map[string]string{"a": "b,c", "d": "e=f,g"}, Volume: true, StorageClass: "fast",
		SnapshotClass: "backup", SnapshotTimeout: time.Hour,
		Selector: "a in (b)", Image: "i", PullSecrets: []string{"n/s"}, PodTimeout: time.Hour, Timeout: time.Hour, Namespace: "ops",
		Labels: []string{"a=b", "c=d"}, Annotations: []string{"e=f g"}, Requests: map[string]string{"cpu": "1", "memory": "1Gi"},
		Limits: map[string]string{"cpu": "2"}, Overrides: `{"spec":{}}`,
	}
	want := text.Command(`underlay verify --egress example.org:80 --service-annotation a=b,c --service-annotation '"d=e=f,g"' --volume --storage-class fast ` +
		`--snapshot-class backup --snapshot-timeout 1h0m0s --selector 'a in (b)' --image i --image-pull-secret n/s --pod-timeout 1h0m0s --namespace ops --label a=b --label c=d --annotation 'e=f g' ` +
		`--requests cpu=1,memory=1Gi --limits cpu=2 --overrides '{"spec":{}}' --load-balancer --timeout 15m`)
	if got := f.repeat("underlay verify --load-balancer --timeout 15m"); got != want || f.Check() != nil {
		t.Errorf("got\n%s\nwant\n%s\n%v", got, want, f.Check())
	}
	if got := f.repeat("underlay status"); got != "underlay status" {
		t.Errorf("got %s", got)
	}
}

func TestFlags_Refused(t *testing.T) {
	for want, change := range map[string]func(*Flags){
		"--egress":                           func(f *Flags) { f.Egress = "example.org" },
		"--selector":                         func(f *Flags) { f.Selector = "a in" },
		"--timeout":                          func(f *Flags) { f.Timeout = 0 },
		"--snapshot-class":                   func(f *Flags) { f.SnapshotClass = "a/b" },
		"--snapshot-timeout":                 func(f *Flags) { f.SnapshotClass, f.SnapshotTimeout = "backup", 0 },
		"--image-pull-secret":                func(f *Flags) { f.PullSecrets = []string{"name"} },
		"--namespace":                        func(f *Flags) { f.Namespace = "a/b" },
		"--label: verify sets":               func(f *Flags) { f.Labels = []string{"app.kubernetes.io/instance=a"} },
		"repeat the flag":                    func(f *Flags) { f.Labels = []string{"a=b,c=d"} },
		"--annotation":                       func(f *Flags) { f.Annotations = []string{"a"} },
		"--limits: \"-1\" is not a quantity": func(f *Flags) { f.Limits = map[string]string{"cpu": "-1"} },
		"--requests: \"cpus\" is not":        func(f *Flags) { f.Requests = map[string]string{"cpus": "1"} },
		"--overrides":                        func(f *Flags) { f.Overrides = "[]" },
		"cpu is more than in --limits":       func(f *Flags) { f.Requests, f.Limits = map[string]string{"cpu": "2"}, map[string]string{"cpu": "1"} },
	} {
		f := defaults()
		change(&f)
		if err := f.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
