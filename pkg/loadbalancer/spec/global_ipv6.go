package spec

import (
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// A global IPv6 address is reachable from the internet without a floating IP. If an internal Service has such an
// address and no source ranges, the controller therefore restricts it to internal clients. The exception is a Service
// that an older release or another controller left unrestricted: it might have clients anywhere, so it stays
// unrestricted and gets a warning.

// mayHaveGlobalVIP reports whether the load balancer has or might get a global IPv6 address.
func (r *resolver) mayHaveGlobalVIP() bool {
	if !slices.Contains(r.vipFamilies, v1.IPv6Protocol) {
		return false
	}
	var known []netip.Prefix
	for _, vip := range r.desired.Balancer.VIPs() {
		known = append(known, neutron.ParseRange(vip.Address))
		if subnet := r.facts.Subnet(vip.SubnetID); subnet != nil {
			known = append(known, neutron.ParseRange(subnet.CIDR))
		} else if port := r.facts.Port(vip.PortID); port != nil && vip.Address == "" {
			known = append(known, lists.Map(port.Addresses(), neutron.ParseRange)...)
		}
	}
	known = ips.PrefixesOfFamily(known, v1.IPv6Protocol)
	return len(known) == 0 || slices.ContainsFunc(known, ips.GlobalIPv6)
}

// needsIPv6Restriction reports whether the Service is internal and has a global IPv6 VIP that should be limited to
// internal clients.
func (r *resolver) needsIPv6Restriction() bool {
	if r.hasSourceRanges {
		// The source ranges decide who can connect, unless all ports keep a restriction from Underlay 0.3.0.
		return findLegacyIPv6Restriction(r).coversAllPorts()
	}
	return r.internal && r.mayHaveGlobalVIP()
}

// listenersCanRestrictClients reports whether the listeners' allowed_cidrs can restrict clients in every IP family of
// the load balancer.
func (r *resolver) listenersCanRestrictClients() bool {
	inAllFamilies := len(r.vipFamilies) == 1 || r.caps.Has(tree.DualStackCIDRs)
	return r.caps.Has(tree.AllowedCIDRs) && !r.hasVIPSecurityGroups() && inAllFamilies
}

// keepsPublicIPv6Access reports whether an internal Service stays reachable from the IPv6 internet, because it was
// reachable before the controller began to block such access. resolveBackends must have run.
func (r *resolver) keepsPublicIPv6Access() bool {
	listeners := r.ownListeners()
	last := &r.lastApplied
	switch {
	case last.IPv6Clients.Is(stored.Open):
		// The load-balancer-settings annotation says that the Service was open to the IPv6 internet, but it might have
		// been copied from another Service's manifest. Trust it only if the status or the existing listeners confirm
		// it.
		return r.hasIngress || len(listeners) > 0 && r.currentlyAllowsIPv6Internet()
	case last.IPv6Clients.HasValue(), last.GlobalIPv6.HasValue(), r.hasSourceRanges:
		return false
	case len(listeners) == 0: // the load balancer no longer exists
		return last.PredatesIPv6State() && ips.GlobalIPv6(neutron.ParseRange(r.publishedAddresses[v1.IPv6Protocol]))
	case !r.wasPublished():
		return false // the Service became internal while its load balancer was being created
	}
	return r.currentlyAllowsIPv6Internet()
}

// currentlyAllowsIPv6Internet reports whether the existing listeners or, with ovn, the nodes' security groups allow
// clients from the IPv6 internet.
func (r *resolver) currentlyAllowsIPv6Internet() bool {
	switch {
	case r.managedGroupEnforcesRanges():
		return slices.ContainsFunc(lists.Pointers(r.ports), func(p *port.Port) bool { return source.HasIPv6Internet(r.currentClients(p)) })
	case r.caps.Provider == tree.OVN:
		return r.findLeakInNodeSecurityGroups(v1.IPv6Protocol, r.ports, isNarrowerThanIPv6Internet).certain
	default:
		return slices.ContainsFunc(r.ownListeners(), func(l *tree.Listener) bool {
			return l.Protocol != tree.Prometheus && source.HasIPv6Internet(access.Listed(l.Settings.AllowedCIDRs))
		})
	}
}

func isNarrowerThanIPv6Internet(remote netip.Prefix) bool { return !ips.IPv6Internet(remote) }

// restrictsIPv6 reports whether the controller restricts the Service's global IPv6 address to internal clients.
func (r *resolver) restrictsIPv6() bool {
	canRestrict := r.listenersCanRestrictClients() || r.managedGroupEnforcesRanges()
	return canRestrict && r.needsIPv6Restriction() && !r.keepsPublicIPv6Access()
}

// recordGlobalIPv6Access records who is allowed to connect to the load balancer's global IPv6 address, if it has one.
// applied is the next value of the load-balancer-settings annotation.
func (r *resolver) recordGlobalIPv6Access(applied *stored.Settings) {
	global := func(vip tree.VIP) bool { return ips.GlobalIPv6(neutron.ParseRange(vip.Address)) }
	if !slices.ContainsFunc(r.facts.Balancer.VIPs(), global) {
		return
	}
	if !r.internal {
		applied.GlobalIPv6.Set(stored.Public)
		return
	}
	r.resolveBackends()
	findLegacyIPv6Restriction(r).recordInSettings(applied, r.ipv6InternetRanges)
	switch {
	case r.keepsPublicIPv6Access():
		applied.IPv6Clients.Set(stored.Open)
	case r.restrictsIPv6():
		applied.GlobalIPv6.Set(stored.Confined)
	default:
		applied.IPv6Clients.Set(stored.AsRequested)
	}
}

// restrictIPv6Ranges returns the source ranges with every internet-wide IPv6 range narrowed to the internal clients.
func (r *resolver) restrictIPv6Ranges(ranges source.Ranges) source.Ranges {
	wasRestricted := r.lastApplied.GlobalIPv6.Is(stored.Confined) || len(r.legacyRestriction) > 0
	internal := r.internalClientsWithVIPAndNodes(v1.IPv6Protocol, wasRestricted)
	internal = lists.Filter(internal, func(p netip.Prefix) bool { return ips.GlobalIPv6(p) && !ips.IPv6Internet(p) })
	internal = append(internal, ips.PrefixesOfFamily(neutron.PrivateRanges, v1.IPv6Protocol)...)

	allowed := ranges.ForFamilies(v1.IPv4Protocol)
	for _, requested := range ranges.ForFamilies(v1.IPv6Protocol) {
		if ips.IPv6Internet(requested) {
			allowed = append(allowed, access.Union(internal...).Intersect(access.Union(requested))...)
		} else {
			allowed = append(allowed, requested)
		}
	}
	if len(ips.PrefixesOfFamily(allowed, v1.IPv6Protocol)) == 0 {
		allowed = append(allowed, netip.MustParsePrefix("::1/128")) // no range at all would allow every client
	}
	ranges.Value = ips.SortPrefixes(allowed)
	return ranges
}

// currentlyAllowedSubnets returns the subnet CIDRs that the Service's listeners or security groups already allow.
func (r *resolver) currentlyAllowedSubnets() []netip.Prefix {
	var cidrs []string
	for _, l := range r.ownListeners() {
		cidrs = append(cidrs, l.Settings.AllowedCIDRs...)
	}
	for _, g := range r.facts.Groups {
		cidrs = append(cidrs, lists.Map(g.Rules, func(rule neutron.GroupRule) string { return rule.RemotePrefix })...)
	}
	return ips.CIDRsOf(lists.Filter(r.facts.Subnets, func(s neutron.Subnet) bool { return slices.Contains(cidrs, s.CIDR) }))
}

// findGlobalIPv6Leak checks whether internet clients can reach the global IPv6 address of an internal Service despite
// the controller's restrictions. It returns the cause, or the zero value if they cannot.
func (r *resolver) findGlobalIPv6Leak() accessLeak {
	ovn := r.caps.Provider == tree.OVN
	byUsersGroups := !r.managedGroupEnforcesRanges() && (ovn || r.hasVIPSecurityGroups())
	switch {
	case !r.needsIPv6Restriction(), ovn && !slices.Contains(r.families, v1.IPv6Protocol):
		return accessLeak{}
	case byUsersGroups && r.facts.Filters == nil && !r.facts.NoSecurityGroups:
		return accessLeak{cause: causeGroupsUnreadable}
	case r.managedGroupEnforcesRanges() && r.keepsPublicIPv6Access():
		return accessLeak{cause: "its security group allows all clients", certain: true}
	case ovn:
		return r.findLeakInNodeSecurityGroups(v1.IPv6Protocol, r.ports, isNarrowerThanIPv6Internet)
	case r.hasVIPSecurityGroups():
		return r.findLeakInVIPSecurityGroups(v1.IPv6Protocol, r.ports, isNarrowerThanIPv6Internet)
	case !r.listenersCanRestrictClients():
		return accessLeak{cause: problem.DescribeOctavia(r.caps) + " cannot restrict clients", certain: true}
	case r.keepsPublicIPv6Access():
		return accessLeak{cause: "its listeners allow all clients", certain: true}
	default:
		return r.findAmphoraAccessLeak()
	}
}

// findLeakInVIPSecurityGroups checks whether the user's security groups on the VIP port admit clients that should
// be blocked. It returns the cause, or the zero value if there is none. isAllowed reports whether a rule's source range
// is acceptable.
func (r *resolver) findLeakInVIPSecurityGroups(family v1.IPFamily, ports []port.Port, isAllowed func(netip.Prefix) bool) (found accessLeak) {
	if r.facts.Filters == nil {
		return accessLeak{cause: causeNoSecurityGroups}
	}
	ids := r.desired.Balancer.VIPSecurityGroupIDs
	if len(ids) == 0 && r.facts.Balancer != nil {
		ids = r.facts.Balancer.VIPSecurityGroupIDs
	}
	filter := r.facts.Filters.OfGroups(ids...)
	for _, p := range lists.Pointers(ports) {
		flow := neutron.FlowTo(string(p.Key.Transport), p.Key.Port, access.AnyAddress[family])
		found = worseLeak(found, r.findLeakInRules(filter, flow, isAllowed))
	}
	return found
}

// wasReachableOverIPv6 reports whether the clients that can reach the global IPv6 address of an internal Service could
// already do so.
func (r *resolver) wasReachableOverIPv6() bool {
	// A host name in the status hides the address, but IPv6Clients is recorded only for a load balancer that has one.
	hadAddressBehindHostname := r.publishedIngress.Hostname != "" && r.lastApplied.IPv6Clients.HasValue()
	hadAddress := r.facts.Balancer != nil || r.publishedAddresses[v1.IPv6Protocol] != "" || hadAddressBehindHostname
	return r.keepsPublicIPv6Access() || hadAddress && (r.allowsNoNewClients() || r.listenersCanRestrictClients() && r.hasIngress)
}

// withoutIPv6IfExposed drops IPv6 from a dual-stack Service that is internal or has source ranges, if a new load balancer
// would open it to the IPv6 internet.
func (intent Intent) withoutIPv6IfExposed(f facts.Facts) Intent {
	// A public Service keeps an IPv6 address that it has published. A host name in the status may stand for one.
	mayHaveHadIPv6 := intent.publishedAddresses[v1.IPv6Protocol] != "" ||
		intent.publishedIngress.Hostname != "" && !intent.lastApplied.RulesOutGlobalIPv6()
	restricted := intent.internal || intent.hasSourceRanges && !mayHaveHadIPv6
	if !restricted || len(intent.families) < 2 || f.Balancer != nil {
		return intent
	}
	r := intent.newResolver(f)
	r.resolveBalancer()
	r.resolveVIPSecurityGroups()
	r.resolveBackends()
	found := r.findGlobalIPv6Leak()
	if r.hasIngress && r.mayHaveGlobalVIP() && r.ranges.BlocksSomeClients(v1.IPv6Protocol) && !r.caps.Has(tree.AllowedCIDRs) {
		// The ports already serve, so they are not refused for unenforced source ranges.
		found = worseLeak(found, r.findSourceRangeLeakForFamily(v1.IPv6Protocol, r.ports))
	}
	if found.certain && !r.wasReachableOverIPv6() && !r.config.AllowUnenforcedRanges {
		intent.families = []v1.IPFamily{v1.IPv4Protocol}
		intent.report.Notices = slices.Clone(intent.report.Notices)
		intent.warnAboutMissingIPFamily(v1.IPv6Protocol, "there is no IPv6 address: a global address would be reachable by clients that the Service does not allow, because %s", found.cause)
	}
	return intent
}

// restrictIPv6Access restricts the global IPv6 address of an internal Service to internal clients, and
// records a missing protection if the internet can still reach it.
func (r *resolver) restrictIPv6Access() {
	switch found := r.findGlobalIPv6Leak(); {
	case found.cause == "":
	case !found.certain:
		r.report.Advise(problem.OpenAtGlobalAddress, "the Service is internal, but its global IPv6 address may be publicly reachable: %s", found.cause)
	default:
		advice := "block this access, or choose a subnet of private addresses with " + setting.SubnetID
		if r.keepsPublicIPv6Access() {
			advice = "list the clients in " + source.Field + ", or ::/0 for all"
		}
		r.addMissingProtection(missingProtection{
			problem: problem.Problem{Key: setting.InternalLB, Message: "cannot be enforced at a global IPv6 address: " + found.cause, Advice: advice},
			warning: problem.Notice{Reason: problem.OpenAtGlobalAddress, Advice: r.keepsPublicIPv6Access(), Message: fmt.Sprintf(
				"the Service is internal, but its global IPv6 address is publicly reachable: %s; list the clients in %s, or ::/0 for all", found.cause, source.Field)},
			widens: forAllPorts(!r.wasReachableOverIPv6()), unenforced: true,
		})
	}
	r.legacyRestriction = findLegacyIPv6Restriction(r)
	r.legacyRestriction.warnAboutRestriction(&r.Intent)
	if r.restrictsIPv6() {
		r.ranges = r.restrictIPv6Ranges(r.ranges)
	}
}
