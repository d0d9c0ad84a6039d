package spec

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
	"underlay/pkg/loadbalancer/spec/internal/port"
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

func (i ipv4Restriction) appliesTo(p *port.Port) bool { return len(i.clients) > 0 && !i.open[p.Key] }

// applyTo returns the ranges of a port, given those of the Service.
func (i ipv4Restriction) applyTo(p *port.Port, ranges source.Ranges) source.Ranges {
	if i.appliesTo(p) {
		ranges.Value = slices.Concat(i.clients, ranges.ForFamilies(v1.IPv6Protocol))
	}
	return ranges
}

// listenerRanges returns the clients that the port's listener allows.
func (r *resolver) listenerRanges(p *port.Port) source.Ranges {
	if !r.listenersCanRestrictClients() {
		return r.ranges
	}
	return r.ipv4Restriction.applyTo(p, r.ranges)
}

// requestsInternalIPv4 reports whether only internal clients should reach the Service over IPv4.
//
// On the default subnet, internal-lb in cloud.conf often means only that the cloud has no floating IPs. It therefore requests
// that only for a private VIP, and only once a node has had a public address.
func (r *resolver) requestsInternalIPv4() bool {
	switch {
	case !r.internal || !slices.Contains(r.vipFamilies, v1.IPv4Protocol):
		return false
	case !r.isInternalOnlyByConfig():
		return true
	default:
		return r.publicIPv4Network() == "" && (r.anyNodePublic || r.hadIPv4Restriction())
	}
}

// isInternalOnlyByConfig reports whether internal-lb in cloud.conf makes the Service internal, and its annotations neither
// repeat that nor move it from the default subnet.
func (r *resolver) isInternalOnlyByConfig() bool {
	if !r.config.InternalLB || r.annotations.Bool(setting.InternalLB, false).Value {
		return false
	}
	subnet := r.facts.Subnet(r.ipv4VIPSubnet())
	return r.vip.placementAnnotationKey() == "" || subnet != nil && r.isDefaultVIPSubnet(subnet.NetworkID, subnet.ID)
}

// hadIPv4Restriction reports whether the managed security group allowed only internal clients at the last reconcile. Without
// a record of that, the group shows it.
func (r *resolver) hadIPv4Restriction() bool {
	switch {
	case !r.managedGroupEnforcesRanges():
		return false
	case r.lastApplied.OpenIPv4Ports.HasValue():
		return source.RestrictsIPv4(&r.lastApplied)
	default:
		return slices.ContainsFunc(lists.Pointers(r.ports), func(p *port.Port) bool { return source.ListsPrivateIPv4Ranges(r.currentClients(p)) })
	}
}

// publicIPv4Network returns the ID of the public network in which the IPv4 VIP is or could be allocated, or "".
func (r *resolver) publicIPv4Network() string {
	for _, vip := range r.desired.Balancer.VIPs() {
		subnet := r.facts.Subnet(vip.SubnetID)
		if ips.FamilyOf(vip.Address) == v1.IPv6Protocol || subnet != nil && subnet.IPv6 {
			continue
		}
		if network := r.publicNetworkOf(vip); network != "" {
			return network
		}
		if subnet != nil && neutron.PublicIPv4(neutron.ParseRange(subnet.CIDR)) {
			return subnet.NetworkID
		}
	}
	return ""
}

// needsIPv4Restriction reports whether the Service is internal, has no source ranges, and would be open to the internet
// through its listeners or its managed security group.
func (r *resolver) needsIPv4Restriction() bool {
	if r.hasSourceRanges || r.internalBehindFloatingIP || r.facts.Exposed || !r.requestsInternalIPv4() {
		return false
	}
	return r.managedGroupEnforcesRanges() || r.publicIPv4Network() != ""
}

// findOpenIPv4Ports returns the ports of a Service that stay open although needsIPv4Restriction is true.
func (r *resolver) findOpenIPv4Ports() map[tree.Key]bool {
	last, open := &r.lastApplied, map[tree.Key]bool{}
	newlyInternal := !last.OpenIPv4Ports.HasValue() && r.wasExternal()
	newlyAnnotated := last.InternalBy.Is(stored.ByConfig) && !r.isInternalOnlyByConfig()
	if !r.wasPublished() || newlyInternal || newlyAnnotated {
		return open
	}
	recorded, lost := last.OpenIPv4Ports.Value().Items(), r.hasIngress && len(r.ownListeners()) == 0
	wasExempt := r.wasExemptFromIPv4Restriction()
	for _, p := range lists.Pointers(r.ports) {
		clients := r.currentClients(p)
		switch isOpen := clients.HasAll(v1.IPv4Protocol); {
		case wasExempt:
			open[p.Key] = isOpen || len(clients) == 0 && r.serves(p)
		case last.OpenIPv4Ports.HasValue() && (r.hasIngress || isOpen):
			open[p.Key] = slices.Contains(recorded, p.Key.String())
		case lost && !r.managedGroupEnforcesRanges():
			open[p.Key] = r.hasPublishedPublicVIP() && !last.LimitedBy.Is(stored.ByListeners)
		default:
			open[p.Key] = isOpen
		}
	}
	return open
}

