package cloudprovider

import (
	"context"
	"net/netip"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
)

// nodesClient is the client of nodes and routes, which never need a port outside the scope.
type nodesClient struct{ *openstack.Client }

// Ports returns the cluster's ports, and maybe others.
func (c nodesClient) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	return c.ClusterPorts(ctx, maxAge)
}

// portScope returns the ports that concern the cluster: those of its nodes, its routes and its Services.
func (p *Provider) portScope() neutron.Scope {
	scope := neutron.Scope{Servers: p.instances.ServerIDs()}
	for _, node := range p.listNodes() {
		scope.Addresses = append(scope.Addresses, fixedAddresses(node)...)
	}
	for _, service := range p.listServices() {
		scope.Ports = append(scope.Ports, validID(service.Annotations[spec.PortID]))
		scope.Balancers = append(scope.Balancers, validID(spec.BalancerID(service)))
	}
	if p.routes == nil {
		return scope
	}
	return scope.With(p.routes.PortScope())
}

// fixedAddresses returns the node's internal addresses, else its external ones.
func fixedAddresses(node *v1.Node) []string {
	byType := map[v1.NodeAddressType][]string{}
	for _, a := range node.Status.Addresses {
		if address, err := netip.ParseAddr(a.Address); err == nil {
			byType[a.Type] = append(byType[a.Type], address.WithZone("").Unmap().String())
		}
	}
	if internal := byType[v1.NodeInternalIP]; len(internal) > 0 {
		return internal
	}
	return byType[v1.NodeExternalIP]
}

// validID returns the UUID in the value of an annotation, or "".
func validID(value string) string {
	if id, ok := config.ParseUUID(strings.TrimSpace(value)); ok {
		return id
	}
	return ""
}
