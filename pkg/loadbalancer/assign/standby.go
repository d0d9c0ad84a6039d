package assign

import (
	"cmp"
	"maps"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// During a replacement, two load balancers have listeners and pools for the same Services. One of them is on standby,
// which means that no Service uses it: the new load balancer until it has the floating IP, and the old one from then on.
// A trial load balancer, which only tests whether creation works, is always on standby.

// replacementsOf returns the load balancers that this cluster has created to replace the load balancer with this ID.
func (l *lookup) replacementsOf(id string) []*tree.Balancer {
	return sortedByID(lists.Filter(l.balancers.find(key{byReplaced, id}), l.hasClusterTag))
}

// hasTakenOver reports whether a replacement load balancer now serves traffic in place of the old one.
func (l *lookup) hasTakenOver(b *tree.Balancer) bool {
	switch old := l.balancer(b.Origin().Replaces); {
	case owner.IsTrialName(b.Name):
		return false
	case l.hasFloatingIP(b):
		return true
	case old == nil:
		// The old load balancer is deleted, so b has taken over, unless Octavia took so long to create b that another
		// replacement took over first.
		return l.isReferenced(b.ID) || !slices.ContainsFunc(l.balancersWithSameName(b), func(other *tree.Balancer) bool {
			overtook := other.Origin().Replaces == b.Origin().Replaces || !l.isReferenced(b.Origin().Replaces)
			return overtook && other.Origin().Replaces != "" && l.hasFloatingIP(other)
		})
	default:
		// b may have taken over although it has no floating IP, if somebody has detached the floating IP since.
		return !l.hasFloatingIP(old) && l.isReferenced(b.ID)
	}
}

// isReferenced reports whether any Service has this ID in its annotation load-balancer-id.
func (l *lookup) isReferenced(id string) bool { return len(l.claimantsByKey(key{byBalancer, id})) > 0 }

// balancersWithSameName returns the load balancers of this cluster that have the same name as b.
func (l *lookup) balancersWithSameName(b *tree.Balancer) []*tree.Balancer {
	return lists.Filter(l.balancers.find(keyOfName(b.Name)), func(other *tree.Balancer) bool { return other.Name == b.Name && l.hasClusterTag(other) })
}

// onStandby reports whether b is a replacement that has not taken over yet, or has itself been replaced.
func (l *lookup) onStandby(b *tree.Balancer) bool {
	unused := b.Origin().Replaces != "" && l.hasClusterTag(b) && !l.hasTakenOver(b)
	return unused || slices.ContainsFunc(l.replacementsOf(b.ID), l.hasTakenOver)
}

// followReplacement updates a.balancerID if the load balancer that the Service refers to has been replaced, once or
// several times. The new value is the ID of the replacement that now serves traffic.
func (a *assigner) followReplacement() {
	serves := func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingDelete && a.hasTakenOver(b) }
	next := lists.Find(a.replacementsOf(a.balancerID), serves)
	if referenced := a.balancer(a.balancerID); referenced == nil || referenced.Provisioning == tree.PendingDelete {
		later := lists.Filter(sortedByID(a.balancers.find(key{byPredecessor, a.balancerID})), a.hasClusterTag)
		next = cmp.Or(lists.Find(later, func(b *tree.Balancer) bool { return serves(b) && !a.onStandby(b) }), next)
	}
	if next != nil {
		a.balancerID = next.ID
	}
}

// standbyOf returns the standby load balancers that belong to b: unused replacements, and the load balancer that b has
// replaced.
func (l *lookup) standbyOf(b *tree.Balancer) []*tree.Balancer {
	found := l.replacementsOf(b.ID)
	if replaced := b.Origin().Replaces; replaced != "" && l.hasClusterTag(b) {
		late := lists.Filter(l.balancersWithSameName(b), func(other *tree.Balancer) bool { return l.balancer(other.Origin().Replaces) == nil })
		found = slices.Concat(found, l.balancers.find(key{byBalancer, replaced}), l.replacementsOf(replaced), late)
	}
	return lists.Filter(found, func(other *tree.Balancer) bool {
		return other.ID != b.ID && l.onStandby(other) && !l.belongsToOtherCluster(other)
	})
}

// orphanedStandby returns the Service's unused replacements whose original load balancer was deleted or handed over to
// another cluster.
func (a *assigner) orphanedStandby() []*tree.Balancer {
	found := a.balancers.find(key{byName, owner.TrialName(a.generatedName)}, key{byReplaced, a.balancerID})
	return lists.Filter(found, func(b *tree.Balancer) bool {
		old := a.balancer(b.Origin().Replaces)
		orphaned := old == nil || a.belongsToOtherCluster(old)
		return orphaned && a.hasClusterTag(b) && a.onStandby(b)
	})
}

// hideStandby removes the standby load balancers from a copy of Input.Trees, so that none is chosen for the Service.
func (a *assigner) hideStandby() {
	in := *a.Input
	in.Trees = maps.Clone(in.Trees)
	maps.DeleteFunc(in.Trees, func(_ string, b *tree.Balancer) bool { return a.onStandby(b) })
	a.Input = &in
}

// assignStandby sets Grant.Standby, and records the certificates that the standby load balancers use so that they are not
// deleted.
func (a *assigner) assignStandby() {
	g := &a.assigned
	found := a.orphanedStandby()
	if g.Balancer != nil {
		found = append(found, a.standbyOf(g.Balancer)...)
	}
	for _, listed := range sortedByID(found) {
		if b := g.Input.Trees[listed.ID]; b != nil {
			g.Standby = append(g.Standby, b)
			for i := range b.Listeners {
				g.ServedElsewhere = append(g.ServedElsewhere, b.Listeners[i].Settings.Refs()...)
			}
		}
	}
}
