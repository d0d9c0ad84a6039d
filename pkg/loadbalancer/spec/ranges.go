package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

func readSourceRanges(s annotation.Scope, service *v1.Service) source.Ranges {
	annotated := s.CIDRs(setting.SourceRanges)
	if len(service.Spec.LoadBalancerSourceRanges) == 0 {
		return source.Ranges(annotated)
	}
	prefixes, err := ips.ParsePrefixes(service.Spec.LoadBalancerSourceRanges)
	if err != nil {
		s.Reject(source.Field, "", err.Error(), "use address/length, such as 192.0.2.0/24")
	}
	return source.Ranges{Value: prefixes, Key: source.Field}
}

// currentClients returns the clients that the port's listener or, with ovn, the controller's own security group rules
// admit now. It returns none if the Service has no such listener or rule.
func (r *resolver) currentClients(p *port.Port) access.Clients {
	b, l := &tree.Balancer{Provider: r.caps.Provider}, r.ownListener(p)
	if r.managedGroupEnforcesRanges() { // the group can outlast the listener
		members := lists.Map(r.memberPortNumbers(p), func(number int) tree.Member { return tree.Member{Target: tree.Target{Port: number}} })
		return access.Admitted(b, &tree.Listener{Protocol: p.Key.Transport, Pool: &tree.Pool{Members: members}}, r.managedRules()).Clients
	}
	if l == nil {
		return nil
	}
	return access.Admitted(b, l, access.Groups{}).AtMost()
}

// managedRules returns the Service's security groups without the rules that users have added.
func (r *resolver) managedRules() access.Groups {
	if r.managedGroups == nil {
		r.managedGroups = new(access.ManagedGroups(lists.Map(r.facts.Groups, func(g neutron.SecurityGroup) neutron.SecurityGroup {
			g.Rules = lists.Filter(g.Rules, func(rule neutron.GroupRule) bool { return tree.IsManagedRule(r.cluster, &g, &rule) })
			return g
		})...))
	}
	return *r.managedGroups
}

// Confined returns a copy of the intent that allows only internal clients. It is for an internal Service whose load
// balancer has a floating IP. Public IPv4 source ranges, including the default 0.0.0.0/0, are narrowed to the project's
// internal subnets and the cluster's pods. ok is false if the cloud cannot enforce this.
//
// f must contain Subnets, ExternalNetworks and UsableNetworks.
func (intent Intent) Confined(f facts.Facts) (confined Intent, ok bool) {
	r := intent.newResolver(f)
	r.resolveBalancer()
	byListeners := r.caps.Has(tree.AllowedCIDRs) && !r.hasVIPSecurityGroups()
	if !byListeners && !r.managedGroupEnforcesRanges() {
		return intent, false
	}
	internal := r.internalClientRanges(v1.IPv4Protocol)
	external := f.ExternalSubnetCIDRs()
	private := func(p netip.Prefix) bool { return neutron.Private(p) && !slices.ContainsFunc(external, p.Overlaps) }
	var allowed []netip.Prefix
	for _, requested := range intent.ranges.ForFamilies(v1.IPv4Protocol) {
		if private(requested) {
			allowed = append(allowed, requested)
		} else {
			allowed = append(allowed, access.Union(internal...).Intersect(access.Union(requested))...)
		}
	}
	if len(allowed) == 0 {
		allowed = append(allowed, netip.MustParsePrefix("127.0.0.1/32")) // matches no client, whereas an empty list would allow all
	}
	allowed = append(allowed, intent.ranges.ForFamilies(v1.IPv6Protocol)...) // a floating IP does not expose the IPv6 VIP
	intent.ranges.Value = ips.SortPrefixes(allowed)
	intent.internalBehindFloatingIP = true
	if byListeners {
		return intent, r.findAmphoraAccessLeak().cause == ""
	}
	r.resolveBackends()
	clusterAddrs := r.clusterAddresses()
	found := r.findLeakInNodeSecurityGroups(v1.IPv4Protocol, r.ports, func(remote netip.Prefix) bool { return private(remote) || clusterAddrs.MayCover(remote, internal) })
	return intent, !found.certain
}
