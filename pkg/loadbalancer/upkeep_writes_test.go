package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
)

// TestClusterSize_RebootNodes reboots all nodes in turn, with the times of the Upkeep operation reboot.
func TestClusterSize_RebootNodes(t *testing.T) {
	skip.Large(t)
	withSizedCluster(t, *sizeNodes, *sizeProvider, func(t *testing.T, c *sizedCluster) {
		c.serveAll()
		for i := range c.nodes {
			c.changeNode(i, func(n *v1.Node) { n.Spec.Unschedulable = true })
			c.setTaints(i, v1.TaintNodeUnschedulable)
			pass(time.Minute + upkeepGracePeriod)
			c.setReadiness(v1.ConditionUnknown, i)
			c.setTaints(i, v1.TaintNodeUnschedulable, v1.TaintNodeUnreachable)
			pass(upkeepReboot - upkeepGracePeriod)
			c.setReadiness(v1.ConditionTrue, i)
			c.setTaints(i, v1.TaintNodeUnschedulable)
			pass(30 * time.Second)
			c.changeNode(i, func(n *v1.Node) { n.Spec.Unschedulable, n.Spec.Taints = false, nil })
			c.awaitNoWrites()
		}
		pass(3 * time.Minute)
		c.awaitNoWrites()
		t.Logf("%d nodes rebooted under %d Services, limit %d: %s", c.nodes, *sizeServices, *sizeLimit, c.cost)
	})
}
