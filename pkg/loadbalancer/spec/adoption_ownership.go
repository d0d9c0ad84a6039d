package spec

import (
	"slices"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Adopted reports whether another controller created the Service's resources on load balancer b, which may be nil.
// shared is true if the Service does not own b. The result determines whether manual settings are saved, and whether
// existing members keep their names and addresses. It does not select the value of any setting.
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
		return l.Pool != nil && !slices.ContainsFunc(l.Pool.Tags, intent.isOwnBalancerName) && intent.ownsChildResource(l.Tags, l.Name, l.Pool)
	})
}

// isOwnBalancerName reports whether a load balancer's name is the Service's, under any --cluster-name.
func (intent *Intent) isOwnBalancerName(name string) bool {
	return intent.service.MatchesBalancerName(name) || name == intent.cluster.BalancerName(intent.service) || name == owner.LegacyBalancerName(intent.service)
}

// ownsChildResource reports whether a listener or pool belongs to the Service according to its tags or name. If these
// identify no Service, the pool must have a legacy name or forward to the Service's NodePorts.
func (intent *Intent) ownsChildResource(tags []string, name string, pool *tree.Pool) bool {
	if services := owner.ServicesOfPart(tags, name); len(services) > 0 {
		return slices.ContainsFunc(services, intent.isOwnBalancerName)
	}
	return pool != nil && (owner.IsLegacyPoolName(pool.Name) || intent.targetsOwnNodePorts(pool))
}

// targetsOwnNodePorts reports whether the pool has members and all of them use NodePorts of the Service.
func (intent *Intent) targetsOwnNodePorts(pool *tree.Pool) bool {
	for _, m := range pool.Members {
		if !slices.ContainsFunc(intent.ports, func(p portIntent) bool { return int(p.port.NodePort) == m.Port }) {
			return false
		}
	}
	return len(pool.Members) > 0
}
