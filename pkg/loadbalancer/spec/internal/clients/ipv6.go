package clients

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
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// A global IPv6 address is reachable from the internet without a floating IP. If an internal Service has such an
// address and no source ranges, the controller therefore restricts it to internal clients. The exception is a Service
// that an older release or another controller left unrestricted: it might have clients anywhere, so it stays
// unrestricted and gets a warning.

// ipv6Access decides who can reach the global IPv6 address of an internal Service.
type ipv6Access struct{ *service }

// needsIPv6Restriction reports whether the Service is internal and has a global IPv6 VIP that should be limited to
// internal clients.
func (v ipv6Access) needsIPv6Restriction() bool {
	if v.HasSourceRanges {
		// The source ranges decide who can connect, unless all ports keep a restriction from Underlay 0.3.0.
		return v.findLegacyRestriction().coversAllPorts()
	}
	return v.Internal && v.Placement.MayBeGlobalIPv6
}

// keepsPublicIPv6Access reports whether an internal Service stays reachable from the IPv6 internet, because it was
// reachable before the controller began to block such access.
func (v ipv6Access) keepsPublicIPv6Access() bool {
	listeners := v.Existing.WithAnyPool
	last := v.Last
	switch {
	case last.IPv6Clients.Is(stored.Open):
		// The load-balancer-settings annotation says that the Service was open to the IPv6 internet, but it might have
		// been copied from another Service's manifest. Trust it only if the status or the existing listeners confirm
		// it.
		return v.HasIngress || len(listeners) > 0 && v.currentlyAllowsIPv6Internet()
	case last.IPv6Clients.HasValue(), last.GlobalIPv6.HasValue(), v.HasSourceRanges:
		return false
	case len(listeners) == 0: // the load balancer no longer exists
		return last.PredatesIPv6State() && ips.GlobalIPv6(neutron.ParseRange(v.Published[v1.IPv6Protocol]))
	case !v.wasPublished():
		return false // the Service became internal while its load balancer was being created
	}
	return v.currentlyAllowsIPv6Internet()
}

// currentlyAllowsIPv6Internet reports whether the existing listeners or, with ovn, the nodes' security groups allow
// clients from the IPv6 internet.
func (v ipv6Access) currentlyAllowsIPv6Internet() bool {
	switch {
	case v.means.ManagedGroup:
		return slices.ContainsFunc(lists.Pointers(v.Ports), func(p *Port) bool { return source.HasIPv6Internet(v.currentClients(p)) })
	case v.Caps.Provider == tree.OVN:
		return v.findLeakInNodeSecurityGroups(v1.IPv6Protocol, v.Ports, isNarrowerThanIPv6Internet).certain
	default:
		return slices.ContainsFunc(v.Existing.WithAnyPool, func(l *tree.Listener) bool {
			return l.Protocol != tree.Prometheus && source.HasIPv6Internet(access.Listed(l.Settings.AllowedCIDRs))
		})
	}
}

func isNarrowerThanIPv6Internet(remote netip.Prefix) bool { return !ips.IPv6Internet(remote) }

// restrictsIPv6 reports whether the controller restricts the Service's global IPv6 address to internal clients.
func (v ipv6Access) restrictsIPv6() bool {
	canRestrict := v.means.Listeners || v.means.ManagedGroup
	return canRestrict && v.needsIPv6Restriction() && !v.keepsPublicIPv6Access()
}

// recordGlobalIPv6Access records who is allowed to connect to the load balancer's global IPv6 address, if it has one.
// applied is the next value of the load-balancer-settings annotation.
func (v ipv6Access) recordGlobalIPv6Access(applied *stored.Settings) {
	global := func(vip tree.VIP) bool { return ips.GlobalIPv6(neutron.ParseRange(vip.Address)) }
	if !slices.ContainsFunc(v.Facts.Balancer.VIPs(), global) {
		return
	}
	if !v.Internal {
		applied.GlobalIPv6.Set(stored.Public)
		return
	}
	v.findLegacyRestriction().recordInSettings(applied, v.IPv6InternetRanges)
	switch {
	case v.keepsPublicIPv6Access():
		applied.IPv6Clients.Set(stored.Open)
	case v.restrictsIPv6():
		applied.GlobalIPv6.Set(stored.Confined)
	default:
		applied.IPv6Clients.Set(stored.AsRequested)
	}
}

