package clients

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// An internal Service has no floating IP, but the internet can still reach it over IPv4 in two ways: at a VIP that is a
// public address and, with ovn, at the NodePorts of a node that has a public address. Without source ranges, the
// controller therefore allows only internal clients on such a listener and in the managed security group. A port that an
// older release or another controller left open stays open, because it might have clients anywhere.

// ipv4Restriction describes how the ports of an internal Service without source ranges are restricted.
type ipv4Restriction struct {
	// clients are the ranges that a restricted port allows. They are empty if the Service needs no restriction.
	clients []netip.Prefix
	// open holds the ports that stay open to all clients.
	open map[tree.Key]bool
}

func (i ipv4Restriction) appliesTo(p *Port) bool { return len(i.clients) > 0 && !i.open[p.Key] }

// applyTo returns the ranges of a port, given those of the Service.
func (i ipv4Restriction) applyTo(p *Port, ranges source.Ranges) source.Ranges {
	if i.appliesTo(p) {
		ranges.Value = slices.Concat(i.clients, ranges.ForFamilies(v1.IPv6Protocol))
	}
	return ranges
}

// ipv4Access decides who can reach an internal Service over IPv4.
type ipv4Access struct{ *service }

// restriction returns how the Service's ports are restricted.
func (v ipv4Access) restriction() ipv4Restriction {
	if !v.needsIPv4Restriction() {
		return ipv4Restriction{}
	}
	return ipv4Restriction{clients: v.internalIPv4Clients(), open: v.findOpenIPv4Ports()}
}

// requestsInternalIPv4 reports whether only internal clients should reach the Service over IPv4.
//
// On the default subnet, internal-lb in cloud.conf often means only that the cloud has no floating IPs. It therefore requests
// that only for a private VIP, and only once a node has had a public address.
func (v ipv4Access) requestsInternalIPv4() bool {
	switch {
	case !v.Internal || !slices.Contains(v.Placement.Families, v1.IPv4Protocol):
		return false
	case !v.isInternalOnlyByConfig():
		return true
	default:
		return v.Placement.PublicIPv4NetworkID == "" && (v.AnyNodePublic || v.hadIPv4Restriction())
	}
}

// isInternalOnlyByConfig reports whether internal-lb in cloud.conf makes the Service internal, and its annotations neither
// repeat that nor move it from the default subnet.
func (v ipv4Access) isInternalOnlyByConfig() bool {
	return v.Config.InternalLB && !v.AnnotatedInternal && v.Placement.OnDefaultSubnet
}

// hadIPv4Restriction reports whether the managed security group allowed only internal clients at the last reconcile. Without
// a record of that, the group shows it.
func (v ipv4Access) hadIPv4Restriction() bool {
	switch {
	case !v.means.ManagedGroup:
		return false
	case v.Last.OpenIPv4Ports.HasValue():
		return source.RestrictsIPv4(v.Last)
	default:
		return slices.ContainsFunc(lists.Pointers(v.Ports), func(p *Port) bool { return source.ListsPrivateIPv4Ranges(v.currentClients(p)) })
	}
}

// needsIPv4Restriction reports whether the Service is internal, has no source ranges, and would be open to the internet
// through its listeners or its managed security group.
func (v ipv4Access) needsIPv4Restriction() bool {
	if v.HasSourceRanges || v.BehindFloatingIP || v.Facts.Exposed || !v.requestsInternalIPv4() {
		return false
	}
	return v.means.ManagedGroup || v.Placement.PublicIPv4NetworkID != ""
}

// findOpenIPv4Ports returns the ports of a Service that stay open although needsIPv4Restriction is true.
func (v ipv4Access) findOpenIPv4Ports() map[tree.Key]bool {
	last, open := v.Last, map[tree.Key]bool{}
	newlyInternal := !last.OpenIPv4Ports.HasValue() && v.wasExternal()
	newlyAnnotated := last.InternalBy.Is(stored.ByConfig) && !v.isInternalOnlyByConfig()
	if !v.wasPublished() || newlyInternal || newlyAnnotated {
		return open
	}
	recorded, lost := last.OpenIPv4Ports.Value().Items(), v.HasIngress && len(v.Existing.WithAnyPool) == 0
	wasExempt := v.wasExemptFromIPv4Restriction()
	for _, p := range lists.Pointers(v.Ports) {
		clients := v.currentClients(p)
		switch isOpen := clients.HasAll(v1.IPv4Protocol); {
		case wasExempt:
			open[p.Key] = isOpen || len(clients) == 0 && v.serves(p)
		case last.OpenIPv4Ports.HasValue() && (v.HasIngress || isOpen):
			open[p.Key] = slices.Contains(recorded, p.Key.String())
		case lost && !v.means.ManagedGroup:
			open[p.Key] = v.hasPublishedPublicVIP() && !last.LimitedBy.Is(stored.ByListeners)
		default:
			open[p.Key] = isOpen
		}
	}
	return open
}

