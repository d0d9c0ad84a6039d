package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// accessLeak describes how clients that the Service does not allow can still reach it. The zero value means no leak.
type accessLeak struct {
	// cause explains the leak to the user, for example by naming a security group rule.
	cause string
	// certain is false if the leak is only possible, for example because a security group is not visible to the
	// project. An uncertain leak never causes a port to be refused.
	certain bool
	// public is true if clients outside private networks can get through.
	public bool
	// host is set if the cause is a rule for one private host, such as a bastion.
	host netip.Prefix
}

// worseLeak returns the more severe of two leaks: public outranks private, and certain outranks possible. In a tie, it
// returns the first non-zero leak.
func worseLeak(a, b accessLeak) accessLeak {
	if b.public && !a.public || b.certain && !a.certain {
		return b
	}
	return cmp.Or(a, b)
}

const (
	causeNoSecurityGroups = "the cloud has no security groups"
	causeGroupsUnreadable = "the security groups cannot be read"
)

// managedGroupEnforcesRanges reports whether the source ranges are enforced by the Service's managed security group on
// the nodes. This works with ovn, which preserves client addresses. Other security groups on the nodes might still
// allow more clients; see findLeakInNodeSecurityGroups.
func (r *resolver) managedGroupEnforcesRanges() bool {
	return r.caps.Provider == tree.OVN && r.config.ManageSecurityGroups
}

// ownListeners returns the existing listeners that belong to the Service, without those of other Services that share
// the load balancer.
func (r *resolver) ownListeners() []*tree.Listener {
	if r.facts.Balancer == nil {
		return nil
	}
	o := r.owner()
	return lists.Filter(lists.Pointers(r.facts.Balancer.Listeners), func(l *tree.Listener) bool {
		return o.Owns(l.Tags, l.Name, l.Pool)
	})
}

// recordRangeEnforcement saves where clients are filtered: on the listeners or in the nodes' security groups. A later
// reconcile uses this to tell whether a recreated load balancer would let in more clients.
func (r *resolver) recordRangeEnforcement(applied *stored.Settings) {
	switch {
	case !r.caps.Has(tree.AllowedCIDRs) && r.internal:
		applied.LimitedBy.Set(stored.ByNodesInternal)
	case !r.caps.Has(tree.AllowedCIDRs):
		applied.LimitedBy.Set(stored.ByNodes)
	case r.hasSourceRanges || r.needsIPv6Restriction():
		applied.LimitedBy.Set(stored.ByListeners)
	}
}

// allowsNoNewClients reports whether every client that can reach the desired load balancer could already reach the
// Service's current or previous load balancer. It is false, for example, if allowed CIDRs protected the previous load
// balancer, and the Service is about to get one without them.
func (r *resolver) allowsNoNewClients() bool {
	previous := r.lastApplied.LimitedBy
	onOwnBalancer := r.facts.Balancer != nil && r.hasIngress && !r.facts.Shared
	switch {
	case r.becomesExternal():
		return false
	case onOwnBalancer, len(r.ownListeners()) > 0:
		return true
	case r.lastApplied.MayPredateLimitedBy():
		return r.hasIngress && r.managedGroupEnforcesRanges()
	default:
		return r.hasIngress && !previous.Is(stored.ByListeners)
	}
}

// becomesExternal reports whether the Service was internal at the last reconcile, and no longer is.
func (r *resolver) becomesExternal() bool {
	return !r.internal && (r.lastApplied.LimitedBy.Is(stored.ByNodesInternal) || r.hadProtection(string(config.Internal)))
}

// losesListenerRestriction reports whether allowed CIDRs protected the Service's previous load balancer, and it is about
// to get one without them.
func (r *resolver) losesListenerRestriction() bool {
	return r.lastApplied.LimitedBy.Is(stored.ByListeners) && !r.caps.Has(tree.AllowedCIDRs) && len(r.ownListeners()) == 0
}

// checkSourceRangesEnforced checks that the cloud enforces the source ranges. If that is uncertain, it only warns.
func (r *resolver) checkSourceRangesEnforced() {
	key := r.ranges.Key
	if key == "" || !r.ranges.BlocksSomeClients(r.vipFamilies...) {
		return
	}
	reason, advice := problem.SourceRangesNotEnforced, "open the NodePorts only in the managed security groups, or use another provider with lb-provider"
	if !r.caps.Has(tree.AllowedCIDRs) && !r.managedGroupEnforcesRanges() {
		reason, advice = problem.SettingNotSupported, "remove it, or choose another provider with lb-provider"
	}
	if r.caps.Provider == tree.OVN && !r.managedGroupEnforcesRanges() {
		advice = "set manage-security-groups=true in cloud.conf, or choose another provider with lb-provider"
	}
	found := r.findSourceRangeLeak(r.ports)
	if found.cause == causeNoSecurityGroups {
		advice = "remove it, and restrict the clients in the application"
	}
	if found.host.IsValid() {
		advice = fmt.Sprintf("if that host may connect, add %s to %s; otherwise %s", found.host, key, advice)
	}
	switch {
	case found.cause == "":
		r.warnIfFamilyHasNoRanges()
	case !found.certain:
		r.report.Advise(reason, "%s may not be enforced: %s", key, found.cause)
	default:
		missing := r.unenforcedRestriction(reason, found.cause, advice, func(p *port.Port) bool {
			return r.findSourceRangeLeak([]port.Port{*p}).certain
		})
		if found.public && !r.caps.Has(tree.AllowedCIDRs) {
			missing.widens = forAllPorts(!r.allowsNoNewClients())
		}
		r.addMissingProtection(missing)
	}
}

