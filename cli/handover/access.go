package handover

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The checks in this file refuse a move after which an address would admit clients that it blocks now. They compare
// what the cloud enforces, and not the two Services: the old cluster may be lost, and an operator may have restricted
// the load balancer directly in OpenStack.

var allClients = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

const adviceToRestrict = "Restrict it in the same way in this cluster"

// checkBalancerAccess returns a refusal if the load balancer would admit more clients after the move, or "".
func (p *planner) checkBalancerAccess(t *balancerTransfer, m *Move) string {
	for _, s := range t.services {
		service := p.newServiceNeedingBalancer(s.String())
		if service == nil {
			p.noteRestrictionToRepeat(t, s, m)
			continue
		}
		for _, risk := range p.widerAccess(t, s, service, m) {
			if refusal := p.refuseUnlessNamed(objectOf(s), m, risk, adviceToRestrict); refusal != "" {
				return refusal
			}
		}
	}
	return ""
}

// noteRestrictionToRepeat adds a note for each restricted port of a load balancer that moves ahead of its Service.
// Nothing compares the Service with that restriction when the operator creates it.
func (p *planner) noteRestrictionToRepeat(t *balancerTransfer, s owner.Service, m *Move) {
	for _, l := range lists.Pointers(t.Listeners) {
		clients, _ := p.clientsBefore(t, s, l)
		if len(uncovered(inFamiliesOf(t.Balancer, allClients), clients)) > 0 {
			m.note("port %s admits %s now, and will admit all clients unless you create Service %s with source ranges", l.Key(), describeClients(clients), s)
		}
	}
}

// widerAccess describes each port of a Service that would admit more clients after the move. A port that the load
// balancer does not have yet is compared with each current port of the Service, because it may be one of them under a
// new number.
func (p *planner) widerAccess(t *balancerTransfer, s owner.Service, service *v1.Service, m *Move) (risks []string) {
	steps := p.Previews[s.String()].Steps
	next := balancerAfter(t.Balancer, steps)
	belongsToService := affectedListeners(service, steps)
	current := lists.Filter(t.Listeners, belongsToService)
	for _, l := range lists.Pointers(lists.Filter(next.Listeners, belongsToService)) {
		previous := lists.Filter(current, func(old tree.Listener) bool { return old.Protocol != tree.Prometheus })
		if old := t.Listener(l.Key()); old != nil {
			previous = []tree.Listener{*old}
		}
		after, isAfterKnown := p.clientsAfter(next, l, service, steps)
		for _, old := range lists.Pointers(previous) {
			before, isBeforeKnown := p.clientsBefore(t, s, old)
			added := p.withoutImplicitClients(uncovered(after, before), before, service)
			switch {
			case old.RequiresClientCertificate && !l.RequiresClientCertificate:
				risks = append(risks, fmt.Sprintf("Service %s would admit more clients: port %s would not require a client certificate, and port %s does now", s, l.Key(), old.Key()))
			case len(added) > 0:
				risks = append(risks, fmt.Sprintf("Service %s would admit more clients: port %s would admit %s, and port %s admits %s now",
					s, l.Key(), listPrefixes(added), old.Key(), describeClients(before)))
			case !isBeforeKnown || !isAfterKnown:
				m.note("whether port %s admits more clients than before is not checked: the security groups that restrict it cannot be read", l.Key())
			}
		}
	}
	return risks
}

// affectedListeners returns a function that reports whether a listener serves a port of the Service, or is changed by
// the Service's steps. A change of the VIP's security groups affects all listeners.
func affectedListeners(service *v1.Service, steps []step.Step) func(tree.Listener) bool {
	keys := lists.Map(service.Spec.Ports, listenerKey)
	for _, s := range steps {
		switch s := s.(type) {
		case plan.CreateListener:
			keys = append(keys, s.Desired.Key())
		case plan.UpdateListener:
			keys = append(keys, s.Key)
		case plan.DeleteListener:
			keys = append(keys, s.Key)
		case plan.UpdateLoadBalancer:
			if s.VIPSecurityGroupIDs != nil {
				return func(tree.Listener) bool { return true }
			}
		}
	}
	return func(l tree.Listener) bool { return slices.Contains(keys, l.Key()) }
}

