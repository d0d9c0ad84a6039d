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
func (w *lookup) replacementsOf(id string) []*tree.Balancer {
	return sortedByID(lists.Filter(w.balancers.find(key{byReplaced, id}), w.marked))
}

// hasTakenOver reports whether a replacement load balancer now serves traffic in place of the old one.
func (w *lookup) hasTakenOver(b *tree.Balancer) bool {
	switch old := w.balancer(b.Origin().Replaces); {
	case owner.IsTrialName(b.Name):
		return false
	case w.hasFloatingIP(b):
		return true
	case old == nil:
		// The old load balancer is deleted, so b has taken over, unless Octavia took so long to create b that another
		// replacement took over first.
		return w.isNamed(b.ID) || !slices.ContainsFunc(w.sameName(b), func(other *tree.Balancer) bool {
			overtook := other.Origin().Replaces == b.Origin().Replaces || !w.isNamed(b.Origin().Replaces)
			return overtook && other.Origin().Replaces != "" && w.hasFloatingIP(other)
		})
	default:
		// b may have taken over although it has no floating IP, if somebody has detached the floating IP since.
		return !w.hasFloatingIP(old) && w.isNamed(b.ID)
	}
}

// isReferenced reports whether any Service has this ID in its annotation load-balancer-id.
func (w *lookup) isNamed(id string) bool { return len(w.claimantsByKey(key{byBalancer, id})) > 0 }

// balancersWithSameName returns the load balancers of this cluster that have the same name as b.
func (w *lookup) sameName(b *tree.Balancer) []*tree.Balancer {
	return lists.Filter(w.balancers.find(keyOfName(b.Name)), func(other *tree.Balancer) bool { return other.Name == b.Name && w.marked(other) })
}

// onStandby reports whether b is a replacement that has not taken over yet, or has itself been replaced.
func (w *lookup) onStandby(b *tree.Balancer) bool {
	unused := b.Origin().Replaces != "" && w.marked(b) && !w.hasTakenOver(b)
	return unused || slices.ContainsFunc(w.replacementsOf(b.ID), w.hasTakenOver)
}

// followReplacement updates a.balancerID if the load balancer that the Service refers to has been replaced, once or
// several times. The new value is the ID of the replacement that now serves traffic.
func (a *assigner) followReplacement() {
	serves := func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingDelete && a.hasTakenOver(b) }
	next := lists.Find(a.replacementsOf(a.named), serves)
	if named := a.balancer(a.named); named == nil || named.Provisioning == tree.PendingDelete {
		later := lists.Filter(sortedByID(a.balancers.find(key{byFormer, a.named})), a.marked)
		next = cmp.Or(lists.Find(later, func(b *tree.Balancer) bool { return serves(b) && !a.onStandby(b) }), next)
	}
	if next != nil {
		a.named = next.ID
	}
}

// standbyOf returns the standby load balancers that belong to b: unused replacements, and the load balancer that b has
// replaced.
func (w *lookup) standbyOf(b *tree.Balancer) []*tree.Balancer {
	found := w.replacementsOf(b.ID)
	if replaced := b.Origin().Replaces; replaced != "" && w.marked(b) {
		late := lists.Filter(w.sameName(b), func(other *tree.Balancer) bool { return w.balancer(other.Origin().Replaces) == nil })
		found = slices.Concat(found, w.balancers.find(key{byBalancer, replaced}), w.replacementsOf(replaced), late)
	}
	return lists.Filter(found, func(other *tree.Balancer) bool { return other.ID != b.ID && w.onStandby(other) && !w.foreign(other) })
}

// orphanedStandby returns the Service's unused replacements whose original load balancer was deleted or handed over to
// another cluster.
func (a *assigner) strandedStandby() []*tree.Balancer {
	found := a.balancers.find(key{byName, owner.TrialName(a.name)}, key{byReplaced, a.named})
	return lists.Filter(found, func(b *tree.Balancer) bool {
		old := a.balancer(b.Origin().Replaces)
		stranded := old == nil || a.foreign(old)
		return stranded && a.marked(b) && a.onStandby(b)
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
func (a *assigner) grantStandby() {
	g := &a.grant
	found := a.strandedStandby()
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
