package spec

import (
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// desiredAllowedCIDRs returns the allowed CIDRs for the Service's listeners. It returns nil if Octavia or the provider
// does not support allowed CIDRs; checkSourceRangesEnforced reports that case to the user.
func (r *resolver) desiredAllowedCIDRs() []string {
	switch {
	case r.hasVIPSecurityGroups() && r.caps.Has(tree.AllowedCIDRs), r.needsEmptyAllowedCIDRs(r.ranges):
		return []string{}
	case r.caps.Has(tree.AllowedCIDRs):
		ranges := r.ranges.ForFamilies(r.vipFamilies...)
		if len(ranges) == 0 {
			r.report.Reject(r.ranges.Key, "", "has no range in an IP family of the load balancer, so no client could connect; it is not applied, and existing listeners keep their current allowed CIDRs", "add a range in an IP family of the load balancer")
		}
		return lists.Map(ranges, netip.Prefix.String)
	}
	return nil
}

// needsEmptyAllowedCIDRs reports whether a dual-stack load balancer must express "allow all" as an empty list rather
// than as 0.0.0.0/0 and ::/0. Some Octavia versions reject a list that mixes IP families. If an existing listener has a
// mixed list, this cloud evidently accepts one, and the result is false.
func (r *resolver) needsEmptyAllowedCIDRs(ranges source.Ranges) bool {
	cidrsOfOneFamily := r.caps.Has(tree.AllowedCIDRs) && !r.caps.Has(tree.DualStackCIDRs)
	if len(r.vipFamilies) < 2 || !cidrsOfOneFamily || ranges.BlocksSomeClients(r.vipFamilies...) {
		return false
	}
	return r.facts.Balancer == nil || !slices.ContainsFunc(r.facts.Balancer.Listeners, func(l tree.Listener) bool {
		prefixes, _ := ips.ParsePrefixes(l.Settings.AllowedCIDRs) // Octavia has validated them
		return len(lists.Unique(lists.Map(prefixes, func(p netip.Prefix) int { return p.Addr().BitLen() }))) > 1
	})
}
