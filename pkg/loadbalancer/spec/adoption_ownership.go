package spec

import (
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/tree"
)

// Adopted reports whether another controller created the Service's resources on load balancer b, which may be nil. If
// so, values that were set directly in Octavia are saved, and existing members keep their names and addresses. shared
// is true if the Service does not own b.
func (intent *Intent) Adopted(b *tree.Balancer, shared bool) bool {
	return intent.owner().Adopted(b, shared, &intent.lastApplied)
}

func (intent *Intent) owner() existing.Owner {
	o := existing.Owner{Cluster: intent.cluster, Service: intent.service, NodePorts: make([]int, len(intent.ports))}
	for i := range intent.ports {
		o.NodePorts[i] = int(intent.ports[i].port.NodePort)
	}
	return o
}
