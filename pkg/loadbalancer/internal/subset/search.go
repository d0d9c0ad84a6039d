package subset

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
)

// Search is the next action in the search for nodes that pass a Service's health checks.
type Search int

const (
	// Keep changes nothing.
	Keep Search = iota
	// Widen adds nodes on trial, because no member passes.
	Widen
	// Narrow ends the trial, and keeps the healthiest members.
	Narrow
)

// wideningFactor is the factor by which Widen multiplies the number of members.
const wideningFactor = 4

// widen adds nodes on trial, and reports whether there were any. The nodes with a pod come first, because they also pass
// the health checks if traffic between nodes is blocked.
func (c *chooser) widen() bool {
	others := lists.Filter(c.nodes, c.canJoin)
	slices.SortStableFunc(others, func(a, b *Node) int { return TrueFirst(a.HasPod, b.HasPod) })
	for _, n := range others[:min(len(others), (wideningFactor-1)*len(c.members()))] {
		n.Role, n.OnTrial = Serving, true
	}
	return len(others) > 0
}

// narrow removes the least healthy members until the limit is reached, and reports whether it removed any. A pool that had
// more healthy members than the limit before the trial keeps that number.
func (c *chooser) narrow() bool {
	members := lists.Filter(c.members(), func(n *Node) bool { return n.Departure != Removing && n.Condition != Down })
	size := max(c.Limit, len(lists.Filter(members, func(n *Node) bool { return !n.OnTrial && n.Health > 0 })))
	slices.SortStableFunc(members, func(a, b *Node) int {
		return cmp.Or(cmp.Compare(b.Health, a.Health), TrueFirst(!a.OnTrial, !b.OnTrial))
	})
	for _, n := range members[min(size, len(members)):] {
		n.Role = NoMember
	}
	c.endTrial()
	return len(members) > size
}

// endTrial makes the members on trial regular ones.
func (c *chooser) endTrial() {
	for _, n := range c.nodes {
		n.OnTrial = false
	}
}
