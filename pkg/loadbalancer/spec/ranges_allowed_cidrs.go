package spec

import (
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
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

// preserveAllowedCIDRs overrides the allowed CIDRs of the desired listener l in these cases:
//   - An operator set them directly in Octavia. They are kept, or the port is rejected if the provider cannot enforce
//     them.
//   - Underlay 0.3.0 closed the port to the IPv6 internet. It stays closed; see legacyIPv6Restriction.
//   - The Service is internal, and has a public IPv4 address; see ipv4Restriction.
func (builder *listenerBuilder) preserveAllowedCIDRs(p *port.Port, l *tree.Listener) {
	text, isManual := builder.manualSettings.ValueForPort(p.Key, stored.SourceRanges)
	if builder.hasVIPSecurityGroups() {
		return
	}
	manual := setting.SplitCommas(text)
	restrictIPv6 := func(ranges source.Ranges) {
		l.Settings.AllowedCIDRs = lists.Map(builder.restrictIPv6Ranges(ranges).ForFamilies(builder.vipFamilies...), netip.Prefix.String)
	}
	switch {
	case !isManual && builder.listenersCanRestrictClients() && builder.legacyRestriction.covers(p.Key):
		restrictIPv6(builder.listenerRanges(p))
	case !isManual && builder.listenersCanRestrictClients() && builder.ipv4Restriction.appliesTo(p):
		l.Settings.AllowedCIDRs = lists.Map(builder.listenerRanges(p).ForFamilies(builder.vipFamilies...), netip.Prefix.String)
	case !isManual, builder.internalBehindFloatingIP:
		builder.preserveEmptyAllowedCIDRs(p, l)
	case !builder.caps.Has(tree.AllowedCIDRs):
		builder.report.Reject("port "+p.Key.String(), text, "are allowed CIDRs that were set manually, and that "+problem.DescribeOctavia(builder.caps)+" cannot enforce",
			"choose another provider with lb-provider, or list the clients in "+source.Field)
	case builder.restrictsIPv6() && source.HasIPv6Internet(access.Listed(manual)):
		restrictIPv6(source.FromAllowedCIDRs(manual))
	default:
		l.Settings.AllowedCIDRs = manual
	}
}

// preserveEmptyAllowedCIDRs keeps an existing listener's empty list of allowed CIDRs if the Service allows all clients.
// An empty list already allows all clients, so an update to 0.0.0.0/0 or ::/0 would have no effect.
func (builder *listenerBuilder) preserveEmptyAllowedCIDRs(p *port.Port, l *tree.Listener) {
	actual := builder.existing.ByKey[p.Key]
	if actual == nil || actual.Settings.AllowedCIDRs == nil || l.Settings.AllowedCIDRs == nil {
		return
	}
	if len(actual.Settings.AllowedCIDRs) == 0 && !builder.ranges.BlocksSomeClients(builder.vipFamilies...) {
		l.Settings.AllowedCIDRs = []string{}
	}
}
