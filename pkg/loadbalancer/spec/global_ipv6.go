package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// A global IPv6 address needs no floating IP to be reached. So an internal Service without source ranges admits only
// clients inside there. A Service that was open before this was enforced may have clients anywhere: it stays open, with a
// notice.

// GlobalIPv6 reports whether the prefix has IPv6 addresses that may be routed on the internet.
func GlobalIPv6(p netip.Prefix) bool {
	return p.Addr().Is6() && !neutron.Private(p) && !p.Addr().IsLinkLocalUnicast()
}

// IPv6Internet reports whether a range, such as ::/0 or 2000::/3, is too wide to be any organization's.
func IPv6Internet(p netip.Prefix) bool { return GlobalIPv6(p) && p.Bits() < 16 }

// hasGlobalVIP reports whether the load balancer has or may get a global IPv6 address.
func (r *resolver) hasGlobalVIP() bool {
	if !slices.Contains(r.vipFamilies, v1.IPv6Protocol) {
		return false
	}
	var known []netip.Prefix
	for _, vip := range r.desired.Balancer.VIPs() {
		known = append(known, tree.ParseRange(vip.Address))
		if subnet := r.facts.subnet(vip.SubnetID); subnet != nil {
			known = append(known, tree.ParseRange(subnet.CIDR))
		} else if port := r.facts.port(vip.PortID); port != nil && vip.Address == "" {
			known = append(known, lists.Map(port.Addresses(), tree.ParseRange)...)
		}
	}
	known = ofFamily(known, v1.IPv6Protocol)
	return len(known) == 0 || slices.ContainsFunc(known, GlobalIPv6)
}

// internalAtGlobalVIP reports whether the Service is internal at a global address, and names no clients. The ranges
// of a Service with a legacyConfinement do not count.
func (r *resolver) internalAtGlobalVIP() bool {
	if r.hasRanges {
		return findLegacyConfinement(r).coversService()
	}
	return r.internal && r.hasGlobalVIP()
}

// listenersLimit reports whether allowed CIDRs can limit the clients of each of the load balancer's families.
func (r *resolver) listenersLimit() bool {
	inAllFamilies := len(r.vipFamilies) == 1 || r.caps.Has(tree.DualStackCIDRs)
	return r.caps.Has(tree.AllowedCIDRs) && !r.hasVIPGroups() && inAllFamilies
}

// staysOpen reports whether the Service has admitted the IPv6 internet since before Underlay confined any. Until that is
// recorded, the cloud shows it. It needs the backends.
func (r *resolver) staysOpen() bool {
	listeners := r.ownListeners()
	last := &r.lastApplied
	neverShown := !r.served && (!last.Exists() || last.CopiedTo(r.namespacedName()))
	switch {
	case last.IPv6Clients.Is(stored.Open):
		return r.served || len(listeners) > 0 && r.isOpenInCloud() // a copy of the Service has the entry too
	case last.IPv6Clients.HasValue(), last.GlobalIPv6.HasValue(), r.hasRanges:
		return false
	case len(listeners) == 0: // the load balancer is lost
		return last.PredatesIPv6State() && GlobalIPv6(tree.ParseRange(r.knownAddresses[v1.IPv6Protocol]))
	case neverShown && !r.Adopted(r.facts.Balancer, r.facts.Shared):
		return false // it became internal while its load balancer was created
	}
	return r.isOpenInCloud()
}

// isOpenInCloud reports whether the Service's listeners admit the IPv6 internet now.
func (r *resolver) isOpenInCloud() bool {
	switch {
	case r.groupLimits():
		return slices.ContainsFunc(r.facts.Groups, r.groupAdmitsIPv6Internet)
	case r.caps.Provider == tree.OVN:
		return r.nodesLeak(v1.IPv6Protocol, notInternet).certain
	default:
		return slices.ContainsFunc(r.ownListeners(), admitsIPv6Internet)
	}
}

func notInternet(remote netip.Prefix) bool { return !IPv6Internet(remote) }