// wasExemptFromIPv4Restriction reports whether the Service needs the restriction although it has not changed: it was
// internal only by cloud.conf and had no source ranges, and a node has got a public address or Underlay was upgraded.
func (r *resolver) wasExemptFromIPv4Restriction() bool {
	unchanged := r.hadProtection(string(config.Internal)) && !r.hadProtection(string(config.SourceRanges))
	return unchanged && r.lastApplied.OpenIPv4Ports.Is(stored.Unrestricted) && r.isInternalOnlyByConfig()
}

// wasExternal reports whether the Service has become internal since the last reconcile.
func (r *resolver) wasExternal() bool {
	request := r.lastApplied.FloatingIPRequest
	return r.exemptions.HasFloatingIP || r.lastApplied.LimitedBy.Is(stored.ByNodes) || request.HasValue() && !request.Is(stored.NoFloatingIP)
}

// hasPublishedPublicVIP reports whether the address in the Service's status can be the VIP of its new load balancer.
func (r *resolver) hasPublishedPublicVIP() bool {
	subnet, published := r.facts.Subnet(r.ipv4VIPSubnet()), r.publishedAddresses[v1.IPv4Protocol]
	return subnet == nil || published == "" || r.isAddressInVIPNetwork(published)
}

// recordOpenIPv4Ports saves in applied which ports stay open. It saves stored.Unrestricted for every other Service that could
// need the restriction after an edit, so that its open ports are not mistaken for those of an older release.
func (r *resolver) recordOpenIPv4Ports(applied *stored.Settings) {
	switch {
	case r.needsIPv4Restriction():
		open := r.findOpenIPv4Ports()
		ports := lists.Map(lists.Filter(r.ports, func(p port.Port) bool { return open[p.Key] }), func(p port.Port) string { return p.Key.String() })
		applied.OpenIPv4Ports.Set(cmp.Or(stored.ListOf(ports), stored.NoPort))
		if r.isInternalOnlyByConfig() {
			applied.InternalBy.Set(stored.ByConfig)
		}
		if len(ports) == 0 && r.listenersCanRestrictClients() && !r.Adopted(r.facts.Balancer, r.facts.Shared) {
			applied.LimitedBy.Set(stored.ByListeners)
		}
	case r.internal && r.managedGroupEnforcesRanges(), r.publicIPv4Network() != "":
		applied.OpenIPv4Ports.Set(stored.Unrestricted)
	}
}

// restrictIPv4Access sets r.ipv4Restriction, and reports the ports that the internet can still reach. resolveBackends must
// have run.
func (r *resolver) restrictIPv4Access() {
	if r.needsIPv4Restriction() {
		r.ipv4Restriction = ipv4Restriction{clients: r.internalIPv4Clients(), open: r.findOpenIPv4Ports()}
		r.checkPublicIPv4VIP()
	}
	r.warnAboutPublicNodePorts()
}

// internalIPv4Clients returns the private ranges, and the public ranges of the project's subnets and the pods.
func (r *resolver) internalIPv4Clients() []netip.Prefix {
	clients := ips.PrefixesOfFamily(neutron.PrivateRanges, v1.IPv4Protocol)
	wasRestricted := source.RestrictsIPv4(&r.lastApplied)
	for _, p := range ips.SortPrefixes(r.internalClientsWithVIPAndNodes(v1.IPv4Protocol, wasRestricted)) {
		if p.Bits() > 0 && !neutron.Covered(p, clients) {
			clients = append(clients, p)
		}
	}
	return ips.SortPrefixes(clients)
}

