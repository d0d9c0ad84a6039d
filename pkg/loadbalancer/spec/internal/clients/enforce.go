package clients

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Enforcement holds the cloud resources that restrict the clients.
type Enforcement struct {
	// Listeners are the desired listeners with their allowed CIDRs.
	Listeners []tree.Listener
	// SecurityGroup is the managed security group, or nil.
	SecurityGroup *tree.DesiredSecurityGroup
	// ClientLimit is the value of tree.Desired.ClientLimit.
	ClientLimit string
}

// enforcer computes an Enforcement.
type enforcer struct {
	gate
	members members.Assignment
	// restrictsIPv6 is true if the global IPv6 address is restricted to internal clients.
	restrictsIPv6 bool
	report        problem.Report
}

// Enforce applies a policy to the listeners and the nodes of an assignment. in must have only the ports that the policy
// does not omit, and needs no backends.
func Enforce(in Input, policy Policy, assigned members.Assignment) (Enforcement, problem.Report) {
	in.Backends = assigned.Backends
	s := newService(&in)
	e := &enforcer{gate: gate{service: s, policy: policy}, members: assigned, restrictsIPv6: ipv6Access{s}.restrictsIPv6()}
	result := Enforcement{Listeners: e.restrictListeners(), SecurityGroup: e.securityGroup(), ClientLimit: e.describeClientLimit()}
	return result, e.report
}

// restrictListeners returns copies of the listeners with their allowed CIDRs. A listener keeps those that it has if it
// is neither for a port nor for the requested metrics, or if the Service exceeds a size limit.
func (e *enforcer) restrictListeners() []tree.Listener {
	ports := make(map[tree.Key]*Port, len(e.Ports))
	for _, p := range lists.Pointers(e.Ports) {
		ports[p.Key] = p
	}
	listeners, ofService := slices.Clone(e.members.Listeners), sync.OnceValue(e.desiredAllowedCIDRs)
	for _, l := range lists.Pointers(listeners) {
		switch {
		case l.Pool == nil && e.HasMetrics:
			l.Settings.AllowedCIDRs = e.metricsCIDRs()
		case l.Pool != nil && !e.Oversized:
			l.Settings.AllowedCIDRs = e.portCIDRs(ports[l.Key()], ofService())
		}
	}
	return listeners
}

// desiredAllowedCIDRs returns the allowed CIDRs for the Service's listeners. It returns nil if Octavia or the provider
// does not support allowed CIDRs; Decide reports that case to the user.
func (e *enforcer) desiredAllowedCIDRs() []string {
	switch {
	case e.means.VIPGroups && e.Caps.Has(tree.AllowedCIDRs), e.needsEmptyAllowedCIDRs(e.policy.ranges):
		return []string{}
	case e.Caps.Has(tree.AllowedCIDRs):
		ranges := e.policy.ranges.ForFamilies(e.Placement.Families...)
		if len(ranges) == 0 {
			e.report.Reject(e.policy.ranges.Key, "", "has no range in an IP family of the load balancer, so no client could connect; it is not applied, and existing listeners keep their current allowed CIDRs", "add a range in an IP family of the load balancer")
		}
		return lists.Map(ranges, netip.Prefix.String)
	}
	return nil
}

// needsEmptyAllowedCIDRs reports whether a dual-stack load balancer must express "allow all" as an empty list rather
// than as 0.0.0.0/0 and ::/0. Some Octavia versions reject a list that mixes IP families. If an existing listener has a
// mixed list, this cloud evidently accepts one, and the result is false.
func (e *enforcer) needsEmptyAllowedCIDRs(ranges source.Ranges) bool {
	cidrsOfOneFamily := e.Caps.Has(tree.AllowedCIDRs) && !e.Caps.Has(tree.DualStackCIDRs)
	if len(e.Placement.Families) < 2 || !cidrsOfOneFamily || ranges.BlocksSomeClients(e.Placement.Families...) {
		return false
	}
	return e.Facts.Balancer == nil || !slices.ContainsFunc(e.Facts.Balancer.Listeners, func(l tree.Listener) bool {
		prefixes, _ := ips.ParsePrefixes(l.Settings.AllowedCIDRs) // Octavia has validated them
		return len(lists.Unique(lists.Map(prefixes, func(p netip.Prefix) int { return p.Addr().BitLen() }))) > 1
	})
}

