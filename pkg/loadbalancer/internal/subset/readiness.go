package subset

import (
	"slices"
	"time"

	"underlay/internal/lists"
)

// When the kubelets cannot reach the API server, their nodes become NotReady one after another, although they still forward
// traffic. They also recover one after another. The rules in this file keep the members unchanged through both.

const (
	// settlingTime is how long a member must have been NotReady, and its substitute Ready.
	settlingTime = 30 * time.Second
	// massFailure is the number of nodes that have just become NotReady from which more are expected to follow. In a large
	// cluster, kube-controller-manager needs longer than settlingTime to update all nodes.
	massFailure = 10
)

// replaceNotReady exchanges members that are NotReady for Ready nodes, and reports whether it did. A member is removed only
// together with the addition of its substitute, so a pool that is larger than the limit loses none.
func (c *chooser) replaceNotReady() bool {
	members := c.members()
	// A member whose kubelet is down can be the only one that the load balancer reaches.
	readyMemberPasses := slices.ContainsFunc(members, func(n *Node) bool { return isReady(n) && n.Health > 0 })
	failed := lists.Filter(members, func(n *Node) bool { return n.NotReady && c.hasSettled(n) && (n.Health == 0 || readyMemberPasses) })
	if len(failed) == 0 || c.mayBeControlPlaneOutage() {
		return false
	}
	lacking := min(c.Limit-(len(members)-len(failed)), len(failed))
	added := c.add(lacking, failed, c.hasBeenReady)
	c.sortByHash(failed)
	for _, n := range failed[:added] {
		n.Member, n.OnTrial = false, false
	}
	return added > 0
}

// hasSettled reports whether the node's Ready condition is older than settlingTime. The kubelet's clock can be ahead.
func (c *chooser) hasSettled(n *Node) bool {
	return n.ReadinessChanged.IsZero() || c.Now.Sub(n.ReadinessChanged).Abs() >= settlingTime
}

func (c *chooser) hasBeenReady(n *Node) bool { return isReady(n) && c.hasSettled(n) }

// mayBeControlPlaneOutage reports whether the Ready conditions may say nothing about the nodes: many have just become
// NotReady, or only those of the control plane have stayed Ready.
func (c *chooser) mayBeControlPlaneOutage() bool {
	workers := lists.Filter(c.nodes, func(n *Node) bool { return !n.ControlPlane })
	onlyControlPlaneReady := len(workers) > len(c.nodes)/2 && !slices.ContainsFunc(workers, c.hasBeenReady)
	return onlyControlPlaneReady || len(lists.Filter(c.nodes, func(n *Node) bool { return n.NotReady && !c.hasSettled(n) })) >= massFailure
}

// timeUntilReadinessSettles returns the time until the next Ready condition settles while a member is NotReady, or 0.
func (c *chooser) timeUntilReadinessSettles() (next time.Duration) {
	if !slices.ContainsFunc(c.nodes, func(n *Node) bool { return n.Member && n.NotReady }) {
		return 0
	}
	for _, n := range c.nodes {
		if left := n.ReadinessChanged.Add(settlingTime).Sub(c.Now); !c.hasSettled(n) && (next == 0 || left < next) {
			next = left
		}
	}
	return next
}
