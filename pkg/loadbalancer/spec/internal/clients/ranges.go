package clients

import (
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// rangeCheck looks for ways in which clients outside some source ranges can reach the Service.
type rangeCheck struct {
	*service
	ranges source.Ranges
}

// checkEnforced checks that the cloud enforces the source ranges. If that is uncertain, it only warns.
// effective are the ranges that will be applied, which decide whether a port lacks its protection.
func (c rangeCheck) checkEnforced(effective source.Ranges) (result findings) {
	key := c.ranges.Key
	if key == "" || !c.ranges.BlocksSomeClients(c.Placement.Families...) {
		return result
	}
	reason, advice := problem.SourceRangesNotEnforced, "open the NodePorts only in the managed security groups, or use another provider with lb-provider"
	if !c.Caps.Has(tree.AllowedCIDRs) && !c.means.ManagedGroup {
		reason, advice = problem.SettingNotSupported, "remove it, or choose another provider with lb-provider"
	}
	if c.Caps.Provider == tree.OVN && !c.means.ManagedGroup {
		advice = "set manage-security-groups=true in cloud.conf, or choose another provider with lb-provider"
	}
	found := c.findSourceRangeLeak(c.Ports)
	if found.noSecurityGroups {
		advice = "remove it, and restrict the clients in the application"
	}
	if found.host.IsValid() {
		advice = fmt.Sprintf("if that host may connect, add %s to %s; otherwise %s", found.host, key, advice)
	}
	switch {
	case found.cause == "":
		return c.warnIfFamilyHasNoRanges()
	case !found.certain:
		result.Advise(reason, "%s may not be enforced: %s", key, found.cause)
	default:
		missing := c.unenforcedRestriction(reason, found.cause, advice, func(p *Port) bool {
			return rangeCheck{c.service, effective}.findSourceRangeLeak([]Port{*p}).certain
		})
		if found.public && !c.Caps.Has(tree.AllowedCIDRs) {
			missing.widens = forAllPorts(!c.allowsNoNewClients())
		}
		result.addMissing(missing)
	}
	return result
}

// findSourceRangeLeak returns the most severe leak through which clients outside the source ranges can reach the
// ports.
func (c rangeCheck) findSourceRangeLeak(ports []Port) (found accessLeak) {
	if c.Caps.Has(tree.AllowedCIDRs) {
		return c.findAmphoraAccessLeak()
	}
	for _, family := range c.Placement.Families {
		if c.ranges.BlocksSomeClients(family) {
			found = worseLeak(found, c.adjustLeakSeverity(c.findSourceRangeLeakForFamily(family, ports), family))
		}
	}
	return found
}

// findSourceRangeLeakForFamily returns how clients of one IP family can bypass the source ranges, on a load balancer
// that does not support allowed CIDRs.
func (c rangeCheck) findSourceRangeLeakForFamily(family v1.IPFamily, ports []Port) accessLeak {
	switch {
	case c.Caps.Provider != tree.OVN:
		return accessLeak{cause: "it needs Octavia 2.12, but this is " + problem.DescribeOctavia(c.Caps), certain: true, public: true}
	case !c.means.ManagedGroup:
		return accessLeak{cause: "the provider ovn cannot restrict clients, and manage-security-groups is disabled", certain: true, public: true}
	}
	clusterAddrs, clients := c.clusterAddresses(), c.ranges.ForFamilies(family)
	// Search the nodes' security groups for three kinds of rules:
	//   - public: the rule allows internet addresses outside the source ranges.
	//   - private: the rule allows any addresses outside the source ranges and the cluster.
	//   - guessed: the cluster CIDR is unknown, and the rule allows a range that might be that CIDR but is unusually
	//     large for one.
	public := c.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool {
		return neutron.Unrouted(remote) || clusterAddrs.Covers(remote, clients)
	})
	public.public = public.certain
	private := c.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool { return clusterAddrs.MayCover(remote, clients) })
	guessed := c.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool { return clusterAddrs.Covers(remote, clients) })
	if guessed.certain {
		guessed = accessLeak{cause: guessed.cause + ", which may include clients other than pods; set --cluster-cidr so that Underlay can check this"}
	}
	return worseLeak(worseLeak(public, private), guessed)
}

// adjustLeakSeverity returns the leak with a lower severity if it matters little:
//   - The leak is not public if the load balancer has no public address of the IP family.
//   - It is not certain either if, in addition, the source ranges cover all private networks.
//   - It is neither public nor certain if allowsAllOnlyInOtherFamily is true.
//
// In the last two cases, the source ranges suggest that the user accepts these clients anyway.
func (c rangeCheck) adjustLeakSeverity(found accessLeak, family v1.IPFamily) accessLeak {
	if !c.isPubliclyReachable(family) {
		allPrivate := !slices.ContainsFunc(ips.PrefixesOfFamily(neutron.PrivateRanges, family), func(p netip.Prefix) bool { return !neutron.Covered(p, c.ranges.ForFamilies(family)) })
		return accessLeak{cause: found.cause, noSecurityGroups: found.noSecurityGroups, host: found.host, certain: found.certain && !allPrivate && !c.allowsAllOnlyInOtherFamily(family)}
	}
	if c.allowsAllOnlyInOtherFamily(family) {
		return accessLeak{cause: found.cause, noSecurityGroups: found.noSecurityGroups}
	}
	return found
}

// allowsAllOnlyInOtherFamily reports whether an external, dual-stack Service has no source range of the given IP family,
// but allows all clients of the other family. An example is IPv6 if the only range is 0.0.0.0/0.
func (c rangeCheck) allowsAllOnlyInOtherFamily(family v1.IPFamily) bool {
	otherIsOpen := len(c.Placement.Families) > 1 && !c.ranges.BlocksSomeClients(ips.OtherFamily(family))
	return !c.Internal && len(c.ranges.ForFamilies(family)) == 0 && otherIsOpen
}

// isPubliclyReachable reports whether the load balancer has a public address of the IP family.
func (c rangeCheck) isPubliclyReachable(family v1.IPFamily) bool {
	if family == v1.IPv6Protocol {
		return c.Placement.MayBeGlobalIPv6
	}
	routed := func(vip tree.VIP) bool {
		subnet := c.Facts.Subnet(vip.SubnetID)
		return subnet != nil && !subnet.IPv6 && !neutron.Unrouted(neutron.ParseRange(subnet.CIDR))
	}
	return !c.Internal || c.BehindFloatingIP || slices.ContainsFunc(c.Placement.VIPs(), routed)
}

// warnIfFamilyHasNoRanges warns if a dual-stack Service has no source range of one IP family, so that no client can
// connect to its address of that family.
func (c rangeCheck) warnIfFamilyHasNoRanges() (result findings) {
	for _, family := range c.Families {
		published := len(c.Placement.Families) > 1 && slices.Contains(c.Placement.Families, family)
		if published && len(c.ranges.ForFamilies(family)) == 0 {
			result.Warn(problem.AddressAdmitsNobody, "%s has no %s range, so no client can connect to the %s address; add one, or %s for all", c.ranges.Key, family, family, access.AnyAddress[family])
		}
	}
	return result
}
