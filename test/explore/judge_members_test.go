package explore

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// This file judges which nodes get the connections of a Service with externalTrafficPolicy: Cluster. It does not know the
// order in which the product prefers nodes, and accepts every choice that keeps the promises.

// usesAnyNode reports whether every node that forwards can serve the Service.
func (wish wish) usesAnyNode() bool { return wish.served && !wish.local && !wish.pods }

// works reports whether Kubernetes shows that a node can forward, or would if its kubelet could report.
func (w *world) works(node *v1.Node) bool {
	hasNetwork := kubetest.Condition(node, v1.NodeNetworkUnavailable) != v1.ConditionTrue
	return hasNetwork && (nodeReady(node) || slices.Contains(w.silent, node.Name))
}

// stays reports whether a node works, and no autoscaler is about to remove it. It may be cordoned.
func (w *world) stays(node *v1.Node) bool { return w.works(node) && !draining(node) }

// usable reports whether a node works and is not about to leave.
func (w *world) usable(node *v1.Node) bool { return w.stays(node) && !node.Spec.Unschedulable }

// settled reports whether a node has not changed since the last rest, so that the product knows its state.
func (w *world) settled(name string) bool {
	changed, ever := w.nodeChanged[name]
	return !w.unsteady[name] && (!ever || changed.Before(w.lastRest))
}

// quarter returns a quarter of the size that the Service's pools have in a cluster of that many nodes, rounded up.
func (wish wish) quarter(nodes int) int { return (min(nodes, cmp.Or(wish.limit, nodes)) + 3) / 4 }

// judgeChoice: at rest, a packet goes to a node that is not usable only for want of others, and may go to every zone.
// excused are the nodes whose members a hand has disabled.
func (w *world) judgeChoice(n network, s *v1.Service, fate packet.Fate, excused []string) *breach {
	wish, eligible := w.wish(s), w.eligible(n, s)
	if !wish.usesAnyNode() || len(eligible) == 0 || w.keptInError(s, n.balancerAt(shown(s))) {
		return nil
	}
	chosen := slices.DeleteFunc(slices.Clone(eligible), func(node v1.Node) bool {
		return !slices.ContainsFunc(fate.Paths, func(p packet.Path) bool { return p.Node == node.Name })
	})
	usable, staying := namesOf(eligible, w.usable), namesOf(eligible, w.stays)
	enabled := slices.DeleteFunc(slices.Clone(usable), func(name string) bool { return slices.Contains(excused, name) })
	broken := namesOf(chosen, func(node *v1.Node) bool { return !w.works(node) })
	leaving := namesOf(chosen, draining)
	cordoned := namesOf(chosen, func(node *v1.Node) bool { return w.stays(node) && node.Spec.Unschedulable })
	switch {
	case len(chosen)+len(excused) == 0:
		return newBreach("Progress", "no node gets the connections of %s: %s", key(s), fate.Dropped)
	case len(broken) > 0 && len(staying) > len(excused):
		return newBreach("Progress", "%s sends connections to a node that is not Ready: %v", key(s), broken)
	case len(leaving) > 0 && len(enabled) > 0:
		return newBreach("Progress", "%s sends connections to a node that is being removed: %v", key(s), leaving)
	case len(cordoned) > max(0, wish.quarter(len(eligible))-len(enabled)) && !w.limited:
		return newBreach("Progress", "%s sends connections to a cordoned node that it does not need: %v", key(s), cordoned)
	case len(excused) > 0 || w.limited:
		return nil
	case len(namesOf(chosen, w.works)) < wish.quarter(len(staying)):
		return newBreach("Progress", "%s has less than a quarter of its members: %v", key(s), namesOf(chosen, anyNode))
	}
	for _, node := range eligible {
		zone := node.Labels[v1.LabelTopologyZone]
		covers := func(other *v1.Node) bool { return w.usable(other) && other.Labels[v1.LabelTopologyZone] == zone }
		if w.usable(&node) && find(chosen, covers) == nil {
			return newBreach("Progress", "%s has no member in zone %s", key(s), zone)
		}
	}
	return nil
}

// poolChange is what one write does to a pool.
type poolChange struct {
	service *v1.Service
	wish    wish
	// nodes are the eligible nodes.
	nodes []v1.Node
	// had and has are the names of the nodes that get new connections, before and after. had is empty for a new pool.
	had, has []string
	// served are the nodes that got connections from any pool of the Service.
	served []string
}

