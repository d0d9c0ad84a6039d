// Package existing answers the question of which listeners and pools in the cloud belong to a Service, and whether another
// controller created them.
package existing

import (
	"slices"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// Owner identifies the resources of one Service.
type Owner struct {
	Cluster owner.Cluster
	Service owner.Service
	// NodePorts has the NodePort of each port of the Service.
	NodePorts []int
}

// HasBalancerName reports whether name is one of the names generated for this Service's load balancer: the standard
// name with any --cluster-name, or the legacy name.
func (o Owner) HasBalancerName(name string) bool {
	return o.Service.MatchesBalancerName(name) || name == o.Cluster.BalancerName(o.Service) || name == owner.LegacyBalancerName(o.Service)
}

// Owns reports whether the listener or pool with the given tags and name belongs to the Service. For a listener, pass
// its pool (or nil) as pool. For a pool, pass the pool itself.
func (o Owner) Owns(tags []string, name string, pool *tree.Pool) bool {
	if services := owner.ServicesOfPart(tags, name); len(services) > 0 {
		return slices.ContainsFunc(services, o.HasBalancerName)
	}
	// Neither the tags nor the name identify a Service. The resource belongs to this Service if the pool has a name
	// from an old release of cloud-provider-openstack, or forwards to the Service's NodePorts.
	return pool != nil && (owner.IsLegacyPoolName(pool.Name) || o.targetsOwnNodePorts(pool))
}

func (o Owner) targetsOwnNodePorts(pool *tree.Pool) bool {
	for _, m := range pool.Members {
		if !slices.Contains(o.NodePorts, m.Port) {
			return false
		}
	}
	return len(pool.Members) > 0
}

// Adopted reports whether another controller created the Service's resources on load balancer b, which may be nil.
// shared is true if the Service does not own b. last is the load-balancer-settings annotation.
func (o Owner) Adopted(b *tree.Balancer, shared bool, last *stored.Settings) bool {
	switch {
	case b == nil:
		return false
	case b.ID != "" && last.Adopted.Is(b.ID):
		return true
	case !shared && owner.DescribesAdopted(b.Description):
		return true
	case !shared && owner.HasMark(b.Description) && !slices.Contains(b.Tags, owner.UnwatchedTag):
		return false
	}
	// This controller tags every pool that it creates, so an untagged pool comes from another controller.
	return slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(l.Pool.Tags, o.HasBalancerName) && o.Owns(l.Tags, l.Name, l.Pool)
	})
}
