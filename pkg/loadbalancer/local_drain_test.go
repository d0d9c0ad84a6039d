package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// Karpenter taints a node, and evicts its pods only when the replacement is ready. Until then they may be the only ones.
// Source: https://karpenter.sh/docs/concepts/disruption/#disruption-controller
func TestLocalDrain_TaintedNodeServes(t *testing.T) {
	life(t, 3, nil, local, func(t *testing.T, w *fixture, _ *process) {
		for i, key := range []string{"karpenter.sh/disrupted", v1.TaintNodeOutOfService} {
			w.changeNode(i, func(n *v1.Node) { n.Spec.Taints = []v1.Taint{{Key: key, Effect: v1.TaintEffectNoSchedule}} })
		}
		pass(3 * time.Minute)
		members := map[string]simulator.MemberState{}
		for _, m := range w.balancer("web").Pools[0].Members {
			members[m.Name] = m
		}
		if disrupted, dead := members[nodeName(0)].Weight, members[nodeName(1)].Weight; disrupted != 1 || dead != 0 {
			t.Errorf("got weight %d for the node that is being replaced and %d for the one that is out of service, want 1 and 0", disrupted, dead)
		}
	})
}
