package app

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/testing/kubetest"
	"underlay/internal/tool/report"
	simulator "underlay/sandbox/openstack"
)

// plan runs the command, which must not write anything anywhere.
func (w *living) plan(change ...func(*clusterOptions)) (code int, out string) {
	w.T.Helper()
	o := w.options()
	for _, c := range change {
		c(o)
	}
	w.Cloud.ResetCalls()
	w.Kube.ClearActions()
	var text bytes.Buffer
	code = report.ExitCode(o.plan(withoutLogs(w.T.Context()), &text))
	for _, call := range w.Cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			w.T.Errorf("a dry run wrote: %s %s", call.Method, call.Path)
		}
	}
	for _, action := range w.Kube.Actions() {
		if !slices.Contains([]string{"get", "list"}, action.GetVerb()) {
			w.T.Errorf("a dry run wrote: %s %s", action.GetVerb(), action.GetResource().Resource)
		}
	}
	return code, text.String()
}

// A dry run tells what is missing, writes nothing, and has nothing to tell once
// the controller manager has done its work. What somebody changes is told again,
// weights too, which a controller reads only in time.
func TestPlan_DryRun(t *testing.T) {
	w := newLiving(t)
	w.Cloud.SetRoutes(w.Stack.Router, w.Cloud.Router(w.Stack.Router).Routes[:1])
	code, out := w.plan()
	for _, want := range []string{"add 1 route to router", "Service shop/web", "create load balancer kube_service_blue_shop_web", "Nothing was changed."} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if code != exitChanges {
		t.Errorf("got exit code %d, want %d", code, exitChanges)
	}
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{
		{Destination: "10.244.0.0/24", NextHop: w.Stack.Servers[0].Addresses[0]},
		{Destination: "10.244.1.0/24", NextHop: w.Stack.Servers[1].Addresses[0]},
	})
	w.Serve()
	if code, out := w.plan(); code != 0 || out != "Nothing would change.\n" {
		t.Errorf("when all is done: got exit code %d and\n%s", code, out)
	}
	member := w.Cloud.LoadBalancers()[0].Pools[1].Members[0]
	w.Cloud.EditLoadBalancer(member.ID, simulator.Attributes{"weight": 7})
	code, out = w.plan(func(o *clusterOptions) { o.output = "json" })
	var got struct {
		Changes  int
		Services []struct{ Steps []string }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitChanges || got.Changes != 1 || !strings.Contains(got.Services[0].Steps[0], member.Address) {
		t.Errorf("a weight of 7: got exit code %d, %v and\n%s", code, err, out)
	}
}

func TestPlan_OmissionsAndProblems(t *testing.T) {
	w := newLiving(t)
	if _, out := w.plan(func(o *clusterOptions) { o.clusterCIDR = nil }); !strings.Contains(out, "Routes were left out") {
		t.Errorf("without --cluster-cidr: got\n%s", out)
	}
	if _, out := w.plan(func(o *clusterOptions) { o.routes = false }); !strings.Contains(out, "no [Route] section") {
		t.Errorf("a cluster that has its own network: got\n%s", out)
	}
	if _, out := w.plan(func(o *clusterOptions) { o.routes, o.routesOff = false, true }); !strings.Contains(out, "--configure-cloud-routes=false") {
		t.Errorf("a controller manager that writes no routes: got\n%s", out)
	}
	service, err := w.Kube.CoreV1().Services("shop").Get(t.Context(), "web", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	service.Annotations = map[string]string{"loadbalancer.openstack.org/connection-limit": "many"}
	if _, err := w.Kube.CoreV1().Services("shop").Update(t.Context(), service, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	if code, out := w.plan(); code != 1 || !strings.Contains(out, "connection-limit") || !strings.Contains(out, "1 Service cannot be served.") {
		t.Errorf("an annotation that means nothing: got exit code %d and\n%s", code, out)
	}
}

// While no controller manager runs, a deleted Service waits for its finalizer, and a node for
// a route that cannot be.
func TestPlan_RemovalsAndUnroutable(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	w.Edit(func(s *v1.Service) {
		s.Spec.Type, s.Finalizers = v1.ServiceTypeClusterIP, []string{helpers.LoadBalancerCleanupFinalizer}
	})
	if code, out := w.plan(); code != exitChanges || !strings.Contains(out, "delete load balancer kube_service_blue_shop_web") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
	kubetest.Recreate(t, w.Kube.CoreV1().Nodes(), "blue-0", func(node *v1.Node) {
		node.Spec.PodCIDR, node.Spec.PodCIDRs = "10.9.0.0/24", []string{"10.9.0.0/24"}
	})
	if code, out := w.plan(); code != 1 || !strings.Contains(out, "10.9.0.0/24 of node blue-0") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

// What the controller manager itself makes is what the cleanup finds: all of it.
func TestCleanup_FindsAllCreated(t *testing.T) {
	w := newLiving(t)
	conf, err := os.ReadFile(w.Conf)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(w.Conf, append(conf, "\n[LoadBalancer]\nmanage-security-groups=true\ncreate-monitor=true\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Serve()
	if len(w.BalancerNames()) != 1 || len(w.Cloud.FloatingIPs()) != 1 || len(w.GroupNames()) != 1 {
		t.Fatalf("got %v, %v, %v; want one of each", w.BalancerNames(), w.Cloud.FloatingIPs(), w.GroupNames())
	}
	w.Die(w.Stack)
	if code, out := w.project().cleanup("--cluster-id", blue.UID, "--cluster-cidr", "10.244.0.0/16", "--yes"); code != 0 {
		t.Fatalf("got exit code %d and\n%s", code, out)
	}
	if left := append(w.BalancerNames(), w.GroupNames()...); len(left)+len(w.Cloud.FloatingIPs()) > 0 {
		t.Errorf("left: %v, %v", left, w.Cloud.FloatingIPs())
	}
	for i, err := range w.Unstack(w.Stack) {
		if err != nil {
			t.Errorf("delete %d of the stack: %v", i, err)
		}
	}
}
