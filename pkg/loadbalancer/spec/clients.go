package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// This file reads the source ranges, and has what callers ask about the allowed clients. Package clients has the rules.

// RefusedPortsError means that some ports of a Service are not opened, because a protection is missing.
type RefusedPortsError = clients.RefusedPortsError

// readClients reads the source ranges, and what the cluster contributes to the internal clients.
func readClients(s annotation.Scope, in Input) clients.Request {
	ranges := source.Ranges(s.CIDRs(setting.SourceRanges))
	if listed := in.Service.Spec.LoadBalancerSourceRanges; len(listed) > 0 {
		prefixes, err := ips.ParsePrefixes(listed)
		if err != nil {
			s.Reject(source.Field, "", err.Error(), "use address/length, such as 192.0.2.0/24")
		}
		ranges = source.Ranges{Value: prefixes, Key: source.Field}
	}
	r := clients.NewRequest(ranges)
	r.ClusterCIDRs = in.ClusterCIDRs
	r.AnyNodePublic = in.Config.InternalLB && slices.ContainsFunc(in.Nodes, func(n *v1.Node) bool { return nodes.PublicIPv4Address(n) != "" })
	return r
}

// Confined returns a copy of the intent that allows only internal clients. It is for an internal Service whose load
// balancer has a floating IP. ok is false if the cloud cannot enforce this.
//
// f must contain Subnets, ExternalNetworks and UsableNetworks.
func (intent Intent) Confined(f Facts) (confined Intent, ok bool) {
	intent.clients, ok = clients.Confine(intent.inputs(f).clientsWithBackends())
	return intent, ok
}

// withoutIPv6IfExposed drops IPv6 from a dual-stack Service that is internal or has source ranges, if a new load balancer
// would open it to the IPv6 internet.
func (intent Intent) withoutIPv6IfExposed(f Facts) Intent {
	if len(intent.address.Families) < 2 || f.Balancer != nil {
		return intent
	}
	if cause := clients.IPv6Exposure(intent.inputs(f).clientsWithBackends()); cause != "" {
		intent.address.Families = []v1.IPFamily{v1.IPv4Protocol}
		intent.report.Notices = append(slices.Clip(intent.report.Notices), intent.address.MissingFamily(v1.IPv6Protocol,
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

// LimitsClients reports whether the last reconcile limited the clients of an IP family on some port of the Service, beyond what
// its source ranges request.
func LimitsClients(service *v1.Service, family v1.IPFamily) bool {
	last := Input{Service: service}.lastApplied()
	if family == v1.IPv4Protocol {
		return source.RestrictsIPv4(&last)
	}
	return last.GlobalIPv6.Is(stored.Confined) || last.ConfinedPorts.HasValue()
}
