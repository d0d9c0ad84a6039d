package app

import (
	"slices"
	"strings"
	"testing"

	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

func TestExplain_FixesReachSameCluster(t *testing.T) {
	o := &explainOptions{clusterOptions: clusterOptions{cmd: NewExplainCommand(), context: "my blue", osCloud: "north"}}
	fix := []string{"kubectl get nodes", "openstack router list", "underlay verify", "# kubectl"}
	o.target().SuggestAll(fix)
	want := []string{"kubectl --context 'my blue' get nodes", "openstack --os-cloud north router list", "underlay verify --context 'my blue' --os-cloud north", "# kubectl"}
	if !slices.Equal(fix, want) {
		t.Errorf("got %q", fix)
	}
}

func TestStatusAndExplain_CommandLine(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Monitored()
	w.Healthy()
	w.Cloud.EditLoadBalancer(w.Cloud.LoadBalancers()[0].ID, simulator.Attributes{"admin_state_up": false})
	flags := []string{"--kubeconfig", serveKubeconfig(t, w), "--context", "prod", "--cloud-config", w.Conf, "--cluster-name", blue.Name}
	for args, want := range map[string]int{"status": 0, "status -o json": 0, "status -A": 0, "explain -A -n other": 0, "explain --exit-code": 2, "explain shop/web --timeout 1m": 0} {
		code, out := run(t, append(strings.Fields(args), flags...)...)
		if code != want || !strings.Contains(out, "The load balancer was disabled.") {
			t.Errorf("%s: got exit code %d, want %d, and\n%s", args, code, want, out)
		}
	}
}

func TestExplain_ChecksArgumentsFirst(t *testing.T) {
	for args, want := range map[string]string{"explain svc/web -o x": `unknown output format "x"`, "explain job web-0": "unsupported kind job", "explain web -A": "cannot be used with a name"} {
		if code, out := run(t, strings.Fields(args)...); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: got exit code %d and\n%s", args, code, out)
		}
	}
}
