package routes_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// edge is a machine outside the cloud whose network plugin has set its condition.
func edge(providerID string, status v1.ConditionStatus, reason string) *v1.Node {
	node := kubetest.NewNode("edge-1", "10.244.9.0/24")
	node.Spec.ProviderID, node.Spec.Taints = providerID, nil
	node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "192.168.5.5"}}
	node.Status.Conditions = append(node.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: status, Reason: reason})
	return node
}

// https://github.com/hetznercloud/hcloud-cloud-controller-manager/issues/134
// https://github.com/m-lab/k8s-support/issues/98
func TestForeignNode_LeftAlone(t *testing.T) {
	untouched := edge("", v1.ConditionTrue, "NotUpYet")
	untouched.Spec.Taints = kubetest.NewNode("").Spec.Taints
	for name, node := range map[string]*v1.Node{
		"another provider":         edge("metal3://site/host-1/edge-1", v1.ConditionFalse, "CiliumIsUp"),
		"closed by its own":        edge("aws:///eu-west-1a/i-0123", v1.ConditionTrue, "NotUpYet"),
		"no provider":              edge("", v1.ConditionFalse, "CalicoIsUp"),
		"another region":           edge("openstack://Another/11111111-1111-4111-8111-111111111111", v1.ConditionFalse, "CiliumIsUp"),
		"waiting for its provider": untouched,
	} {
		for _, own := range []int{0, 2} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newCluster(t)
					w.join(0, own)
					w.cloud.AddPort(simulator.PortSpec{Name: "gateway", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.0.200"}})
					operators := route("10.244.9.0/24", "10.0.0.200")
					w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{operators})
					w.register(node.DeepCopy())
					p := w.start()
					defer p.end()
					pass(10 * time.Minute)
					if diff := cmp.Diff(node.Status.Conditions, w.node(node.Name, nil).Status.Conditions); diff != "" {
						t.Errorf("conditions (-want +got):\n%s", diff)
					}
					if got := w.cloud.Router(w.cloud.RouterID).Routes; len(got) != own+1 || !slices.Contains(got, operators) {
						t.Errorf("got routes %v, want the operator's and %d more", got, own)
					}
					if _, err := p.controller.ListRoutes(t.Context(), ""); err != nil {
						t.Error(err)
					}
					if events := p.recordedEvents(); len(events) > 0 {
						t.Errorf("got events %q, want none", events)
					}
				})
			})
		}
	}
}

func TestForeignNode_ReopenedAfterUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		w.register(edge("metal3://site/host-1/edge-1", v1.ConditionTrue, "NoRouteCreated"))
		defer w.start().end()
		w.settle(time.Minute)
	})
}

func TestForeignProviderID_OnOwnServerIsRouted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		defer w.start().end()
		w.settle(time.Minute)
		node := w.server(1)
		node.Spec.ProviderID = "k3s://" + node.Name
		w.register(node)
		w.settle(15 * time.Second)
		w.wantRoutes()
	})
}

// A node without addresses and a usable system UUID is not known to own its port until it is initialized.
func TestFirstStart_NoWarningBeforeNodesAreInitialized(t *testing.T) {
	for name, options := range map[string][]clusterOption{"named router": nil, "discovered router": {findsRouter}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, options...)
				initialized := w.server(0)
				w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{route(w.podCIDRs(0)[0], w.addressOf(initialized.Name, false))})
				w.register(kubetest.NewNode(initialized.Name, w.podCIDRs(0)...))
				p := w.start()
				defer p.end()
				pass(time.Minute)
				if _, err := p.controller.ListRoutes(t.Context(), ""); err != nil {
					t.Error(err)
				}
				w.node(initialized.Name, func(n *v1.Node) { n.Spec, n.Status.Addresses = initialized.Spec, initialized.Status.Addresses })
				w.settle(time.Minute)
				w.wantRoutes()
				for _, event := range p.recordedEvents() {
					if strings.HasPrefix(event, v1.EventTypeWarning) {
						t.Errorf("got the event %q", event)
					}
				}
			})
		})
	}
}