// wasExemptFromIPv4Restriction reports whether the Service needs the restriction although it has not changed: it was
// internal only by cloud.conf and had no source ranges, and a node has got a public address or Underlay was upgraded.
func (v ipv4Access) wasExemptFromIPv4Restriction() bool {
	unchanged := v.hadProtection(string(config.Internal)) && !v.hadProtection(string(config.SourceRanges))
	return unchanged && v.Last.OpenIPv4Ports.Is(stored.Unrestricted) && v.isInternalOnlyByConfig()
}

// wasExternal reports whether the Service has become internal since the last reconcile.
func (v ipv4Access) wasExternal() bool {
	request := v.Last.FloatingIPRequest
	return v.HasFloatingIP || v.Last.LimitedBy.Is(stored.ByNodes) || request.HasValue() && !request.Is(stored.NoFloatingIP)
}

// hasPublishedPublicVIP reports whether the address in the Service's status can be the VIP of its new load balancer.
func (v ipv4Access) hasPublishedPublicVIP() bool {
	subnet, published := v.Facts.Subnet(v.Placement.IPv4SubnetID), v.Published[v1.IPv4Protocol]
	return subnet == nil || published == "" || v.Placement.InIPv4Network(v.Facts, published)
}

// recordOpenIPv4Ports saves in applied which ports stay open. It saves stored.Unrestricted for every other Service that could
// need the restriction after an edit, so that its open ports are not mistaken for those of an older release.
func (v ipv4Access) recordOpenIPv4Ports(applied *stored.Settings) {
	switch {
	case v.needsIPv4Restriction():
		open := v.findOpenIPv4Ports()
		ports := lists.Map(lists.Filter(v.Ports, func(p Port) bool { return open[p.Key] }), func(p Port) string { return p.Key.String() })
		applied.OpenIPv4Ports.Set(cmp.Or(stored.ListOf(ports), stored.NoPort))
		if v.isInternalOnlyByConfig() {
			applied.InternalBy.Set(stored.ByConfig)
		}
		if len(ports) == 0 && v.means.Listeners && !v.Existing.Adopted {
			applied.LimitedBy.Set(stored.ByListeners)
		}
	case v.Internal && v.means.ManagedGroup, v.Placement.PublicIPv4NetworkID != "":
		applied.OpenIPv4Ports.Set(stored.Unrestricted)
	}
}

// internalIPv4Clients returns the private ranges, and the public ranges of the project's subnets and the pods.
func (v ipv4Access) internalIPv4Clients() []netip.Prefix {
	clients := ips.PrefixesOfFamily(neutron.PrivateRanges, v1.IPv4Protocol)
	wasRestricted := source.RestrictsIPv4(v.Last)
	for _, p := range ips.SortPrefixes(v.internalClientsWithVIPAndNodes(v1.IPv4Protocol, wasRestricted)) {
		if p.Bits() > 0 && !neutron.Covered(p, clients) {
			clients = append(clients, p)
		}
	}
	return ips.SortPrefixes(clients)
}

// mayNeedOwnRule reports whether the subnet could have internal clients that the private ranges do not cover.
func (v ipv4Access) mayNeedOwnRule(s neutron.Subnet) bool {
	return !s.IPv6 && !v.Facts.IsExternalNetwork(s.NetworkID) && !neutron.Private(neutron.ParseRange(s.CIDR))
}

