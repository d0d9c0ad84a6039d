package loadbalancer_test

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

func TestRollingUpdate_DrainsCordonedOutdatedNodes(t *testing.T) {
	withOVNService(t, 3, func(t *testing.T, w *fixture) {
		wantMembers := func(when string, want ...int) {
			t.Helper()
			pass(15 * time.Second)
			got := slices.DeleteFunc([]int{0, 1, 2}, func(node int) bool { return w.poolsThatUse(node) == 0 })
			if !slices.Equal(got, want) {
				t.Errorf("%s: the nodes %v get connections, want %v", when, got, want)
			}
		}
		outdate := func(node int) { w.setTaints(node, "node.cluster.x-k8s.io/outdated-revision") }
		cordon := func(node int) { w.changeNode(node, func(n *v1.Node) { n.Spec.Unschedulable = true }) }
		setReady := func(node int, status v1.ConditionStatus) {
			w.changeNode(node, func(n *v1.Node) { n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status}} })
		}
		outdate(0)
		outdate(1)
		cordon(2)
		wantMembers("tainted or cordoned", 0, 1)
		cordon(0)
		wantMembers("tainted and cordoned", 1)
		cordon(1)
		wantMembers("two are drained", 2)
		setReady(2, v1.ConditionFalse)
		wantMembers("the remaining node is not ready", 0, 1)
		setReady(0, v1.ConditionUnknown)
		wantMembers("a drained node is not ready either", 1)
		setReady(0, v1.ConditionTrue)
		setReady(2, v1.ConditionTrue)
		wantMembers("it is ready again", 2)
		outdate(2)
		wantMembers("all are drained", 0, 1, 2)
	})
}
