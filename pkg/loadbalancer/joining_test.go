package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
)

// TestNodes_GradualJoin: the framework calls for each taint that is removed. Load balancers are read only once
// the node can be a member.
func TestNodes_GradualJoin(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		node := w.node(2)
		addresses := node.Status.Addresses
		node.Status.Addresses = nil
		for _, taint := range []string{"node.cloudprovider.kubernetes.io/uninitialized", "node.kubernetes.io/network-unavailable", "node.kubernetes.io/not-ready"} {
			node.Spec.Taints = append(node.Spec.Taints, v1.Taint{Key: taint, Effect: v1.TaintEffectNoSchedule})
		}
		kubetest.Create(t, w.kube.CoreV1().Nodes(), node)
		pass(10 * time.Second)
		if calls := w.cloud.Count("*"); calls > 0 {
			t.Errorf("%d calls for a node without an address", calls)
		}
		w.changeNode(2, func(n *v1.Node) { n.Status.Addresses, n.Spec.Taints = addresses, n.Spec.Taints[1:] })
		pass(10 * time.Second)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		w.awaitDriftCheck()
		w.cloud.ResetCalls()
		for range 2 {
			w.changeNode(2, func(n *v1.Node) { n.Spec.Taints = n.Spec.Taints[1:] })
			pass(10 * time.Second)
		}
		if calls := w.cloud.Count("*"); calls > 0 {
			t.Errorf("%d calls for taints that go", calls)
		}
	})
}

func TestNodes_ChangesCoalesce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		defer w.start().end()
		w.service("web", nil)
		w.settle(2 * time.Minute)
		rename := func(name string) {
			w.changeNode(0, func(node *v1.Node) {
				node.Status.Addresses = append(node.Status.Addresses, v1.NodeAddress{Type: v1.NodeInternalDNS, Address: name})
			})
			pass(100 * time.Millisecond)
		}
		rename("first") // the period of the watch begins again
		pass(10 * time.Second)
		w.cloud.ResetCalls()
		rename("second")
		rename("third")
		pass(10 * time.Second)
		if got := w.cloud.Count("GET /v2.0/floatingips"); got != 1 {
			t.Errorf("got %d resyncs, want 1", got)
		}
	})
}