// balancerAfter returns the load balancer with the listeners, pools and restrictions that it will have once the steps
// are applied.
func balancerAfter(b *tree.Balancer, steps []step.Step) *tree.Balancer {
	next := *b
	next.Listeners = slices.Clone(b.Listeners)
	for _, s := range steps {
		switch s := s.(type) {
		case plan.CreateListener:
			next.Listeners = append(next.Listeners, s.Desired)
		case plan.DeleteListener:
			next.Listeners = slices.DeleteFunc(next.Listeners, func(l tree.Listener) bool { return l.ID == s.ID })
		case plan.UpdateListener:
			if i := slices.IndexFunc(next.Listeners, func(l tree.Listener) bool { return l.ID == s.ID }); i >= 0 {
				settings := &next.Listeners[i].Settings
				settings.AdminUp = cmp.Or(s.Settings.AdminUp, settings.AdminUp)
				if s.Settings.AllowedCIDRs != nil {
					settings.AllowedCIDRs = s.Settings.AllowedCIDRs
				}
			}
		case plan.UpdateLoadBalancer:
			if s.ID == b.ID && s.VIPSecurityGroupIDs != nil {
				next.VIPSecurityGroupIDs = s.VIPSecurityGroupIDs
			}
		}
	}
	pools := poolsAfter(b, steps)
	for _, l := range lists.Pointers(next.Listeners) {
		if pool, exists := pools[l.Key()]; exists {
			l.Pool = &pool
		}
	}
	return &next
}

// clientsBefore returns the clients that a listener admits now. If the security groups that restrict it cannot be read,
// for example because the old cluster's servers are deleted, it uses the old Service's managed security group or source
// ranges. If these are gone too, it returns all clients, and known is false.
func (p *planner) clientsBefore(t *balancerTransfer, s owner.Service, l *tree.Listener) (clients []netip.Prefix, known bool) {
	oldPorts := lists.Filter(p.Ports, func(port neutron.Port) bool { return !p.New.hasNode(port.DeviceID) })
	if clients, known = admittedClients(t.Balancer, l, oldPorts, p.Groups); known {
		return clients, true
	}
	managed := lists.First(p.Groups, func(g neutron.SecurityGroup) bool {
		cluster, _ := owner.ParseDescription(g.Description)
		return owner.ServiceOfDescription(g.Description) == s.String() && p.identifiesOldCluster(cmp.Or(owner.DescribedCluster(g.Description), cluster))
	})
	switch old := p.oldService(s); {
	case managed != nil && t.Provider == tree.OVN:
		clients, known = sourcesOf(neutron.FilterOf(managed), l.Key().Transport, neutron.AllPorts)
	case old != nil:
		clients, known = requestedClients(old), true
	default:
		clients = allClients
	}
	return inFamiliesOf(t.Balancer, clients), known
}

// clientsAfter returns the clients that a listener will admit once the steps are applied. If the security groups that
// restrict it cannot be read, it adds the source ranges of the Service, and known is false.
func (p *planner) clientsAfter(b *tree.Balancer, l *tree.Listener, service *v1.Service, steps []step.Step) (clients []netip.Prefix, known bool) {
	newPorts := lists.Filter(p.Ports, func(port neutron.Port) bool { return p.New.hasNode(port.DeviceID) })
	if clients, known = admittedClients(b, l, portsAfter(newPorts, steps), groupsAfter(p.Groups, steps)); !known {
		clients = inFamiliesOf(b, slices.Concat(clients, requestedClients(service)))
	}
	return clients, known
}

