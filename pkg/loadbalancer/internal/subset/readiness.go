package subset

import (
	"slices"
	"time"

	"underlay/internal/lists"
)

// When the kubelets cannot reach the API server, their nodes become unreachable one after another, although they still
// forward traffic. They also recover one after another. The rules in this file keep the members unchanged through both, and
// through the restart of a kubelet or a network plugin.

const (
	// SettlingTime is how long a member must have been failing before it is drained.
	SettlingTime = 30 * time.Second
	// recoveryTime is how long the other kubelets may need to report again after the first one has.
	recoveryTime = 2 * time.Minute
	// massChange is the number of nodes with a new condition from which more are expected to follow, unless a quarter of
	// the nodes is fewer. In a large cluster, kube-controller-manager needs longer than SettlingTime to update all nodes.
	massChange = 10
)

// mayRecover reports whether the node has a condition that can be brief, or wrong.
func (n *Node) mayRecover() bool { return n.Condition == NotReady || n.Condition == Unreachable }

// appearsToForward reports whether the node works, or its failure is not certain yet.
func (c *chooser) appearsToForward(n *Node) bool {
	return n.Condition == Working || n.mayRecover() && !c.hasSettled(n) || n.Condition == Unreachable && c.controlPlaneOutage
}

func (c *chooser) hasSettled(n *Node) bool { return c.timeUntil(n, SettlingTime) == 0 }

// timeUntil returns the time until the node's condition has lasted for d, or 0. The kubelet's clock can be ahead. If it is
// ahead by more than d, the condition counts as old.
func (c *chooser) timeUntil(n *Node, d time.Duration) time.Duration {
	if age := c.Now.Sub(n.Since); !n.Since.IsZero() && age.Abs() < d {
		return d - age
	}
	return 0
}

// mayBeControlPlaneOutage reports whether the unreachable nodes may have lost only the API server. That is assumed if no
// worker has been reporting for a while, or if many nodes have just become unreachable or have just recovered. Nodes that
// join, and cordoned nodes that reboot, do not count among these.
func (c *chooser) mayBeControlPlaneOutage() bool {
	running := lists.Filter(c.nodes, func(n *Node) bool { return n.Condition != Down })
	witnesses := lists.Filter(running, func(n *Node) bool { return !n.ControlPlane })
	if len(witnesses) < 2 { // the failure of a single worker says nothing about the control plane
		witnesses = running
	}
	changing := lists.Filter(running, func(n *Node) bool {
		failedOrRecovered := n.Condition == Unreachable || n.Condition == Working && n.RejoinDelay > 0
		return failedOrRecovered && n.Departure == Staying && !c.hasSettled(n)
	})
	noneReports := !slices.ContainsFunc(witnesses, c.hasBeenReporting)
	return noneReports || len(changing) >= min(max(len(c.nodes)/4, 2), massChange)
}

func (c *chooser) hasBeenReporting(n *Node) bool {
	isRecovering := n.RejoinDelay > 0 && c.timeUntil(n, recoveryTime) > 0
	return n.Condition != Unreachable && c.hasSettled(n) && !isRecovering
}

// timeUntilNextChange returns the time until the next condition settles while a member is failing, or until the next
// RejoinDelay ends. It returns 0 if there is no such time.
func (c *chooser) timeUntilNextChange() time.Duration {
	anyMemberFails := slices.ContainsFunc(c.nodes, func(n *Node) bool { return isServing(n) && n.mayRecover() })
	var waits []time.Duration
	for _, n := range c.nodes {
		if anyMemberFails {
			waits = append(waits, c.timeUntil(n, SettlingTime))
		}
		if n.RejoinDelay > 0 && n.Usable() && !isServing(n) {
			waits = append(waits, c.timeUntil(n, n.RejoinDelay))
		}
	}
	if waits = lists.Filter(waits, func(d time.Duration) bool { return d > 0 }); len(waits) == 0 {
		return 0
	}
	return slices.Min(waits)
}
