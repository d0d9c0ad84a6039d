package assign

import (
	"cmp"
	"maps"
	"slices"

	netutils "k8s.io/utils/net"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// While a load balancer is being replaced, the old and the new one exist side by side. The one that no Service uses is
// called inactive here: the new one until it gets the floating IP, and the old one from then on. A temporary load balancer
// that only tests whether creation works is always inactive.

// replacementsOf returns this cluster's load balancers that were created to replace the load balancer with this ID.
func (l *lookup) replacementsOf(id string) []*tree.Balancer {
	return sortedByID(lists.Filter(l.balancers.find(key{byReplaced, id}), l.hasClusterTag))
}

// hasTakenOver reports whether b now serves traffic in place of the load balancer that it was created to replace.
func (l *lookup) hasTakenOver(b *tree.Balancer) bool {
	switch old := l.balancer(b.Origin().Replaces); {
	case owner.IsTrialName(b.Name):
		return false
	case l.hasFloatingIP(b):
		return true
	case old == nil:
		// The old load balancer is deleted, so normally b has taken over. The exception is that Octavia was slow to
		// create b, and another replacement got the floating IP first.
		return l.isReferencedByService(b.ID) || !slices.ContainsFunc(l.balancersWithSameName(b), func(other *tree.Balancer) bool {
			overtook := other.Origin().Replaces == b.Origin().Replaces || !l.isReferencedByService(b.Origin().Replaces)
			return overtook && other.Origin().Replaces != "" && l.hasFloatingIP(other)
		})
	default:
		// Both load balancers exist, and b has no floating IP. Somebody might have detached it after it was moved to b.
		// So b counts as having taken over if the old one has no floating IP either and a Service refers to b.
		return !l.hasFloatingIP(old) && l.isReferencedByService(b.ID)
	}
}

// isReferencedByService reports whether any Service has this ID in its annotation load-balancer-id.
func (l *lookup) isReferencedByService(id string) bool {
	return len(l.claimantsByKey(key{byBalancer, id})) > 0
}

func (l *lookup) balancersWithSameName(b *tree.Balancer) []*tree.Balancer {
	return lists.Filter(l.balancers.find(keyOfName(b.Name)), func(other *tree.Balancer) bool { return other.Name == b.Name && l.hasClusterTag(other) })
}

// isInactive reports whether b is still waiting to replace another load balancer, or has itself been replaced.
func (l *lookup) isInactive(b *tree.Balancer) bool {
	unused := b.Origin().Replaces != "" && l.hasClusterTag(b) && !l.hasTakenOver(b)
	return unused || slices.ContainsFunc(l.replacementsOf(b.ID), l.hasTakenOver)
}

// resolveReplacedBalancerID changes a.balancerID from a replaced load balancer to the one that now serves its traffic.
func (a *assigner) resolveReplacedBalancerID() {
	serves := func(b *tree.Balancer) bool {
		return b.Provisioning != tree.PendingDelete && a.hasTakenOver(b) && a.hasPublishedIPFamily(b)
	}
	next := lists.Find(a.replacementsOf(a.balancerID), serves)
	if referenced := a.balancer(a.balancerID); referenced == nil || referenced.Provisioning == tree.PendingDelete {
		later := lists.Filter(sortedByID(a.balancers.find(key{byPredecessor, a.balancerID})), a.hasClusterTag)
		next = cmp.Or(lists.Find(later, func(b *tree.Balancer) bool { return serves(b) && !a.isInactive(b) }), next)
	}
	if next != nil {
		a.balancerID = next.ID
	}
}

// hasPublishedIPFamily reports whether b has a VIP in the IP family of the Service's first address, or the Service has no
// address. If an IPv4 and an IPv6 Service shared a deleted load balancer, each can recreate one for its own family.
func (a *assigner) hasPublishedIPFamily(b *tree.Balancer) bool {
	family := netutils.IPFamilyOfString(a.claim.Shown)
	return a.claim.Shown == "" || slices.ContainsFunc(b.VIPs(), func(vip tree.VIP) bool { return netutils.IPFamilyOfString(vip.Address) == family })
}

// inactiveBalancersOf returns the inactive load balancers that are related to b: the old one that b has replaced, and
// unused new ones that were created to replace b or a predecessor of b.
func (l *lookup) inactiveBalancersOf(b *tree.Balancer) []*tree.Balancer {
	found := l.replacementsOf(b.ID)
	if replaced := b.Origin().Replaces; replaced != "" && l.hasClusterTag(b) {
		late := lists.Filter(l.balancersWithSameName(b), func(other *tree.Balancer) bool { return l.balancer(other.Origin().Replaces) == nil })
		found = slices.Concat(found, l.balancers.find(key{byBalancer, replaced}), l.replacementsOf(replaced), late)
	}
	return lists.Filter(found, func(other *tree.Balancer) bool {
		return other.ID != b.ID && l.isInactive(other) && !l.belongsToOtherCluster(other)
	})
}

// orphanedReplacements returns the Service's unused new load balancers that have nothing left to replace, because the old
// one was deleted or handed over to another cluster.
func (a *assigner) orphanedReplacements() []*tree.Balancer {
	found := a.balancers.find(key{byName, owner.TrialName(a.generatedName)}, key{byReplaced, a.balancerID})
	return lists.Filter(found, func(b *tree.Balancer) bool {
		old := a.balancer(b.Origin().Replaces)
		orphaned := old == nil || a.belongsToOtherCluster(old)
		return orphaned && a.hasClusterTag(b) && a.isInactive(b)
	})
}

// hideInactiveBalancers removes the inactive load balancers from a copy of Input.Trees, so that the Service is not
// given a load balancer that has been replaced or has not taken over yet.
func (a *assigner) hideInactiveBalancers() {
	in := *a.Input
	in.Trees = maps.Clone(in.Trees)
	maps.DeleteFunc(in.Trees, func(_ string, b *tree.Balancer) bool { return a.isInactive(b) })
	a.Input = &in
}

// assignInactiveBalancers puts the Service's inactive load balancers in Grant.Standby, and protects their certificates
// from deletion.
func (a *assigner) assignInactiveBalancers() {
	g := &a.assigned
	found := a.orphanedReplacements()
	if g.Balancer != nil {
		found = append(found, a.inactiveBalancersOf(g.Balancer)...)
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
