package spec

import (
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// allowed returns the allowed source ranges of a listener, nil if the listener cannot enforce them: see checkRanges.
func (r *resolver) allowed() []string {
	switch {
	case r.hasVIPGroups() && r.caps.Has(tree.AllowedCIDRs), r.openWithoutCIDRs(r.ranges):
		return []string{}
	case r.caps.Has(tree.AllowedCIDRs):
		ranges := r.ranges.of(r.vipFamilies...)
		if len(ranges) == 0 {
			r.reject(r.ranges.key, "", "has no range in an IP family of the load balancer, so no client could connect; it is not applied, and existing listeners keep their current allowed CIDRs", "add a range in an IP family of the load balancer")
		}
		return lists.Map(ranges, netip.Prefix.String)
	}
	return nil
}

// openWithoutCIDRs reports whether the ranges allow every client, and this Octavia may refuse to be told so in two
// families. A listener that has an IPv4 and an IPv6 range shows that it does not, and is not rewritten.
func (r *resolver) openWithoutCIDRs(ranges rangesIntent) bool {
	cidrsOfOneFamily := r.caps.Has(tree.AllowedCIDRs) && !r.caps.Has(tree.DualStackCIDRs)
	if len(r.vipFamilies) < 2 || !cidrsOfOneFamily || ranges.restricted(r.vipFamilies...) {
		return false
	}
	return r.facts.Balancer == nil || !slices.ContainsFunc(r.facts.Balancer.Listeners, func(l tree.Listener) bool {
		prefixes, _ := parsePrefixes(l.Settings.AllowedCIDRs) // Octavia has validated them
		return len(lists.Unique(lists.Map(prefixes, func(p netip.Prefix) int { return p.Addr().BitLen() }))) > 1
	})
}
