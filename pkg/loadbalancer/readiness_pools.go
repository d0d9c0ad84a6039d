package loadbalancer

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

// portsByPool maps the ID of each pool to the port of its listener.
func portsByPool(b *tree.Balancer) map[string]int {
	ports := map[string]int{}
	for _, l := range b.Listeners {
		if l.Pool != nil {
			ports[l.Pool.ID] = l.Port
		}
	}
	return ports
}

// withoutUnrelatedPools returns pools without those that are empty and belong to a port that the Service does not have,
// such as another Service's port on a shared load balancer. poolPorts is the result of portsByPool.
//
// The readiness gate skips a port that has no pool because it waits for its certificate. It would take an unrelated
// empty pool for the pool of that port, and wait forever for the pod to become a member.
func withoutUnrelatedPools(pools map[string][]tree.Member, poolPorts map[string]int, service *v1.Service) map[string][]tree.Member {
	related := maps.Clone(pools)
	maps.DeleteFunc(related, func(id string, members []tree.Member) bool {
		port, known := poolPorts[id]
		return known && len(members) == 0 && !slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return int(p.Port) == port })
	})
	if len(related) == 0 {
		// Keep the unrelated pools. With no pools at all, the readiness gate could let pods become ready before the
		// Service has joined the load balancer.
		return pools
	}
	return related
}
