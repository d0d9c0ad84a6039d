package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/members"
)

// This file has what callers ask about the allowed clients. Package clients has the rules.

// RefusedPortsError means that some ports of a Service are not opened, because a protection is missing.
type RefusedPortsError = clients.RefusedPortsError

// Confined returns a copy of the intent that allows only internal clients. It is for an internal Service whose load
// balancer has a floating IP. ok is false if the cloud cannot enforce this.
//
// f must contain Subnets, ExternalNetworks and UsableNetworks.
func (intent Intent) Confined(f Facts) (confined Intent, ok bool) {
	intent.request.Clients, ok = clients.Confine(intent.inputs(f).clientsWithBackends())
	return intent, ok
}

// withoutIPv6IfExposed drops IPv6 from a dual-stack Service that is internal or has source ranges, if a new load balancer
// would open it to the IPv6 internet.
func (intent Intent) withoutIPv6IfExposed(f Facts) Intent {
	if len(intent.request.Address.Families) < 2 || f.Balancer != nil {
		return intent
	}
	if cause := clients.IPv6Exposure(intent.inputs(f).clientsWithBackends()); cause != "" {
		intent.request.Address.Families = []v1.IPFamily{v1.IPv4Protocol}
		intent.report.Notices = append(slices.Clip(intent.report.Notices), intent.request.Address.MissingFamily(v1.IPv6Protocol,
			"there is no IPv6 address: a global address would be reachable by clients that the Service does not allow, because "+cause))
	}
	return intent
}

// clientsWithBackends returns the input of package clients for callers that leave it to Resolve to report the problems of
// the earlier parts.
func (in *inputs) clientsWithBackends() clients.Input {
	placement := in.place()
	backends, _ := members.Find(in.members(placement))
	return in.clients(placement, backends)
}