// judgeMemberChanges judges a write for each Service that has wanted the same nodes for a moment.
func (w *world) judgeMemberChanges(before, after network) *breach {
	for _, s := range after.Services {
		now := w.wish(&s)
		unchanged := func(old wish) bool {
			sameNodes := old.selector == now.selector && slices.Equal(old.families, now.families)
			return old.uid == "" || old.usesAnyNode() && old.uid == now.uid && old.limit == now.limit && sameNodes
		}
		if !now.usesAnyNode() || !all(w.recent(key(&s)), unchanged) {
			continue
		}
		old := before.servicePools(&s)
		for _, pool := range after.servicePools(&s) {
			c := poolChange{service: &s, wish: now, nodes: w.eligible(after, &s), served: before.serviceNodes(&s, getsTraffic)}
			c.has = after.memberNodes(pool, getsTraffic)
			if was := find(old, func(p **simulator.PoolState) bool { return (*p).ID == pool.ID }); was != nil {
				c.had = before.memberNodes(*was, getsTraffic)
			}
			if b := cmp.Or(w.judgeGained(c), w.judgeGrowth(c), w.judgeDisplaced(c)); b != nil {
				return b
			}
		}
		if b := w.judgeGroupKept(before, after, &s); b != nil {
			return b
		}
	}
	return nil
}

// gains reports whether the node gets its first connections of the Service.
func (c poolChange) gains(node *v1.Node) bool {
	return slices.Contains(c.has, node.Name) && !slices.Contains(c.served, node.Name)
}

// reliable returns the names of the nodes that have been usable since the last rest.
func (w *world) reliable(nodes []v1.Node) []string {
	return namesOf(nodes, func(node *v1.Node) bool { return w.usable(node) && w.settled(node.Name) })
}

// judgeGained: while there are enough usable nodes, no other node begins to get connections.
func (w *world) judgeGained(c poolChange) *breach {
	if len(w.reliable(c.nodes)) < c.wish.quarter(len(c.nodes)) || len(w.silent) > 0 {
		return nil
	}
	for _, node := range c.nodes {
		switch stall := w.stalled[node.Name]; {
		case !c.gains(&node):
		case stall != nil && !stall.hangs:
			return newBreach("Continuity", "%s gets connections of %s before its network plugin runs", node.Name, key(c.service))
		case !w.usable(&node) && w.settled(node.Name):
			return newBreach("Continuity", "%s begins to get connections of %s, although it is not usable", node.Name, key(c.service))
		}
	}
	return nil
}

// judgeGrowth: a full pool gains at most half its limit and one node for each zone, and none while no node changes.
func (w *world) judgeGrowth(c poolChange) *breach {
	serving := slices.DeleteFunc(w.reliable(c.nodes), func(name string) bool { return !slices.Contains(c.had, name) })
	gained := namesOf(c.nodes, c.gains)
	if c.wish.limit == 0 || len(serving) < c.wish.limit || len(gained) == 0 {
		return nil
	}
	if len(gained) > (c.wish.limit+1)/2+len(zones) {
		return newBreach("Quiet", "a full pool of %s gains too many nodes: %v", key(c.service), gained)
	}
	if r := w.record(key(c.service)); r.sound && !r.disturbed && all(sorted(w.nodeChanged), w.settled) {
		return newBreach("Quiet", "no node has changed, and a full pool of %s gains %v", key(c.service), gained)
	}
	return nil
}

// judgeDisplaced: a member gets connections for as long as its node is usable, and a pool keeps its last one.
func (w *world) judgeDisplaced(c poolChange) *breach {
	if r := w.record(key(c.service)); r.disturbed || r.mayMove || w.limited {
		return nil
	}
	for _, name := range w.reliable(c.nodes) {
		if slices.Contains(c.had, name) && !slices.Contains(c.has, name) {
			return newBreach("Continuity", "a write takes the connections of %s from the usable member %s", key(c.service), name)
		}
	}
	remains := func(node *v1.Node) bool { return slices.Contains(c.had, node.Name) && w.settled(node.Name) }
	if len(c.has) == 0 && find(c.nodes, remains) != nil {
		return newBreach("Continuity", "a write empties a pool of %s", key(c.service))
	}
	return nil
}

// judgeGroupKept: an amphora keeps the connections of a former member open, so its node keeps the managed group.
func (w *world) judgeGroupKept(before, after network, s *v1.Service) *breach {
	r, group := w.record(key(s)), w.managedGroup(after, s)
	if group == nil || !w.groups || w.onOVN(s) || r.disturbed || r.mayMove || len(after.servicePools(s)) == 0 {
		return nil
	}
	for _, node := range w.eligible(after, s) {
		loses := w.carries(before, node.Name, group) && !w.carries(after, node.Name, group)
		if loses && !w.unsteady[node.Name] && slices.Contains(r.members, w.servers[node.Name].ID) {
			return newBreach("Continuity", "the former member %s loses the security group of %s", node.Name, key(s))
		}
	}
	return nil
}
