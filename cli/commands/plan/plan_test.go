package plan

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/cli/report"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// runPlan runs the command, which must not write anything anywhere.
func runPlan(w *tooltest.Living, change ...func(*Options)) (code int, out string) {
	w.T.Helper()
	o := Options{Target: w.Target()}
	for _, c := range change {
		c(&o)
	}
	w.Cloud.ResetCalls()
	w.Kube.ClearActions()
	var text bytes.Buffer
	code = report.ExitCode(Run(w.T.Context(), o, &text))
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
	w := tooltest.NewLiving(t)
	w.Cloud.SetRoutes(w.Stack.Router, w.Cloud.Router(w.Stack.Router).Routes[:1])
	code, out := runPlan(w)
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
	if code, out := runPlan(w); code != 0 || out != "Nothing would change.\n" {
		t.Errorf("when all is done: got exit code %d and\n%s", code, out)
	}
	member := w.Cloud.LoadBalancers()[0].Pools[1].Members[0]
	w.Cloud.EditLoadBalancer(member.ID, simulator.Attributes{"weight": 7})
	code, out = runPlan(w, func(o *Options) { o.JSON = true })
	var got struct {
		Changes  int
		Services []struct{ Steps []string }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitChanges || got.Changes != 1 || !strings.Contains(got.Services[0].Steps[0], member.Address) {
		t.Errorf("a weight of 7: got exit code %d, %v and\n%s", code, err, out)
	}
}

// While no controller manager runs, a deleted Service waits for its finalizer, and a node for
// a route that cannot be.
func TestPlan_RemovalsAndUnroutable(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Serve()
	w.Edit(func(s *v1.Service) {
		s.Spec.Type, s.Finalizers = v1.ServiceTypeClusterIP, []string{helpers.LoadBalancerCleanupFinalizer}
	})
	if code, out := runPlan(w); code != exitChanges || !strings.Contains(out, "delete load balancer kube_service_blue_shop_web") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
	kubetest.Recreate(t, w.Kube.CoreV1().Nodes(), "blue-0", func(node *v1.Node) {
		node.Spec.PodCIDR, node.Spec.PodCIDRs = "10.9.0.0/24", []string{"10.9.0.0/24"}
	})
	if code, out := runPlan(w); code != 1 || !strings.Contains(out, "10.9.0.0/24 of node blue-0") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

func TestPlan_OmissionsAndProblems(t *testing.T) {
	w := tooltest.NewLiving(t)
	if _, out := runPlan(w, func(o *Options) { o.Target.ClusterCIDRs = nil }); !strings.Contains(out, "Pod routes were skipped") {
		t.Errorf("without --cluster-cidr: got\n%s", out)
	}
	if _, out := runPlan(w, func(o *Options) { o.Target.ConfigureRoutes = nil }); !strings.Contains(out, "no [Route] section") {
		t.Errorf("a cluster that has its own network: got\n%s", out)
	}
	if _, out := runPlan(w, func(o *Options) { o.Target.ConfigureRoutes = new(false) }); !strings.Contains(out, "--configure-cloud-routes=false") {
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
	if code, out := runPlan(w); code != 1 || !strings.Contains(out, "connection-limit") || !strings.Contains(out, "1 Service cannot be configured as specified.") {
		t.Errorf("an annotation that means nothing: got exit code %d and\n%s", code, out)
	}
}

// What can only be chosen for a new load balancer keeps no Service from being served.
func TestPlan_ServedService(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{
		{Destination: "10.244.0.0/24", NextHop: w.Stack.Servers[0].Addresses[0]},
		{Destination: "10.244.1.0/24", NextHop: w.Stack.Servers[1].Addresses[0]},
	})
	w.Serve()
	w.Edit(func(s *v1.Service) {
		s.Annotations["loadbalancer.openstack.org/port-id"] = "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"
	})
	code, out := runPlan(w)
	if code != 0 || strings.Contains(out, "cannot be configured") || !strings.Contains(out, "Note: ") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

func TestPlan_FlagsOfController(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Serve()
	w.DeployOld(w.ConfText())
	if code, out := runPlan(w, func(o *Options) { o.Target.CloudConfig, o.Target.ClusterName = "", "" }); code != 0 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

func TestPlan_AnnotationsStayText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, key := range []string{"class", "lb-provider", "port-description"} {
			w := tooltest.NewBubbleLiving(t)
			w.Serve()
			kubetest.Update(t, w.Kube.CoreV1().Services("shop"), "web", func(s *v1.Service) {
				s.Annotations = map[string]string{"loadbalancer.openstack.org/" + key: tooltest.Unruly}
			})
			for _, format := range []string{"text", "json"} {
				_, out := runPlan(w, func(o *Options) { o.JSON = format == "json" })
				tooltest.CheckOutput(t, key+" as "+format, out)
			}
		}
	})
}

func TestPlan_ListsServiceThatCouldNotBeRecreated(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.ConfigureRouter(w.Stack)
	w.Serve()
	w.Edit(func(s *v1.Service) { s.Annotations["loadbalancer.openstack.org/internal"] = "true" })
	if code, out := runPlan(w); code == 1 || !strings.Contains(out, "Could not be created again: loadbalancer.openstack.org/internal") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
	if _, out := runPlan(w, func(o *Options) { o.JSON = true }); !strings.Contains(out, `"errorIfRecreated": "loadbalancer.openstack.org/internal`) {
		t.Errorf("got\n%s", out)
	}
}