// portCIDRs returns the allowed CIDRs of a port's listener. They differ from ofService, the result of desiredAllowedCIDRs,
// in these cases:
//   - An operator set them directly in Octavia. They are kept, or the port is rejected if the provider cannot enforce
//     them.
//   - Underlay 0.3.0 closed the port to the IPv6 internet. It stays closed; see legacyIPv6Restriction.
//   - The Service is internal, and has a public IPv4 address; see ipv4Restriction.
func (e *enforcer) portCIDRs(p *Port, ofService []string) []string {
	manual, families := setting.SplitCommas(p.ManualCIDRs), e.Placement.Families
	restrictIPv6 := func(ranges source.Ranges) []string {
		return ipv6Access{e.service}.restrictIPv6Ranges(ranges, e.policy.legacy).CIDRs(families...)
	}
	switch {
	case e.means.VIPGroups:
		return ofService
	case !p.HasManualCIDRs && e.means.Listeners && e.policy.legacy.covers(p.Key):
		return restrictIPv6(e.listenerRanges(p))
	case !p.HasManualCIDRs && e.means.Listeners && e.policy.ipv4.appliesTo(p):
		return e.listenerRanges(p).CIDRs(families...)
	case !p.HasManualCIDRs, e.BehindFloatingIP:
		if ofService != nil && e.keepsEmptyCIDRs(p) {
			return []string{}
		}
		return ofService
	case !e.Caps.Has(tree.AllowedCIDRs):
		e.report.Reject("port "+p.Key.String(), p.ManualCIDRs, "are allowed CIDRs that were set manually, and that "+problem.DescribeOctavia(e.Caps)+" cannot enforce",
			"choose another provider with lb-provider, or list the clients in "+source.Field)
		return ofService
	case e.restrictsIPv6 && source.HasIPv6Internet(access.Listed(manual)):
		return restrictIPv6(source.FromAllowedCIDRs(manual))
	default:
		return manual
	}
}

// keepsEmptyCIDRs reports whether the port's listener has an empty list of allowed CIDRs, and the Service allows all
// clients. An empty list already allows them, so an update to 0.0.0.0/0 or ::/0 would have no effect.
func (e *enforcer) keepsEmptyCIDRs(p *Port) bool {
	actual := e.Existing.ByKey[p.Key]
	isEmpty := actual != nil && actual.Settings.AllowedCIDRs != nil && len(actual.Settings.AllowedCIDRs) == 0
	return isEmpty && !e.policy.ranges.BlocksSomeClients(e.Placement.Families...)
}

// metricsCIDRs returns the allowed CIDRs of the Prometheus listener.
func (e *enforcer) metricsCIDRs() []string {
	key, cidrs := setting.Prefix+setting.PromRanges, e.MetricsRanges.CIDRs(e.Placement.Families...)
	switch {
	case len(cidrs) == 0:
		e.report.Reject(key, "", "has no range in an IP family of the load balancer", "add a range in an IP family of the load balancer")
	case e.means.VIPGroups && e.MetricsRanges.BlocksSomeClients(e.Placement.Families...):
		e.report.Reject(key, "", "cannot be used together with security groups on the VIP port",
			"restrict the sources in those groups and use 0.0.0.0/0 (and ::/0) here, or remove them with an empty "+setting.VIPGroups)
	case e.means.VIPGroups, e.needsEmptyAllowedCIDRs(e.MetricsRanges):
		return []string{}
	}
	return cidrs
}

// describeClientLimit returns the value of tree.Desired.ClientLimit.
func (e *enforcer) describeClientLimit() string {
	var places []string
	limited := lists.Filter(lists.Pointers(e.Ports), func(p *Port) bool {
		return e.policy.ipv4.appliesTo(p) && !p.HasManualCIDRs
	})
	switch {
	case len(limited) == 0 || !e.means.Listeners && !e.means.ManagedGroup:
	case e.Placement.PublicIPv4NetworkID != "":
		places = append(places, "its public IPv4 address")
	case e.AnyNodePublic || ipv4Access{e.service}.checksPublicNodePorts():
		places = append(places, "the public addresses of its nodes")
	}
	if len(places) > 0 && len(limited) < len(e.Ports) {
		ports := lists.Map(limited, func(p *Port) string { return p.Key.String() })
		places[0] += " (ports " + strings.Join(lists.Abridged(ports, 5), ", ") + ")"
	}
	if !e.HasSourceRanges && e.restrictsIPv6 {
		places = append(places, "its global IPv6 address")
	}
	if len(places) == 0 || e.Facts.NoSecurityGroups {
		return ""
	}
	all := source.Ranges{}.CIDRs(e.Placement.Families...)
	return fmt.Sprintf("the Service is internal, so Underlay allows only private ranges, the project's subnets and the cluster's pods at %s; "+
		"to choose the clients, set %s, with %s for all", strings.Join(places, " and at "), source.Field, strings.Join(all, " and "))
}
