package status

import (
	"strings"
	"testing"
	"testing/synctest"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// The ledger of the routes stays after a move to an overlay network.
func TestRoutesDropped_OnlyWhileCloudHasThem(t *testing.T) {
	const pairsOnly = "[Route]\naddress-pairs-only=true\n"
	removeRoutes := func(w *living) { w.Cloud.SetRoutes(w.Stack.Router, nil) }
	removeAll := func(w *living) {
		removeRoutes(w)
		for _, server := range w.Stack.Servers {
			w.Cloud.SetAddressPairs(server.PortIDs[0])
		}
	}
	for name, tt := range map[string]struct {
		conf    string
		arrange func(*living)
		dropped bool
	}{
		"routes and address pairs are removed": {"", removeAll, false},
		"address pairs are left":               {"", removeRoutes, false},
		"routes are left":                      {"", func(*living) {}, true},
		"the router cannot be read":            {"", func(w *living) { w.Cloud.AddFault(simulator.Fault{Match: "GET */routers*"}) }, true},
		"the ports cannot be read":             {pairsOnly, func(w *living) { w.Cloud.AddFault(simulator.Fault{Match: "GET */ports"}) }, true},
		"address-pairs-only, with its pairs":   {pairsOnly, removeRoutes, true},
		"address-pairs-only, without them":     {pairsOnly, removeAll, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				w.DeployOld(w.ConfText() + tt.conf)
				var written []neutron.Route
				for _, r := range w.Cloud.Router(w.Stack.Router).Routes {
					written = append(written, neutron.Route{Destination: r.Destination, NextHop: r.NextHop})
				}
				w.must(routes.NewConfigMapLedger(w.Kube).Save(t.Context(), written))
				tt.arrange(w)
				for _, out := range w.withoutFlags() {
					if strings.Contains(out, "no longer manages them") != tt.dropped {
						t.Errorf("got %s", out)
					}
				}
			})
		})
	}
}

// The cluster moved to Calico with a tunnel, without [Route] and cluster.cidr, and its routes were deleted manually.
func TestOverlay_ExitCodeAfterMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &living{tooltest.NewBubbleLiving(t)}
		w.DeployOld(w.ConfText())
		w.must(w.Kube.CoreV1().Services("shop").Delete(t.Context(), "web", metav1.DeleteOptions{}))
		w.must(w.Kube.Tracker().Add(&coordination.Lease{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"},
			Spec:       coordination.LeaseSpec{HolderIdentity: new("control-0")},
		}))
		var written []neutron.Route
		for i, r := range w.Cloud.Router(w.Stack.Router).Routes {
			written = append(written, neutron.Route{Destination: r.Destination, NextHop: r.NextHop})
			w.Cloud.SetAddressPairs(w.Stack.Servers[i].PortIDs[0])
			kubetest.Update(t, w.Kube.CoreV1().Nodes(), w.Stack.Servers[i].Name, func(n *v1.Node) {
				n.Status.Conditions = append(n.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "CalicoIsUp"})
			})
		}
		w.must(routes.NewConfigMapLedger(w.Kube).Save(t.Context(), written))
		w.Cloud.SetRoutes(w.Stack.Router, nil)
		var out strings.Builder
		o := explaincmd.Options{Target: connect.Options{Dial: w.Target().Dial, Transport: w.Transport}, ExitCode: true}
		if err := explaincmd.Explain(quiet(t.Context()), &out, nil, o); err != nil {
			t.Errorf("got %v and\n%s", err, &out)
		}
	})
}