// checkPublicIPv4VIP reports the ports that all clients can reach at a public VIP. It only warns unless the VIP is known
// to be reachable from the internet.
func (r *resolver) checkPublicIPv4VIP() {
	network := r.publicIPv4Network()
	if network == "" {
		return
	}
	leak := r.findInternalIPv4Leak(r.ports)
	if leak.cause == "" && !slices.ContainsFunc(r.ports, func(p port.Port) bool { return r.ipv4Restriction.open[p.Key] }) {
		return
	}
	advice := "set " + source.Field + ", or recreate the Service with the " + setting.SubnetID + " of a private network"
	if !r.facts.IsExternalNetwork(network) {
		if r.facts.IsSharedPublicNetwork(network) && !r.hasVIPSecurityGroups() {
			r.report.Advise(problem.OnExternalNetwork, "the Service is internal, but its load balancer is on shared network %s, whose addresses are public, so external clients may reach it without a floating IP; %s", network, advice)
		}
		return
	}
	warning := problem.Notice{Reason: problem.OnExternalNetwork, Message: fmt.Sprintf(
		"the Service is internal, but its load balancer is on external network %s, where external clients can reach it without a floating IP; %s", network, advice)}
	if subnet := r.facts.Subnet(r.ipv4VIPSubnet()); !leak.certain || subnet != nil && !neutron.PublicIPv4(neutron.ParseRange(subnet.CIDR)) {
		r.report.Notices = append(r.report.Notices, warning)
		return
	}
	r.addMissingProtection(missingProtection{
		problem: problem.Problem{Key: setting.InternalLB, Message: "cannot be enforced on external network " + network + ": " + leak.cause, Advice: "block this access, or choose a private network with " + setting.SubnetID},
		warning: warning, unenforced: true, widens: forAllPorts(r.losesListenerRestriction()),
		affects: func(p *port.Port) bool {
			return r.ipv4Restriction.open[p.Key] || r.findInternalIPv4Leak([]port.Port{*p}).certain
		},
	})
}

// findInternalIPv4Leak returns how the internet can reach the ports at a public VIP despite the restriction.
func (r *resolver) findInternalIPv4Leak(ports []port.Port) accessLeak {
	switch {
	case r.caps.Provider == tree.OVN && r.facts.Filters == nil && !r.facts.NoSecurityGroups && !r.managedGroupEnforcesRanges():
		return accessLeak{cause: causeGroupsUnreadable}
	case r.caps.Provider == tree.OVN:
		return r.findLeakInNodeSecurityGroups(v1.IPv4Protocol, ports, isNarrowerThanIPv4Internet)
	case r.hasVIPSecurityGroups():
		return r.findLeakInVIPSecurityGroups(v1.IPv4Protocol, ports, isNarrowerThanIPv4Internet)
	case !r.listenersCanRestrictClients():
		return accessLeak{cause: problem.DescribeOctavia(r.caps) + " cannot restrict clients", certain: true}
	default:
		return r.findAmphoraAccessLeak()
	}
}

// isNarrowerThanIPv4Internet reports whether a range is small enough to belong to one organization.
func isNarrowerThanIPv4Internet(remote netip.Prefix) bool { return remote.Bits() >= 8 }

// checksPublicNodePorts reports whether the NodePorts of an internal Service have to be checked, because ovn needs rules
// for the clients' own addresses, and a node has a public address.
func (r *resolver) checksPublicNodePorts() bool {
	return r.caps.Provider == tree.OVN && !r.hasSourceRanges && r.requestsInternalIPv4() && slices.ContainsFunc(r.nodes, func(n node) bool { return publicIPv4Address(n.object) != "" })
}

// warnAboutPublicNodePorts warns if the internet can reach an internal Service at the public address of a member.
func (r *resolver) warnAboutPublicNodePorts() {
	if !r.checksPublicNodePorts() {
		return
	}
	const message = "the Service is internal, but all clients can reach its NodePorts at the public addresses of nodes, such as %s: %s"
	address := cmp.Or(lists.Map(r.nodes, func(n node) string { return publicIPv4Address(n.object) })...)
	if leak := r.findLeakInNodeSecurityGroups(v1.IPv4Protocol, r.ports, isNarrowerThanIPv4Internet); leak.certain {
		r.report.Advise(problem.NodePortsExposed, message, address, leak.cause+"; allow only private ranges there, or remove the nodes' public addresses")
	} else if r.managedGroupEnforcesRanges() && slices.ContainsFunc(r.ports, func(p port.Port) bool { return r.ipv4Restriction.open[p.Key] }) {
		r.report.Advise(problem.NodePortsExposed, message, address, "its managed security group allows them; list the clients in "+source.Field)
	}
}
