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

// withoutUnrelatedPools filters out the empty pools of ports that the Service does not have, such as another Service's
// port on a shared load balancer. poolPorts is the result of portsByPool.
//
// The readiness gate needs this when a port of the Service is waiting for its certificate, and so has no pool. The gate
// normally skips that port. But it would mistake any empty pool for that port's pool, and wait forever for the pod to
// become a member.
func withoutUnrelatedPools(pools map[string][]tree.Member, poolPorts map[string]int, service *v1.Service) map[string][]tree.Member {
	related := maps.Clone(pools)
	maps.DeleteFunc(related, func(id string, members []tree.Member) bool {
		port, known := poolPorts[id]
		return known && len(members) == 0 && !slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return int(p.Port) == port })
	})
	if len(related) == 0 {
		// The Service has no pool on this load balancer yet, so its pods must wait. Keep the unrelated pools, because
		// the readiness gate could let the pods become ready if it saw no pools at all.
		return pools
	}
	return related
}
