package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// rangesIntent has the allowed source ranges, sorted; none: everywhere.
type rangesIntent setting[[]netip.Prefix]

const sourceRangesField = "spec.loadBalancerSourceRanges"

// ranges reads the field, or the annotation while the field is empty.
func (s scope) ranges(service *v1.Service) rangesIntent {
	own := s.cidrs(sourceRanges)
	if len(service.Spec.LoadBalancerSourceRanges) == 0 {
		return rangesIntent(own)
	}
	prefixes, err := parsePrefixes(service.Spec.LoadBalancerSourceRanges)
	if err != nil {
		s.reject(sourceRangesField, "", err.Error(), "use address/length, such as 192.0.2.0/24")
	}
	return rangesIntent{value: prefixes, key: sourceRangesField}
}

var anyAddressPrefix = map[v1.IPFamily]netip.Prefix{
	v1.IPv4Protocol: netip.MustParsePrefix("0.0.0.0/0"),
	v1.IPv6Protocol: netip.MustParsePrefix("::/0"),
}

// restricted reports whether some addresses of these families are not allowed. A range of all addresses of one family
// allows nothing in another.
func (i rangesIntent) restricted(families ...v1.IPFamily) bool {
	return slices.ContainsFunc(families, func(family v1.IPFamily) bool { return !slices.Contains(i.of(family), anyAddressPrefix[family]) })
}

// of returns the prefixes of these families, or all addresses if no range is requested. It returns none if the user
// names only prefixes of other families: that allows no client, and must never be mistaken for allowing all.
func (i rangesIntent) of(families ...v1.IPFamily) []netip.Prefix {
	all := i.value
	if len(all) == 0 {
		all = []netip.Prefix{anyAddressPrefix[v1.IPv4Protocol], anyAddressPrefix[v1.IPv6Protocol]}
	}
	return lists.Filter(all, func(p netip.Prefix) bool { return slices.Contains(families, familyOf(p.Addr())) })
}

// Confined returns the intent of an internal Service whose load balancer has a floating IP: it allows only clients in
// the project's inner subnets and the cluster's pods or, if it has source ranges, those of them that are private. ok is
// false, and the intent unchanged, where the load balancer cannot enforce that. f must have the subnets and both
// lists of networks.
func (intent Intent) Confined(f Facts) (confined Intent, ok bool) {
	r := intent.resolver(f)
	if (!r.caps.Has(tree.AllowedCIDRs) || r.hasVIPGroups()) && !r.groupEnforces() {
		return intent, false
	}
	inner, outer := intent.innerAndOuter(f)
	allowed := intent.ranges.of(v1.IPv6Protocol) // a floating IP does not lead there
	for _, asked := range intent.ranges.of(v1.IPv4Protocol) {
		if isPrivate(asked) && !slices.ContainsFunc(outer, asked.Overlaps) {
			allowed = append(allowed, asked)
			continue
		}
		for _, p := range inner {
			if p.Overlaps(asked) && p.Bits() >= asked.Bits() {
				allowed = append(allowed, p.Masked())
			} else if p.Overlaps(asked) {
				allowed = append(allowed, asked)
			}
		}
	}
	if !slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
		allowed = append(allowed, netip.MustParsePrefix("127.0.0.1/32")) // no range at all would allow every client
	}
	intent.ranges.value = sortPrefixes(allowed)
	return intent, true
}

// innerAndOuter returns the ranges of clients within the project, and those of external networks. The subnets of other
// projects, which an administrator sees too, count only where the load balancer or its members are.
func (intent Intent) innerAndOuter(f Facts) (inner, outer []netip.Prefix) {
	inner = slices.Clone(intent.clusterCIDRs)
	networks := sets.New(f.UsableNetworks...)
	if f.Balancer != nil {
		networks.Insert(f.Balancer.VIP.NetworkID)
	}
	for _, s := range f.Subnets {
		external := slices.ContainsFunc(f.ExternalNetworks, func(n tree.Network) bool { return n.External && n.ID == s.NetworkID })
		if prefix, err := netip.ParsePrefix(s.CIDR); err == nil && external {
			outer = append(outer, prefix)
		} else if err == nil && !s.IPv6 && (networks.Has(s.NetworkID) || s.ID == intent.vip.memberSubnet) {
			inner = append(inner, prefix)
		}
	}
	return inner, outer
}

// isPrivate reports whether the whole IPv4 prefix is one of private addresses (RFC 1918).
func isPrivate(p netip.Prefix) bool {
	return slices.ContainsFunc([]string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"}, func(block string) bool {
		private := netip.MustParsePrefix(block)
		return private.Overlaps(p) && p.Bits() >= private.Bits()
	})
}
