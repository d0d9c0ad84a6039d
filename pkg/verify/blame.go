package verify

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
)

// side is how a node fails. An earlier one is the likelier where two explain the same.
type side int

const (
	// refuses: no request arrives at its pods. Replies to them do, so the way is there and a stateful filter is on it.
	refuses side = iota
	// deaf: nothing arrives at its pods.
	deaf
	// mute: nothing from its pods arrives anywhere.
	mute
	// confined: its pods' replies arrive, and their requests do not.
	confined
)

// culprit is a node at fault, with the dead paths that this explains.
type culprit struct {
	node  *node
	side  side
	paths []*path
}

// traffic is what has got through to and from the pods of a node.
type traffic struct{ requestIn, replyIn, requestOut, replyOut bool }

// blame finds few nodes whose faults explain the dead paths, and returns the paths that none explains. The paths are
// between different nodes, and of one address family. reachesNodes says whose pods have reached another node's address.
func blame(paths []*path, reachesNodes map[*node]bool) (culprits []culprit, unexplained []*path) {
	passed := map[*node]*traffic{}
	for _, p := range paths {
		passed[p.from], passed[p.to] = cmp.Or(passed[p.from], &traffic{}), cmp.Or(passed[p.to], &traffic{})
		if !p.dead() || p.arrived {
			passed[p.from].requestOut, passed[p.to].requestIn = true, true
		}
		if !p.dead() {
			passed[p.to].replyOut, passed[p.from].replyIn = true, true
		}
	}
	type suspicion struct {
		node *node
		side side
	}
	var suspects []*culprit
	known := map[suspicion]*culprit{}
	dead := lists.Filter(paths, (*path).dead)
	for _, p := range dead {
		for _, s := range suspectsOf(p, passed) {
			key := suspicion{s.node, s.side}
			if known[key] == nil {
				known[key] = &s
				suspects = append(suspects, &s)
			}
			known[key].paths = append(known[key].paths, p)
		}
	}
	// A missing route to one of two nodes looks like a missing address pair on the other, but for the way to the nodes.
	rank := func(c *culprit) int {
		if c.side == mute && !reachesNodes[c.node] && len(reachesNodes) > 0 {
			return -1
		}
		return int(c.side)
	}
	slices.SortStableFunc(suspects, func(a, b *culprit) int { return cmp.Or(len(b.paths)-len(a.paths), rank(a)-rank(b)) })
	explained := map[*path]int{}
	count := func(c *culprit, by int) {
		for _, p := range c.paths {
			explained[p] += by
		}
	}
	var chosen []*culprit
	for _, c := range suspects {
		if slices.ContainsFunc(c.paths, func(p *path) bool { return explained[p] == 0 }) {
			chosen = append(chosen, c)
			count(c, 1)
		}
	}
	// A sound node between broken ones looks worse than each of them, but explains nothing that they do not.
	for _, c := range chosen {
		if slices.ContainsFunc(c.paths, func(p *path) bool { return explained[p] == 1 }) {
			culprits = append(culprits, *c)
		} else {
			count(c, -1)
		}
	}
	return culprits, lists.Filter(dead, func(p *path) bool { return explained[p] == 0 })
}

// suspectsOf returns the faults that would explain a dead path, and that no other path disproves.
func suspectsOf(p *path, passed map[*node]*traffic) []culprit {
	sender, receiver := p.from, p.to // of the packet that was lost
	if p.arrived {
		sender, receiver = receiver, sender
	}
	var all []culprit
	switch in := passed[receiver]; {
	case !in.requestIn && !in.replyIn:
		all = append(all, culprit{node: receiver, side: deaf})
	case !in.requestIn && !p.arrived:
		all = append(all, culprit{node: receiver, side: refuses})
	}
	switch out := passed[sender]; {
	case !out.requestOut && !out.replyOut:
		all = append(all, culprit{node: sender, side: mute})
	case !out.requestOut && !p.arrived:
		all = append(all, culprit{node: sender, side: confined})
	}
	return all
}

// culprits blames nodes in each address family. Nodes whose own pods do not reach each other are left out.
func (o *observation) culprits() (all []culprit, unexplained []*path) {
	broken := map[*node]bool{}
	for _, p := range o.pods {
		broken[p.from] = broken[p.from] || p.local() && p.dead()
	}
	for _, ipv6 := range []bool{false, true} {
		between := func(p *path) bool { return p.ipv6() == ipv6 && !p.local() && !broken[p.from] && !broken[p.to] }
		reachesNodes := map[*node]bool{}
		for _, p := range lists.Filter(o.hosts, func(p *path) bool { return between(p) && !p.silent() }) {
			reachesNodes[p.from] = true
		}
		culprits, rest := blame(lists.Filter(o.pods, between), reachesNodes)
		all, unexplained = append(all, culprits...), append(unexplained, rest...)
	}
	return all, unexplained
}

// suspects are the nodes about which the APIs are asked first, and bystanders the other ends of lost paths.
func (o *observation) suspects() (suspects, bystanders []*node) {
	asked := map[*node]bool{}
	ask := func(into *[]*node, n *node) {
		if !asked[n] {
			asked[n] = true
			*into = append(*into, n)
		}
	}
	for _, n := range lists.Filter(o.nodes, func(n *node) bool { return !n.ready() }) {
		ask(&suspects, n)
	}
	culprits, _ := o.culprits()
	for _, c := range culprits {
		ask(&suspects, c.node)
	}
	for _, p := range slices.Concat(lists.Filter(o.pods, (*path).dead), lists.Filter(o.hosts, (*path).silent)) {
		ask(&bystanders, p.from)
		ask(&bystanders, p.to)
	}
	return suspects, bystanders
}