func (r *resolver) groupAdmitsIPv6Internet(g tree.SecurityGroup) bool {
	return slices.ContainsFunc(g.Rules, func(rule tree.Rule) bool {
		return IPv6Internet(tree.ParseRange(rule.RemotePrefix)) && g.Manages(r.cluster, &rule)
	})
}

// admitsIPv6Internet reports whether the listener is for a port of the Service, and open at an IPv6 address.
func admitsIPv6Internet(l *tree.Listener) bool {
	return parseRanges(l.Settings.AllowedCIDRs).allowsIPv6Internet() && l.Protocol != tree.Prometheus
}

// confinesIPv6 reports whether the controller limits the clients of the global address.
func (r *resolver) confinesIPv6() bool {
	can := r.listenersLimit() || r.groupLimits()
	return can && r.internalAtGlobalVIP() && !r.staysOpen()
}

// recordGlobalIPv6 records the state of the load balancer's global IPv6 address, if it has one.
func (r *resolver) recordGlobalIPv6(applied *stored.Settings) {
	global := func(vip tree.VIP) bool { return GlobalIPv6(tree.ParseRange(vip.Address)) }
	if !slices.ContainsFunc(r.facts.Balancer.VIPs(), global) {
		return
	}
	if !r.internal {
		applied.GlobalIPv6.Set(stored.Public)
		return
	}
	r.findBackends()
	findLegacyConfinement(r).record(applied, r.internetRanges)
	switch {
	case r.staysOpen():
		applied.IPv6Clients.Set(stored.Open)
	case r.confinesIPv6():
		applied.GlobalIPv6.Set(stored.Confined)
	default:
		applied.IPv6Clients.Set(stored.AsAsked)
	}
}

// confinedRanges returns the source ranges with the clients inside in place of the IPv6 internet.
func (r *resolver) confinedRanges(ranges rangesIntent) rangesIntent {
	inner := r.innerRanges(v1.IPv6Protocol)
	own := func(s tree.Subnet) bool { return s.ID == r.vipSubnet(v1.IPv6Protocol) || r.hasNodeAddress(s) }
	inner = append(inner, cidrsOf(lists.Filter(r.facts.Subnets, own))...) // also on an external network
	wasConfined := r.lastApplied.GlobalIPv6.Is(stored.Confined) || len(r.confined) > 0
	if r.facts.UsableNetworks == nil && wasConfined {
		inner = append(inner, r.admittedToday()...) // a list that cannot be read shuts nobody out
	}
	inner = lists.Filter(inner, func(p netip.Prefix) bool { return GlobalIPv6(p) && !IPv6Internet(p) })
	inner = append(inner, ofFamily(neutron.PrivateRanges, v1.IPv6Protocol)...)

	allowed := ranges.of(v1.IPv4Protocol)
	for _, asked := range ranges.of(v1.IPv6Protocol) {
		if IPv6Internet(asked) {
			allowed = append(allowed, intersect(asked, inner)...)
		} else {
			allowed = append(allowed, asked)
		}
	}
	if len(ofFamily(allowed, v1.IPv6Protocol)) == 0 {
		allowed = append(allowed, netip.MustParsePrefix("::1/128")) // no range at all would allow every client
	}
	ranges.value = sortPrefixes(allowed)
	return ranges
}

// admittedToday are the visible subnets that the Service's listeners or its group name as clients.
func (r *resolver) admittedToday() []netip.Prefix {
	var named []string
	for _, l := range r.ownListeners() {
		named = append(named, l.Settings.AllowedCIDRs...)
	}
	for _, g := range r.facts.Groups {
		named = append(named, lists.Map(g.Rules, func(rule tree.Rule) string { return rule.RemotePrefix })...)
	}
	return cidrsOf(lists.Filter(r.facts.Subnets, func(s tree.Subnet) bool { return slices.Contains(named, s.CIDR) }))
}

