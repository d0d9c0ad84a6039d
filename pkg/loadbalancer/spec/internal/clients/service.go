package clients

import (
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// service answers questions about the Input, such as who can connect now. It only reads the Input.
type service struct {
	*Input
	means Means
	// managedGroups and servingPorts cache the results of managedRules and findServingPorts.
	managedGroups *access.Groups
	servingPorts  map[string]bool
}

func newService(in *Input) *service {
	return &service{Input: in, means: FindMeans(in.Facts, in.Caps, in.Placement.Families, in.VIPGroups, in.Config.ManageSecurityGroups)}
}

// ownListener returns the Service's existing listener for the port, or nil.
func (s *service) ownListener(p *Port) *tree.Listener {
	if s.Existing.ByKey[p.Key] == nil {
		return nil
	}
	return s.actualListener(p.Key)
}

// actualListener returns the existing listener with the given transport protocol and port, or nil.
func (s *service) actualListener(key tree.Key) *tree.Listener {
	if s.Facts.Balancer == nil {
		return nil
	}
	return s.Facts.Balancer.Listener(key)
}

// currentClients returns the clients that the port's listener or, with ovn, the controller's own security group rules
// admit now. It returns none if the Service has no such listener or rule.
func (s *service) currentClients(p *Port) access.Clients {
	b, l := &tree.Balancer{Provider: s.Caps.Provider}, s.ownListener(p)
	if s.means.ManagedGroup { // the group can outlast the listener
		members := lists.Map(p.MemberPorts, func(number int) tree.Member { return tree.Member{Target: tree.Target{Port: number}} })
		return access.Admitted(b, &tree.Listener{Protocol: p.Key.Transport, Pool: &tree.Pool{Members: members}}, s.managedRules()).Clients
	}
	if l == nil {
		return nil
	}
	return access.Admitted(b, l, access.Groups{}).AtMost()
}

// managedRules returns the Service's security groups without the rules that users have added.
func (s *service) managedRules() access.Groups {
	if s.managedGroups == nil {
		s.managedGroups = new(access.ManagedGroups(lists.Map(s.Facts.Groups, func(g neutron.SecurityGroup) neutron.SecurityGroup {
			g.Rules = lists.Filter(g.Rules, func(rule neutron.GroupRule) bool { return tree.IsManagedRule(s.Cluster, &g, &rule) })
			return g
		})...))
	}
	return *s.managedGroups
}

// currentlyAllowedSubnets returns the subnet CIDRs that the Service's listeners or security groups already allow.
func (s *service) currentlyAllowedSubnets() []netip.Prefix {
	var cidrs []string
	for _, l := range s.Existing.WithAnyPool {
		cidrs = append(cidrs, l.Settings.AllowedCIDRs...)
	}
	for _, g := range s.Facts.Groups {
		cidrs = append(cidrs, lists.Map(g.Rules, func(rule neutron.GroupRule) string { return rule.RemotePrefix })...)
	}
	return ips.CIDRsOf(lists.Filter(s.Facts.Subnets, func(s neutron.Subnet) bool { return slices.Contains(cidrs, s.CIDR) }))
}

// hadProtection reports whether the Service had the named protection at the last reconcile.
func (s *service) hadProtection(name string) bool {
	return slices.Contains(s.Last.Protections.Value().Items(), name)
}

// allowsNoNewClients reports whether every client that can reach the desired load balancer could already reach the
// Service's current or previous load balancer. It is false, for example, if allowed CIDRs protected the previous load
// balancer, and the Service is about to get one without them.
func (s *service) allowsNoNewClients() bool {
	previous := s.Last.LimitedBy
	onOwnBalancer := s.Facts.Balancer != nil && s.HasIngress && !s.Facts.Shared
	switch {
	case s.becomesExternal():
		return false
	case onOwnBalancer, len(s.Existing.WithAnyPool) > 0:
		return true
	case s.Last.MayPredateLimitedBy():
		return s.HasIngress && s.means.ManagedGroup
	default:
		return s.HasIngress && !previous.Is(stored.ByListeners)
	}
}

// becomesExternal reports whether the Service was internal at the last reconcile, and no longer is.
func (s *service) becomesExternal() bool {
	return !s.Internal && (s.Last.LimitedBy.Is(stored.ByNodesInternal) || s.hadProtection(string(config.Internal)))
}

// losesListenerRestriction reports whether allowed CIDRs protected the Service's previous load balancer, and it is about
// to get one without them.
func (s *service) losesListenerRestriction() bool {
	return s.Last.LimitedBy.Is(stored.ByListeners) && !s.Caps.Has(tree.AllowedCIDRs) && len(s.Existing.WithAnyPool) == 0
}

// serves reports whether clients could already reach the port through a load balancer of this cloud, even if its
// listener or the whole load balancer has since been deleted.
func (s *service) serves(p *Port) bool {
	if s.servingPorts == nil {
		s.servingPorts = s.findServingPorts()
	}
	return s.servingPorts[p.Key.String()]
}

// findServingPorts returns the ports for which serves is true, written as in "TCP/80".
func (s *service) findServingPorts() map[string]bool {
	var ports []string
	if s.isReachable() {
		for _, p := range lists.Pointers(s.Ports) {
			if p.Exists {
				ports = append(ports, p.Key.String())
			}
		}
	}
	switch recorded := s.Last.AdmittedPorts; {
	case !s.HasIngress:
	case recorded.HasValue():
		ports = append(ports, recorded.Value().Items()...)
	case s.hasLostBalancer(): // and no port was refused at the last reconcile
		ports = lists.Map(s.Ports, func(p Port) string { return p.Key.String() })
	}
	serving := map[string]bool{}
	for _, port := range ports {
		serving[port] = true
	}
	return serving
}

// hasLostBalancer reports whether the Service has no load balancer, or is a guest that has yet to join a recreated one.
func (s *service) hasLostBalancer() bool {
	b := s.Facts.Balancer
	if b == nil {
		return true
	}
	joined := s.Existing.Tagged || len(s.Existing.WithAnyPool) > 0
	return s.Facts.Shared && s.Last.SharedWith.Is(b.Label()) && !joined
}

// isReachable reports whether clients can reach the Service's listeners. That is false while a new Service waits for its
// floating IP.
func (s *service) isReachable() bool {
	atVIP := s.Internal || s.Placement.PublicIPv4NetworkID != "" || s.Placement.MayBeGlobalIPv6
	return atVIP || s.HasFloatingIP || s.wasPublished()
}

// wasPublished reports whether the Service has had an address, even if its status has been cleared since.
func (s *service) wasPublished() bool {
	recorded := s.Last.Exists() && !s.Last.IsCopyFromOtherService(s.Service.String())
	return s.HasIngress || recorded || s.Existing.Adopted
}