// findSourceRangeLeak returns the most severe leak through which clients outside the source ranges can reach the
// ports.
func (r *resolver) findSourceRangeLeak(ports []port.Port) (found accessLeak) {
	if r.caps.Has(tree.AllowedCIDRs) {
		return r.findAmphoraAccessLeak()
	}
	for _, family := range r.vipFamilies {
		if r.ranges.BlocksSomeClients(family) {
			found = worseLeak(found, r.adjustLeakSeverity(r.findSourceRangeLeakForFamily(family, ports), family))
		}
	}
	return found
}

// findSourceRangeLeakForFamily returns how clients of one IP family can bypass the source ranges, on a load balancer
// that does not support allowed CIDRs.
func (r *resolver) findSourceRangeLeakForFamily(family v1.IPFamily, ports []port.Port) accessLeak {
	switch {
	case r.caps.Provider != tree.OVN:
		return accessLeak{cause: "it needs Octavia 2.12, but this is " + problem.DescribeOctavia(r.caps), certain: true, public: true}
	case !r.managedGroupEnforcesRanges():
		return accessLeak{cause: "the provider ovn cannot restrict clients, and manage-security-groups is disabled", certain: true, public: true}
	}
	clusterAddrs, clients := r.clusterAddresses(), r.ranges.ForFamilies(family)
	// Search the nodes' security groups for three kinds of rules:
	//   - public: the rule allows internet addresses outside the source ranges.
	//   - private: the rule allows any addresses outside the source ranges and the cluster.
	//   - guessed: the cluster CIDR is unknown, and the rule allows a range that might be that CIDR but is unusually
	//     large for one.
	public := r.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool {
		return neutron.Unrouted(remote) || clusterAddrs.Covers(remote, clients)
	})
	public.public = public.certain
	private := r.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool { return clusterAddrs.MayCover(remote, clients) })
	guessed := r.findLeakInNodeSecurityGroups(family, ports, func(remote netip.Prefix) bool { return clusterAddrs.Covers(remote, clients) })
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
func (r *resolver) adjustLeakSeverity(found accessLeak, family v1.IPFamily) accessLeak {
	if !r.isPubliclyReachable(family) {
		allPrivate := !slices.ContainsFunc(ips.PrefixesOfFamily(neutron.PrivateRanges, family), func(p netip.Prefix) bool { return !neutron.Covered(p, r.ranges.ForFamilies(family)) })
		return accessLeak{cause: found.cause, host: found.host, certain: found.certain && !allPrivate && !r.allowsAllOnlyInOtherFamily(family)}
	}
	if r.allowsAllOnlyInOtherFamily(family) {
		return accessLeak{cause: found.cause}
	}
	return found
}

// allowsAllOnlyInOtherFamily reports whether an external, dual-stack Service has no source range of the given IP family,
// but allows all clients of the other family. An example is IPv6 if the only range is 0.0.0.0/0.
func (r *resolver) allowsAllOnlyInOtherFamily(family v1.IPFamily) bool {
	otherIsOpen := len(r.vipFamilies) > 1 && !r.ranges.BlocksSomeClients(ips.OtherFamily(family))
	return !r.internal && len(r.ranges.ForFamilies(family)) == 0 && otherIsOpen
}

// isPubliclyReachable reports whether the load balancer has a public address of the IP family.
func (r *resolver) isPubliclyReachable(family v1.IPFamily) bool {
	if family == v1.IPv6Protocol {
		return r.mayHaveGlobalVIP()
	}
	routed := func(vip tree.VIP) bool {
		subnet := r.facts.Subnet(vip.SubnetID)
		return subnet != nil && !subnet.IPv6 && !neutron.Unrouted(neutron.ParseRange(subnet.CIDR))
	}
	return !r.internal || r.internalBehindFloatingIP || slices.ContainsFunc(r.desired.Balancer.VIPs(), routed)
}

// findAmphoraAccessLeak returns a leak if the provider is amphora and Neutron has no security groups. Allowed CIDRs
// then have no effect, because amphora implements them as security group rules.
func (r *resolver) findAmphoraAccessLeak() accessLeak {
	if r.facts.NoSecurityGroups && tree.IsAmphora(r.caps.Provider) {
		return accessLeak{cause: causeNoSecurityGroups, certain: true}
	}
	return accessLeak{}
}