// admittedClients returns the source addresses that can connect to a listener. The provider ovn preserves the client's
// address and has no allowed CIDRs, so the security groups of the members' ports decide. complete is false if a
// security group is missing from groups or has a rule that cannot be evaluated, or if no member is on one of the ports.
func admittedClients(b *tree.Balancer, l *tree.Listener, ports []neutron.Port, groups []neutron.SecurityGroup) (clients []netip.Prefix, complete bool) {
	filters, transport := neutron.NewFilters(lists.Pointers(groups)), l.Key().Transport
	switch {
	case !ptr.Deref(l.Settings.AdminUp, true):
		return nil, true
	case len(b.VIPSecurityGroupIDs) > 0:
		clients, complete = sourcesOf(filters.OfGroups(b.VIPSecurityGroupIDs...), transport, neutron.PortRange{From: l.Port, To: l.Port})
	case b.Provider == tree.OVN:
		clients, complete = sourcesOfMembers(ptr.Deref(l.Pool, tree.Pool{}).Members, transport, ports, filters)
	case len(l.Settings.AllowedCIDRs) > 0:
		clients, complete = lists.Map(l.Settings.AllowedCIDRs, neutron.ParseRange), true
	default:
		clients, complete = allClients, true
	}
	return inFamiliesOf(b, clients), complete
}

// sourcesOfMembers returns the source addresses that can connect to at least one of the members.
func sourcesOfMembers(members []tree.Member, transport tree.Protocol, ports []neutron.Port, filters *neutron.Filters) (sources []netip.Prefix, complete bool) {
	type destination struct {
		filter *neutron.Filter
		port   int
	}
	destinations := map[destination]bool{}
	for _, member := range members {
		for _, port := range lists.Pointers(ports) {
			if hasMember(port, member) {
				destinations[destination{filters.OfPort(port), member.Port}] = true
			}
		}
	}
	complete = len(destinations) > 0
	for d := range destinations {
		more, ok := sourcesOf(d.filter, transport, neutron.PortRange{From: d.port, To: d.port})
		sources, complete = append(sources, more...), complete && ok
	}
	return sources, complete
}

// hasMember reports whether a server's port has the member's address or, if the member is a pod, an address pair for it.
// Several networks can use the same address, so a member that names its subnet must match that too.
func hasMember(port *neutron.Port, member tree.Member) bool {
	isFixedIP := slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool {
		return ip.Address == member.Address && cmp.Or(ptr.Deref(member.SubnetID, ""), ip.SubnetID) == ip.SubnetID
	})
	return port.OfServer() && (isFixedIP || neutron.PairsCover(port.AddressPairs, neutron.ParseRange(member.Address)))
}

// sourcesOf returns the source addresses that security groups admit to any of the ports. It ignores rules with a remote
// group, which admit only the servers of that group. complete is false if the groups may admit further addresses.
func sourcesOf(filter *neutron.Filter, transport tree.Protocol, ports neutron.PortRange) (sources []netip.Prefix, complete bool) {
	if filter.Open {
		return allClients, true
	}
	complete = !filter.Hidden
	for _, family := range allClients {
		flow := neutron.Flow{Direction: neutron.Ingress, Protocol: strings.ToLower(string(transport)), Ports: ports, Remote: family}
		for _, rule := range filter.Matching(flow) {
			if rule.RemoteAddressGroupID != "" {
				complete = false
			} else {
				sources = append(sources, rule.Remote)
			}
		}
	}
	return sources, complete
}

// withoutImplicitClients removes the nodes and pods of the new cluster from the added clients, unless the Service lists
// them in its source ranges. Each controller manager admits its own cluster, so these ranges differ in every handover.
func (p *planner) withoutImplicitClients(added, before []netip.Prefix, service *v1.Service) []netip.Prefix {
	cluster := slices.Clone(p.New.CIDRs)
	for _, node := range p.New.Nodes {
		cluster = append(cluster, lists.Map(node.Spec.PodCIDRs, neutron.ParseRange)...)
	}
	cluster = lists.Filter(cluster, func(cidr netip.Prefix) bool { return cidr.Bits() > 0 && !spec.IPv6Internet(cidr) })
	for _, subnet := range p.Subnets {
		if slices.ContainsFunc(p.Ports, func(port neutron.Port) bool {
			return slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.SubnetID == subnet.ID }) && p.New.hasNode(port.DeviceID)
		}) {
			cluster = append(cluster, neutron.ParseRange(subnet.CIDR))
		}
	}
	return lists.Filter(added, func(client netip.Prefix) bool {
		return slices.Contains(requestedClients(service), client) || !neutron.Covered(client, slices.Concat(before, cluster))
	})
}

