package spec

import (
	"slices"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Adopted reports whether another controller created what the Service has on a load balancer, which may be nil. shared:
// the Service does not own the load balancer. That decides when notes are taken, and which parts keep their names and
// addresses. It decides no setting.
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
	// Underlay tags the pools that it creates.
	return slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(l.Pool.Tags, intent.isOwnName) && intent.ownsPart(l.Tags, l.Name, l.Pool)
	})
}

// isOwnName reports whether a load balancer's name is the Service's, under any --cluster-name.
func (intent *Intent) isOwnName(name string) bool {
	return intent.service.MatchesBalancerName(name) || name == intent.cluster.BalancerName(intent.service) || name == owner.LegacyBalancerName(intent.service)
}

// ownsPart reports whether a listener or a pool is marked as the Service's or, without any mark, leads to its NodePorts.
func (intent *Intent) ownsPart(tags []string, name string, pool *tree.Pool) bool {
	if services := owner.ServicesOfPart(tags, name); len(services) > 0 {
		return slices.ContainsFunc(services, intent.isOwnName)
	}
	return pool != nil && (owner.IsLegacyPoolName(pool.Name) || intent.leadsToNodePorts(pool))
}

// leadsToNodePorts reports whether a pool has members, and only such at NodePorts of the Service.
func (intent *Intent) leadsToNodePorts(pool *tree.Pool) bool {
	for _, m := range pool.Members {
		if !slices.ContainsFunc(intent.ports, func(p portIntent) bool { return int(p.port.NodePort) == m.Port }) {
			return false
		}
	}
	return len(pool.Members) > 0
}
