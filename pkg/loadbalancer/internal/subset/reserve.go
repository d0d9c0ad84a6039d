package subset

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
)

// The rules in this file apply when the usable nodes do not suffice. Their argument justDrained has the members that have
// served until this choice, which come first.

// useReserve lets nodes that are cordoned or wait for their RejoinDelay serve, as far as the pool needs them for a quarter
// of its normal size. If a member is failing and no usable member works, it takes cordoned nodes up to the limit, and
// reports that.
func (c *chooser) useReserve(justDrained sets.Set[*Node]) (isFailing bool) {
	reserve := lists.Filter(c.nodes, func(n *Node) bool {
		forwards := n.Condition == Working || justDrained.Has(n) && c.appearsToForward(n)
		return !isServing(n) && !c.canJoin(n) && n.Departure != Removing && forwards
	})
	fails := func(n *Node) bool { return n.FailsChecks || n.Condition != Working }
	members := lists.Filter(c.nodes, carriesTraffic)
	anyWorks := slices.ContainsFunc(members, func(n *Node) bool { return n.Health > 0 || !fails(n) })
	isFailing = !anyWorks && slices.ContainsFunc(slices.Concat(members, lists.Filter(reserve, justDrained.Has)), fails)

	slices.SortStableFunc(reserve, func(a, b *Node) int {
		return cmp.Or(
			TrueFirst(justDrained.Has(a), justDrained.Has(b)), TrueFirst(!a.Avoided, !b.Avoided),
			cmp.Compare(a.Departure, b.Departure), cmp.Compare(b.Role, a.Role),
		)
	})
	size, cordoned := len(c.members()), lists.Filter(reserve, func(n *Node) bool { return n.Departure == Cordoned })
	if isFailing {
		c.serve(cordoned, size+c.Limit)
	}
	lacking := (min(c.Limit, len(c.nodes))+3)/4 - len(members)
	c.serve(slices.DeleteFunc(reserve, isServing), size+lacking)
	return isFailing && len(cordoned) > 0
}

// fillEmptyPool lets the nodes with the best status serve, if no node would get connections otherwise. Working nodes that
// are being removed also serve while all members are failing.
func (c *chooser) fillEmptyPool(justDrained sets.Set[*Node]) {
	remaining := lists.Filter(c.nodes, func(n *Node) bool { return !isServing(n) })
	if len(remaining) == 0 || slices.ContainsFunc(c.nodes, isWorkingMember) {
		return
	}
	compare := func(a, b *Node) int {
		if a.Condition == Down && b.Condition == Down {
			return 0
		}
		return cmp.Or(cmp.Compare(a.Condition, b.Condition), cmp.Compare(a.Departure, b.Departure))
	}
	best := slices.MinFunc(remaining, compare)
	if canStepIn := best.Condition == Working && best.Departure == Removing; !canStepIn && slices.ContainsFunc(c.nodes, carriesTraffic) {
		return
	}
	candidates := lists.Filter(remaining, func(n *Node) bool { return compare(n, best) == 0 })
	size, current := len(c.members())+c.Limit, lists.Filter(candidates, justDrained.Has)
	c.serve(current, len(c.nodes))
	if best.Condition == Unreachable && len(current) > 0 {
		return // the other candidates failed earlier
	}
	c.serve(slices.DeleteFunc(candidates, isServing), size)
}

// keepFailingMembers undoes the draining of failing members if no other member is known to work, because they may be the
// only ones that still forward traffic.
func (c *chooser) keepFailingMembers(justDrained sets.Set[*Node]) {
	if slices.ContainsFunc(c.nodes, isWorkingMember) {
		return
	}
	worst := Staying
	for _, n := range lists.Filter(c.nodes, carriesTraffic) {
		worst = max(worst, n.Departure)
	}
	for n := range justDrained {
		if n.Condition != Working && n.Condition != Down && n.Departure <= worst {
			n.Role = Serving
		}
	}
}