// checkAddressAccess returns a refusal if a floating IP that moves without its load balancer would lead to a Service that
// admits more clients than the old one, or "". The load balancer is gone, so only the old Service can tell.
func (p *planner) checkAddressAccess(s owner.Service, service *v1.Service, m *Move) string {
	ipv4 := func(service *v1.Service) []netip.Prefix {
		return lists.Filter(requestedClients(service), func(client netip.Prefix) bool { return client.Addr().Is4() })
	}
	old := p.oldService(s)
	switch {
	case old == nil:
		if len(uncovered(allClients[:1], ipv4(service))) == 0 {
			m.note("Service %s admits all clients. Whether it did so in the old cluster is unknown", s)
		}
	case spec.Internal(old, config.LoadBalancer{}):
		return p.refuseUnlessNamed(objectOf(s), m, fmt.Sprintf("Service %s would admit more clients: it is internal only in the old cluster", s), adviceToRestrict)
	case len(uncovered(ipv4(service), ipv4(old))) > 0:
		risk := fmt.Sprintf("Service %s would admit more clients: it admits %s here, and %s in the old cluster", s, listPrefixes(uncovered(ipv4(service), ipv4(old))), describeClients(ipv4(old)))
		return p.refuseUnlessNamed(objectOf(s), m, risk, adviceToRestrict)
	}
	return ""
}

// requestedClients returns the source ranges of a Service, or all clients if it has none. An invalid range admits
// nobody.
func requestedClients(service *v1.Service) []netip.Prefix {
	ranges := service.Spec.LoadBalancerSourceRanges
	if annotation := strings.TrimSpace(service.Annotations[v1.AnnotationLoadBalancerSourceRangesKey]); len(ranges) == 0 && annotation != "" {
		ranges = strings.Split(annotation, ",")
	}
	if len(ranges) == 0 {
		for _, port := range service.Spec.Ports { // allowed CIDRs that an operator had set directly in Octavia
			ranges = append(ranges, spec.NotedClients(service, listenerKey(port))...)
		}
	}
	if len(ranges) == 0 {
		return allClients
	}
	return lists.Filter(lists.Map(lists.Map(ranges, strings.TrimSpace), neutron.ParseRange), netip.Prefix.IsValid)
}

// inFamiliesOf returns the prefixes of the IP families in which the load balancer has an address, sorted and unique.
func inFamiliesOf(b *tree.Balancer, prefixes []netip.Prefix) []netip.Prefix {
	prefixes = lists.Filter(prefixes, func(prefix netip.Prefix) bool {
		return slices.ContainsFunc(b.VIPs(), func(vip tree.VIP) bool {
			return neutron.ParseRange(vip.Address).Addr().BitLen() == prefix.Addr().BitLen()
		})
	})
	return slices.Compact(slices.SortedFunc(slices.Values(prefixes), netip.Prefix.Compare))
}

// uncovered returns the prefixes that have an address outside of by.
func uncovered(prefixes, by []netip.Prefix) []netip.Prefix {
	return lists.Filter(prefixes, func(prefix netip.Prefix) bool { return !neutron.Covered(prefix, by) })
}

func describeClients(clients []netip.Prefix) string {
	if len(clients) == 0 {
		return "no client"
	}
	return "only " + listPrefixes(clients)
}

func listPrefixes(prefixes []netip.Prefix) string {
	return strings.Join(lists.Abridged(lists.Map(prefixes, netip.Prefix.String), 5), ", ")
}