// checkPublicVIP reports the ports that all clients can reach at a public VIP. It only warns unless the VIP is known
// to be reachable from the internet.
func (v ipv4Access) checkPublicVIP(restriction ipv4Restriction) (result findings) {
	network := v.Placement.PublicIPv4NetworkID
	if network == "" || !v.needsIPv4Restriction() {
		return result
	}
	leak := v.findInternalIPv4Leak(v.Ports)
	if leak.cause == "" && !slices.ContainsFunc(v.Ports, func(p Port) bool { return restriction.open[p.Key] }) {
		return result
	}
	advice := "set " + source.Field + ", or recreate the Service with the " + setting.SubnetID + " of a private network"
	if !v.Facts.IsExternalNetwork(network) {
		if v.Facts.IsSharedPublicNetwork(network) && !v.means.VIPGroups {
			result.Advise(problem.OnExternalNetwork, "the Service is internal, but its load balancer is on shared network %s, whose addresses are public, so external clients may reach it without a floating IP; %s", network, advice)
		}
		return result
	}
	warning := problem.Notice{Reason: problem.OnExternalNetwork, Message: fmt.Sprintf(
		"the Service is internal, but its load balancer is on external network %s, where external clients can reach it without a floating IP; %s", network, advice)}
	if subnet := v.Facts.Subnet(v.Placement.IPv4SubnetID); !leak.certain || subnet != nil && !neutron.PublicIPv4(neutron.ParseRange(subnet.CIDR)) {
		result.Notices = append(result.Notices, warning)
		return result
	}
	result.addMissing(missingProtection{
		problem: problem.Problem{Key: setting.InternalLB, Message: "cannot be enforced on external network " + network + ": " + leak.cause, Advice: "block this access, or choose a private network with " + setting.SubnetID},
		warning: warning, unenforced: true, widens: forAllPorts(v.losesListenerRestriction()),
		affects: func(p *Port) bool {
			return restriction.open[p.Key] || v.findInternalIPv4Leak([]Port{*p}).certain
		},
	})
	return result
}

// findInternalIPv4Leak returns how the internet can reach the ports at a public VIP despite the restriction.
func (v ipv4Access) findInternalIPv4Leak(ports []Port) accessLeak {
	switch {
	case v.Caps.Provider == tree.OVN && v.Facts.Filters == nil && !v.Facts.NoSecurityGroups && !v.means.ManagedGroup:
		return accessLeak{cause: causeGroupsUnreadable}
	case v.Caps.Provider == tree.OVN:
		return v.findLeakInNodeSecurityGroups(v1.IPv4Protocol, ports, isNarrowerThanIPv4Internet)
	case v.means.VIPGroups:
		return v.findLeakInVIPSecurityGroups(v1.IPv4Protocol, ports, isNarrowerThanIPv4Internet)
	case !v.means.Listeners:
		return accessLeak{cause: problem.DescribeOctavia(v.Caps) + " cannot restrict clients", certain: true}
	default:
		return v.findAmphoraAccessLeak()
	}
}

// isNarrowerThanIPv4Internet reports whether a range is small enough to belong to one organization.
func isNarrowerThanIPv4Internet(remote netip.Prefix) bool { return remote.Bits() >= 8 }

// checksPublicNodePorts reports whether the NodePorts of an internal Service have to be checked, because ovn needs rules
// for the clients' own addresses, and a node has a public address.
func (v ipv4Access) checksPublicNodePorts() bool {
	return v.Caps.Provider == tree.OVN && !v.HasSourceRanges && v.requestsInternalIPv4() && slices.ContainsFunc(v.Nodes.Selected, func(n nodes.Node) bool { return nodes.PublicIPv4Address(n.Object) != "" })
}

// checkPublicNodePorts warns if the internet can reach an internal Service at the public address of a member.
func (v ipv4Access) checkPublicNodePorts(restriction ipv4Restriction) (result findings) {
	if !v.checksPublicNodePorts() {
		return result
	}
	const message = "the Service is internal, but all clients can reach its NodePorts at the public addresses of nodes, such as %s: %s"
	address := cmp.Or(lists.Map(v.Nodes.Selected, func(n nodes.Node) string { return nodes.PublicIPv4Address(n.Object) })...)
	if leak := v.findLeakInNodeSecurityGroups(v1.IPv4Protocol, v.Ports, isNarrowerThanIPv4Internet); leak.certain {
		result.Advise(problem.NodePortsExposed, message, address, leak.cause+"; allow only private ranges there, or remove the nodes' public addresses")
	} else if v.means.ManagedGroup && slices.ContainsFunc(v.Ports, func(p Port) bool { return restriction.open[p.Key] }) {
		result.Advise(problem.NodePortsExposed, message, address, "its managed security group allows them; list the clients in "+source.Field)
	}
	return result
}

// checkInternalRequest holds back the ports of a Service whose unknown annotation may mean internal, if internal-lb in
// cloud.conf leaves it open at a public VIP.
func (v ipv4Access) checkInternalRequest() (result findings) {
	if v.UnknownInternalKey == nil || v.HasSourceRanges || v.requestsInternalIPv4() || v.Placement.PublicIPv4NetworkID == "" {
		return result
	}
	if subnet := v.Facts.Subnet(v.Placement.IPv4SubnetID); subnet == nil || neutron.PublicIPv4(neutron.ParseRange(subnet.CIDR)) {
		result.addMissing(v.UnknownInternalKey.missing())
	}
	return result
}
