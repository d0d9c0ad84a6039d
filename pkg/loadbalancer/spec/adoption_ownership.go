package spec

import (
	"slices"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Adopted reports whether another controller created the Service's resources on load balancer b, which may be nil. If
// so, values that were set directly in Octavia are saved, and existing members keep their names and addresses. shared
// is true if the Service does not own b.
func (intent *Intent) Adopted(b *tree.Balancer, shared bool) bool {
	switch {
	case b == nil:
		return false
	case b.ID != "" && intent.lastApplied.Adopted.Is(b.ID):
		return true
	case !shared && owner.DescribesAdopted(b.Description):
		return true
	case !shared && owner.HasMark(b.Description) && !slices.Contains(b.Tags, owner.UnwatchedTag):
		return false
	}
	// This controller tags every pool that it creates, so an untagged pool comes from another controller.
	return slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(l.Pool.Tags, intent.isOwnBalancerName) && intent.ownsListenerOrPool(l.Tags, l.Name, l.Pool)
	})
}

// isOwnBalancerName reports whether name is one of the names generated for this Service's load balancer: the standard
// name with any --cluster-name, or the legacy name.
func (intent *Intent) isOwnBalancerName(name string) bool {
	return intent.service.MatchesBalancerName(name) || name == intent.cluster.BalancerName(intent.service) || name == owner.LegacyBalancerName(intent.service)
}

// ownsListenerOrPool reports whether the listener or pool with the given tags and name belongs to the Service. For a
// listener, pass its pool (or nil) as pool. For a pool, pass the pool itself.
func (intent *Intent) ownsListenerOrPool(tags []string, name string, pool *tree.Pool) bool {
	if services := owner.ServicesOfPart(tags, name); len(services) > 0 {
		return slices.ContainsFunc(services, intent.isOwnBalancerName)
	}
	// Neither the tags nor the name identify a Service. The resource belongs to this Service if the pool has a name
	// from an old release of cloud-provider-openstack, or forwards to the Service's NodePorts.
	return pool != nil && (owner.IsLegacyPoolName(pool.Name) || intent.targetsOwnNodePorts(pool))
}

func (intent *Intent) targetsOwnNodePorts(pool *tree.Pool) bool {
	for _, m := range pool.Members {
		if !slices.ContainsFunc(intent.ports, func(p portIntent) bool { return int(p.port.NodePort) == m.Port }) {
			return false
		}
	}
	return len(pool.Members) > 0
}