// restrictIPv6Ranges returns the source ranges with every internet-wide IPv6 range narrowed to the internal clients.
func (v ipv6Access) restrictIPv6Ranges(ranges source.Ranges, legacy legacyIPv6Restriction) source.Ranges {
	wasRestricted := v.Last.GlobalIPv6.Is(stored.Confined) || len(legacy) > 0
	internal := v.internalClientsWithVIPAndNodes(v1.IPv6Protocol, wasRestricted)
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

// findGlobalIPv6Leak checks whether internet clients can reach the global IPv6 address of an internal Service despite
// the controller's restrictions. It returns the cause, or the zero value if they cannot.
func (v ipv6Access) findGlobalIPv6Leak() accessLeak {
	ovn := v.Caps.Provider == tree.OVN
	byUsersGroups := !v.means.ManagedGroup && (ovn || v.means.VIPGroups)
	switch {
	case !v.needsIPv6Restriction(), ovn && !slices.Contains(v.Families, v1.IPv6Protocol):
		return accessLeak{}
	case byUsersGroups && v.Facts.Filters == nil && !v.Facts.NoSecurityGroups:
		return accessLeak{cause: causeGroupsUnreadable}
	case v.means.ManagedGroup && v.keepsPublicIPv6Access():
		return accessLeak{cause: "its security group allows all clients", certain: true}
	case ovn:
		return v.findLeakInNodeSecurityGroups(v1.IPv6Protocol, v.Ports, isNarrowerThanIPv6Internet)
	case v.means.VIPGroups:
		return v.findLeakInVIPSecurityGroups(v1.IPv6Protocol, v.Ports, isNarrowerThanIPv6Internet)
	case !v.means.Listeners:
		return accessLeak{cause: problem.DescribeOctavia(v.Caps) + " cannot restrict clients", certain: true}
	case v.keepsPublicIPv6Access():
		return accessLeak{cause: "its listeners allow all clients", certain: true}
	default:
		return v.findAmphoraAccessLeak()
	}
}

// wasReachableOverIPv6 reports whether the clients that can reach the global IPv6 address of an internal Service could
// already do so.
func (v ipv6Access) wasReachableOverIPv6() bool {
	// A host name in the status hides the address, but IPv6Clients is recorded only for a load balancer that has one.
	hadAddressBehindHostname := v.PublishesHostname && v.Last.IPv6Clients.HasValue()
	hadAddress := v.Facts.Balancer != nil || v.Published[v1.IPv6Protocol] != "" || hadAddressBehindHostname
	return v.keepsPublicIPv6Access() || hadAddress && (v.allowsNoNewClients() || v.means.Listeners && v.HasIngress)
}

// IPv6Exposure returns why a new load balancer would let in IPv6 clients that the Service does not allow, or "" if it
// would not, or if cloud.conf accepts that.
func IPv6Exposure(in Input) (cause string) {
	// A public Service keeps an IPv6 address that it has published. A host name in the status may stand for one.
	mayHaveHadIPv6 := in.Published[v1.IPv6Protocol] != "" || in.PublishesHostname && !in.Last.RulesOutGlobalIPv6()
	if restricted := in.Internal || in.HasSourceRanges && !mayHaveHadIPv6; !restricted || in.Config.AllowUnenforcedRanges {
		return ""
	}
	v := ipv6Access{newService(&in)}
	found := v.findGlobalIPv6Leak()
	if in.HasIngress && in.Placement.MayBeGlobalIPv6 && in.Ranges.BlocksSomeClients(v1.IPv6Protocol) && !in.Caps.Has(tree.AllowedCIDRs) {
		// The ports already serve, so they are not refused for unenforced source ranges.
		found = worseLeak(found, rangeCheck{v.service, in.Ranges}.findSourceRangeLeakForFamily(v1.IPv6Protocol, in.Ports))
	}
	if !found.certain || v.wasReachableOverIPv6() {
		return ""
	}
	return found.cause
}

// checkGlobalVIP finds a missing protection if the internet can reach the address despite the restriction.
func (v ipv6Access) checkGlobalVIP() (result findings) {
	switch found := v.findGlobalIPv6Leak(); {
	case found.cause == "":
	case !found.certain:
		result.Advise(problem.OpenAtGlobalAddress, "the Service is internal, but its global IPv6 address may be publicly reachable: %s", found.cause)
	default:
		advice := "block this access, or choose a subnet of private addresses with " + setting.SubnetID
		if v.keepsPublicIPv6Access() {
			advice = "list the clients in " + source.Field + ", or ::/0 for all"
		}
		intended := v.keepsPublicIPv6Access()
		result.addMissing(missingProtection{
			problem: problem.Problem{Key: setting.InternalLB, Message: "cannot be enforced at a global IPv6 address: " + found.cause, Advice: advice},
			warning: problem.Notice{Reason: problem.OpenAtGlobalAddress, Advice: intended, Exposed: !intended, Message: fmt.Sprintf(
				"the Service is internal, but its global IPv6 address is publicly reachable: %s; list the clients in %s, or ::/0 for all", found.cause, source.Field)},
			widens: forAllPorts(!v.wasReachableOverIPv6()), unenforced: true,
		})
	}
	return result
}
