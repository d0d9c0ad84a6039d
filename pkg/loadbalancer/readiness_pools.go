package loadbalancer

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

// portsByPool returns the port of each listener, by the ID of its pool.
func portsByPool(b *tree.Balancer) map[string]int {
	ports := map[string]int{}
	for _, l := range b.Listeners {
		if l.Pool != nil {
			ports[l.Pool.ID] = l.Port
		}
	}
	return ports
}

// withoutUnrelatedPools removes the empty pools of ports that the Service does not have. The readiness gate would
// mistake such a pool for a port that is waiting for its certificate, and the pod would never become ready.
func withoutUnrelatedPools(pools map[string][]tree.Member, poolPorts map[string]int, service *v1.Service) map[string][]tree.Member {
	related := maps.Clone(pools)
	maps.DeleteFunc(related, func(id string, members []tree.Member) bool {
		port, known := poolPorts[id]
		return known && len(members) == 0 && !slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return int(p.Port) == port })
	})
	if len(related) == 0 {
		return pools // with no pools, pods would become ready before the Service has joined the load balancer
	}
	return related
}
