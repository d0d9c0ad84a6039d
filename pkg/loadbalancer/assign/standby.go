package assign

import (
	"cmp"
	"maps"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// During a replacement two load balancers have the parts of the same Services. One of them is on standby, and is granted
// to no Service: the new one until it has the floating IP, and the old one from then on. A trial is always on standby.

// replacementsOf returns the load balancers that this cluster has built to replace the one with this id.
func (w *lookup) replacementsOf(id string) []*tree.Balancer {
	return sortedByID(lists.Filter(w.balancers.find(key{byReplaced, id}), w.marked))
}

// hasTakenOver reports whether a replacement serves in place of the load balancer that it was built for.
func (w *lookup) hasTakenOver(b *tree.Balancer) bool {
	switch old := w.balancer(b.Origin().Replaces); {
	case owner.IsTrialName(b.Name):
		return false
	case w.hasFloatingIP(b):
		return true
	case old == nil: // unless Octavia took so long that another attempt has replaced the old one
		return w.isNamed(b.ID) || !slices.ContainsFunc(w.sameName(b), func(other *tree.Balancer) bool {
			overtook := other.Origin().Replaces == b.Origin().Replaces || !w.isNamed(b.Origin().Replaces)
			return overtook && other.Origin().Replaces != "" && w.hasFloatingIP(other)
		})
	default: // the floating IP may have been detached since it moved
		return !w.hasFloatingIP(old) && w.isNamed(b.ID)
	}
}

// isNamed reports whether a Service has the id in its annotation.
func (w *lookup) isNamed(id string) bool { return len(w.claimantsByKey(key{byBalancer, id})) > 0 }

// sameName returns the load balancers of this cluster that have the name of b.
func (w *lookup) sameName(b *tree.Balancer) []*tree.Balancer {
	return lists.Filter(w.balancers.find(keyOfName(b.Name)), func(other *tree.Balancer) bool { return other.Name == b.Name && w.marked(other) })
}

func (w *lookup) onStandby(b *tree.Balancer) bool {
	unused := b.Origin().Replaces != "" && w.marked(b) && !w.hasTakenOver(b)
	return unused || slices.ContainsFunc(w.replacementsOf(b.ID), w.hasTakenOver)
}

// followReplacement lets a replacement that has taken over stand for the load balancer that the Service names, also after
// several replacements.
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

// standbyOf returns the load balancers that are on standby for one.
func (w *lookup) standbyOf(b *tree.Balancer) []*tree.Balancer {
	found := w.replacementsOf(b.ID)
	if replaced := b.Origin().Replaces; replaced != "" && w.marked(b) {
		late := lists.Filter(w.sameName(b), func(other *tree.Balancer) bool { return w.balancer(other.Origin().Replaces) == nil })
		found = slices.Concat(found, w.balancers.find(key{byBalancer, replaced}), w.replacementsOf(replaced), late)
	}
	return lists.Filter(found, func(other *tree.Balancer) bool { return other.ID != b.ID && w.onStandby(other) && !w.foreign(other) })
}

// strandedStandby returns what is on standby for a load balancer of the Service that is deleted or handed over.
func (a *assigner) strandedStandby() []*tree.Balancer {
	found := a.balancers.find(key{byName, owner.TrialName(a.name)}, key{byReplaced, a.named})
	return lists.Filter(found, func(b *tree.Balancer) bool {
		old := a.balancer(b.Origin().Replaces)
		stranded := old == nil || a.foreign(old)
		return stranded && a.marked(b) && a.onStandby(b)
	})
}

// hideStandby takes the load balancers on standby out of those that the Service may be granted.
func (a *assigner) hideStandby() {
	in := *a.Input
	in.Trees = maps.Clone(in.Trees)
	maps.DeleteFunc(in.Trees, func(_ string, b *tree.Balancer) bool { return a.onStandby(b) })
	a.Input = &in
}

// grantStandby sets Grant.Standby, and keeps the certificates that those load balancers refer to.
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