// globalLeak returns how the internet reaches the global address of an internal Service, after confinement.
func (r *resolver) globalLeak() leak {
	ovn := r.caps.Provider == tree.OVN
	byUsersGroups := !r.groupLimits() && (ovn || r.hasVIPGroups())
	switch {
	case !r.internalAtGlobalVIP(), ovn && !slices.Contains(r.families, v1.IPv6Protocol):
		return leak{}
	case byUsersGroups && r.facts.Filters == nil && !r.facts.NoSecurityGroups:
		return leak{cause: "the security groups cannot be read"}
	case r.groupLimits() && r.staysOpen():
		return leak{cause: "its security group allows all clients", certain: true}
	case ovn:
		return r.nodesLeak(v1.IPv6Protocol, notInternet)
	case r.hasVIPGroups():
		return r.vipGroupsLeak(notInternet)
	case !r.listenersLimit():
		return leak{cause: r.describeOctavia() + " cannot restrict clients", certain: true}
	case r.staysOpen():
		return leak{cause: "its listeners allow all clients", certain: true}
	default:
		return r.amphoraLeak()
	}
}

// vipGroupsLeak looks at the groups that the user has chosen for the VIP.
func (r *resolver) vipGroupsLeak(wanted func(netip.Prefix) bool) (found leak) {
	if r.facts.Filters == nil {
		return leak{cause: noGroups}
	}
	ids := r.desired.Balancer.VIPSecurityGroupIDs
	if len(ids) == 0 && r.facts.Balancer != nil {
		ids = r.facts.Balancer.VIPSecurityGroupIDs
	}
	filter := r.facts.Filters.OfGroups(ids...)
	for _, p := range lists.Pointers(r.ports) {
		flow := neutron.FlowTo(string(p.key.Transport), p.key.Port, anyAddressPrefix[v1.IPv6Protocol])
		found = worse(found, r.filterLeak(filter, flow, wanted))
	}
	return found
}

// mayStayOpenInIPv6 reports whether an internal Service is served at a global address that the public reaches.
func (r *resolver) mayStayOpenInIPv6() bool {
	hadAddress := r.facts.Balancer != nil || r.knownAddresses[v1.IPv6Protocol] != ""
	return r.staysOpen() || r.servedAlike() && hadAddress || r.config.AllowUnenforcedRanges
}

// withoutOpenIPv6 returns the intent without IPv6, if the Service has both families and its new load balancer would
// newly be open at a global address.
func (intent Intent) withoutOpenIPv6(f Facts) Intent {
	if !intent.internal || len(intent.families) < 2 || f.Balancer != nil {
		return intent
	}
	r := intent.resolver(f)
	r.balancer()
	r.vipSecurityGroups()
	r.findBackends()
	if found := r.globalLeak(); found.certain && !r.mayStayOpenInIPv6() {
		intent.families = []v1.IPFamily{v1.IPv4Protocol}
		intent.notices = slices.Clone(intent.notices)
		intent.noticeSingleStack(v1.IPv6Protocol, "there is no IPv6 address: the Service is internal, and a global address would be publicly reachable, because %s", found.cause)
	}
	return intent
}

// confineIPv6 keeps the internet from the global address of an internal Service. Where that fails, the Service has a
// notice. It is refused if it would newly be open.
func (r *resolver) confineIPv6() {
	switch found := r.globalLeak(); {
	case found.cause == "":
	case !found.certain:
		r.advise(OpenAtGlobalAddress, "the Service is internal, but its global IPv6 address may be publicly reachable: %s", found.cause)
	case r.mayStayOpenInIPv6():
		r.noticeOrAdvise(!r.staysOpen(), OpenAtGlobalAddress,
			"the Service is internal, but its global IPv6 address is publicly reachable: %s; list the clients in %s, or ::/0 for all", found.cause, sourceRangesField)
	default:
		r.reject(internalLB, "", "cannot be enforced at a global IPv6 address: "+found.cause,
			"block this access, or choose a subnet of private addresses with "+subnetID+adviceAllow)
	}
	r.confined = findLegacyConfinement(r)
	r.confined.advise(&r.Intent)
	if r.confinesIPv6() {
		r.ranges = r.confinedRanges(r.ranges)
	}
}