// warnIfFamilyHasNoRanges warns if a dual-stack Service has no source range of one IP family, so that no client can
// connect to its address of that family.
func (r *resolver) warnIfFamilyHasNoRanges() {
	for _, family := range r.families {
		published := len(r.vipFamilies) > 1 && slices.Contains(r.vipFamilies, family)
		if published && len(r.ranges.ForFamilies(family)) == 0 {
			r.report.Warn(problem.AddressAdmitsNobody, "%s has no %s range, so no client can connect to the %s address; add one, or %s for all", r.ranges.Key, family, family, access.AnyAddress[family])
		}
	}
}

// findLeakInNodeSecurityGroups returns the most severe leak through which the nodes' security groups let unwanted
// clients reach the NodePorts. isAllowed reports whether a rule's remote prefix is acceptable. Rules with a remote
// group are ignored, because they allow only that group's servers.
func (r *resolver) findLeakInNodeSecurityGroups(family v1.IPFamily, ports []port.Port, isAllowed func(netip.Prefix) bool) (found accessLeak) {
	if r.facts.NoSecurityGroups {
		return accessLeak{cause: causeNoSecurityGroups, certain: true}
	}
	checked := sets.New[*neutron.Filter]()
	for _, m := range r.backends {
		switch {
		case m.family != family || m.role != subset.Serving || m.port == nil:
		case !m.port.PortSecurity:
			return accessLeak{cause: fmt.Sprintf("port %s of node %s has no port security", m.port.ID, m.name), certain: true}
		case r.facts.Filters != nil:
			filter := r.facts.Filters.OfPort(m.port)
			if checked.Has(filter) {
				continue
			}
			checked.Insert(filter)
			for _, p := range lists.Pointers(ports) {
				for _, number := range r.memberPortNumbers(p) {
					flow := neutron.FlowTo(string(p.Key.Transport), number, access.AnyAddress[family])
					found = worseLeak(found, r.findLeakInRules(filter, flow, isAllowed))
				}
			}
		}
	}
	return found
}

// findLeakInRules returns a leak if the rules of one Neutron port let the flow in, or might do so. It ignores the rules
// whose remote prefix satisfies isAllowed, and the rules that the controller manages.
func (r *resolver) findLeakInRules(filter *neutron.Filter, flow neutron.Flow, isAllowed func(netip.Prefix) bool) accessLeak {
	decision, rule := filter.Unwanted(flow, func(rule *neutron.Rule) bool { return isAllowed(rule.Remote) || r.isManagedRule(rule) })
	if decision == neutron.Refused {
		return accessLeak{}
	}
	if rule == nil {
		return accessLeak{cause: "a security group that is not visible to the project may allow " + flow.String()}
	}
	where := fmt.Sprintf("rule %s of security group %s", rule.ID, text.Short(cmp.Or(r.facts.Filters.Group(rule.GroupID).Name, rule.GroupID)))
	if decision == neutron.Unseen && rule.RemoteAddressGroupID == "" {
		return accessLeak{cause: fmt.Sprintf("%s has protocol %s, which on some clouds allows %s to reach %s", where, rule.Protocol, rule.Remote, flow)}
	}
	if decision == neutron.Unseen {
		return accessLeak{cause: fmt.Sprintf("%s allows address group %s to reach %s", where, rule.RemoteAddressGroupID, flow)}
	}
	found := accessLeak{cause: fmt.Sprintf("%s allows %s to reach %s", where, rule.Remote, flow), certain: true}
	if rule.Remote.IsSingleIP() && neutron.Unrouted(rule.Remote) {
		found.host = rule.Remote
	}
	return found
}

// isManagedRule reports whether the controller manages the rule for a Service of this cluster. Such a rule does not
// count as a leak, because the reconcile of that Service deletes it if it is not needed.
func (r *resolver) isManagedRule(rule *neutron.Rule) bool {
	group := r.facts.Filters.Group(rule.GroupID)
	managed := slices.ContainsFunc(group.Rules, func(listed neutron.GroupRule) bool {
		return listed.ID == rule.ID && tree.IsManagedRule(r.cluster, group, &listed)
	})
	if !managed || !r.config.ManageSecurityGroups {
		return false
	}
	if slices.ContainsFunc(r.facts.Groups, func(own neutron.SecurityGroup) bool { return own.ID == group.ID }) {
		return true
	}
	return strings.HasPrefix(group.Name, owner.SecurityGroupPrefix) && slices.ContainsFunc(r.facts.Services, func(s *v1.Service) bool {
		return s.Spec.Type == v1.ServiceTypeLoadBalancer && group.Name == owner.SecurityGroupName(ServiceOf(s))
	})
}
