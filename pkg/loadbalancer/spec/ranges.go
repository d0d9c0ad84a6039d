package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// rangesIntent holds the sorted source ranges of a Service. An empty list allows all clients.
type rangesIntent setting[[]netip.Prefix]

const sourceRangesField = "spec.loadBalancerSourceRanges"

func (s annotationScope) readSourceRanges(service *v1.Service) rangesIntent {
	annotated := s.cidrs(sourceRanges)
	if len(service.Spec.LoadBalancerSourceRanges) == 0 {
		return rangesIntent(annotated)
	}
	prefixes, err := parsePrefixes(service.Spec.LoadBalancerSourceRanges)
	if err != nil {
		s.reject(sourceRangesField, "", err.Error(), "use address/length, such as 192.0.2.0/24")
	}
	return rangesIntent{value: prefixes, key: sourceRangesField}
}

// rangesFromAllowedCIDRs converts the allowed CIDRs of a listener to source ranges.
func rangesFromAllowedCIDRs(cidrs []string) rangesIntent {
	return rangesIntent{value: lists.Map(cidrs, neutron.ParseRange)}
}

func (i rangesIntent) allowsIPv6Internet() bool {
	return slices.ContainsFunc(i.prefixesForFamilies(v1.IPv6Protocol), IPv6Internet)
}

var anyAddressPrefix = map[v1.IPFamily]netip.Prefix{
	v1.IPv4Protocol: netip.MustParsePrefix("0.0.0.0/0"),
	v1.IPv6Protocol: netip.MustParsePrefix("::/0"),
}

// blocksSomeClients reports whether the ranges block some clients of the given IP families. Note that 0.0.0.0/0 alone
// blocks all IPv6 clients, and ::/0 alone blocks all IPv4 clients.
func (i rangesIntent) blocksSomeClients(families ...v1.IPFamily) bool {
	return slices.ContainsFunc(families, func(family v1.IPFamily) bool {
		return !slices.Contains(i.prefixesForFamilies(family), anyAddressPrefix[family])
	})
}

// prefixesForFamilies returns the source ranges of the given IP families, or their /0 prefixes if the Service has no
// ranges. The result is empty if all ranges belong to another family. That allows no client, and must never be treated
// as allowing all.
func (i rangesIntent) prefixesForFamilies(families ...v1.IPFamily) []netip.Prefix {
	all := i.value
	if len(all) == 0 {
		all = []netip.Prefix{anyAddressPrefix[v1.IPv4Protocol], anyAddressPrefix[v1.IPv6Protocol]}
	}
	return lists.Filter(all, func(p netip.Prefix) bool { return slices.Contains(families, familyOf(p.Addr())) })
}

// Confined returns a copy of the intent that allows only internal clients. It is for an internal Service whose load
// balancer has a floating IP. Public IPv4 source ranges, including the default 0.0.0.0/0, are narrowed to the project's
// internal subnets and the cluster's pods. ok is false if the cloud cannot enforce this.
//
// f must contain Subnets, ExternalNetworks and UsableNetworks.
func (intent Intent) Confined(f Facts) (confined Intent, ok bool) {
	r := intent.newResolver(f)
	r.resolveBalancer()
	byListeners := r.caps.Has(tree.AllowedCIDRs) && !r.hasVIPSecurityGroups()
	if !byListeners && !r.managedGroupEnforcesRanges() {
		return intent, false
	}
	internal := r.internalClientRanges(v1.IPv4Protocol)
	external := f.externalSubnetCIDRs()
	private := func(p netip.Prefix) bool { return neutron.Private(p) && !slices.ContainsFunc(external, p.Overlaps) }
	var allowed []netip.Prefix
	for _, requested := range intent.ranges.prefixesForFamilies(v1.IPv4Protocol) {
		if private(requested) {
			allowed = append(allowed, requested)
		} else {
			allowed = append(allowed, intersect(requested, internal)...)
		}
	}
	if len(allowed) == 0 {
		allowed = append(allowed, netip.MustParsePrefix("127.0.0.1/32")) // matches no client, whereas an empty list would allow all
	}
	allowed = append(allowed, intent.ranges.prefixesForFamilies(v1.IPv6Protocol)...) // a floating IP does not expose the IPv6 VIP
	intent.ranges.value = sortPrefixes(allowed)
	intent.internalBehindFloatingIP = true
	if byListeners {
		return intent, r.findAmphoraAccessLeak().cause == ""
	}
	r.resolveBackends()
	clusterAddrs := r.clusterAddresses()
	found := r.findLeakInNodeSecurityGroups(v1.IPv4Protocol, r.ports, func(remote netip.Prefix) bool { return private(remote) || clusterAddrs.MayCover(remote, internal) })
	return intent, !found.certain
}
