package handover

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The checks in this file refuse a move after which an address would admit clients that it blocks now. They compare
// what the cloud enforces, and not the two Services: the old cluster may be lost, and an operator may have restricted
// the load balancer directly in OpenStack.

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
		if len(access.All().At(t.Balancer).Beyond(clients)) > 0 {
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
			added := p.withoutImplicitClients(after.Beyond(before), before, service)
			switch {
			case old.RequiresClientCertificate() && !l.RequiresClientCertificate():
				risks = append(risks, fmt.Sprintf("Service %s would admit more clients: port %s would not require a client certificate, and port %s does now", s, l.Key(), old.Key()))
			case len(added) > 0:
				risks = append(risks, fmt.Sprintf("Service %s would admit more clients: port %s would admit %s, and port %s admits %s now",
					s, l.Key(), added, old.Key(), describeClients(before)))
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
func (p *planner) clientsBefore(t *balancerTransfer, s owner.Service, l *tree.Listener) (clients access.Clients, known bool) {
	oldPorts := lists.Filter(p.Ports, func(port neutron.Port) bool { return !p.New.hasNode(port.DeviceID) })
	admitted := admittedOnceEnabled(*t.Balancer, l, p.Groups, oldPorts)
	if admitted.Complete || admitted.Disabled {
		return admitted.AtLeast(), true
	}
	managed := lists.First(p.Groups, func(g neutron.SecurityGroup) bool {
		cluster, _ := owner.ParseDescription(g.Description)
		return owner.ServiceOfDescription(g.Description) == s.String() && p.identifiesOldCluster(cmp.Or(owner.DescribedCluster(g.Description), cluster))
	})
	switch old := p.oldService(s); {
	case managed != nil && t.Provider == tree.OVN:
		admitted = access.Admitted(t.Balancer, &tree.Listener{Protocol: l.Protocol}, access.ManagedGroups(*managed))
		return admitted.Clients, admitted.Complete
	case old != nil:
		return requestedClients(old).At(t.Balancer), true
	default:
		return access.All().At(t.Balancer), false
	}
}

// clientsAfter returns the clients that a listener will admit once the steps are applied. If the security groups that
// restrict it cannot be read, it adds the source ranges of the Service, and known is false.
func (p *planner) clientsAfter(b *tree.Balancer, l *tree.Listener, service *v1.Service, steps []step.Step) (clients access.Clients, known bool) {
	newPorts := lists.Filter(p.Ports, func(port neutron.Port) bool { return p.New.hasNode(port.DeviceID) })
	admitted := admittedOnceEnabled(*b, l, groupsAfter(p.Groups, steps), portsAfter(newPorts, steps))
	if admitted.Complete || admitted.Disabled {
		return admitted.AtLeast(), true
	}
	return access.Union(slices.Concat(admitted.Clients, requestedClients(service))...).At(b), false
}

// admittedOnceEnabled returns the clients of a listener even if its load balancer is disabled, as it may be during a move.
func admittedOnceEnabled(b tree.Balancer, l *tree.Listener, groups []neutron.SecurityGroup, ports []neutron.Port) access.Admission {
	b.AdminUp = nil
	return access.Admitted(&b, l, access.Groups{Filters: neutron.NewFilters(lists.Pointers(groups)), Ports: ports})
}

// withoutImplicitClients removes the nodes and pods of the new cluster from the added clients, unless the Service lists
// them in its source ranges. Each controller manager admits its own cluster, so these ranges differ in every handover.
func (p *planner) withoutImplicitClients(added, before access.Clients, service *v1.Service) access.Clients {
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
	ipv4 := func(service *v1.Service) access.Clients { return requestedClients(service).In(v1.IPv4Protocol) }
	old := p.oldService(s)
	switch {
	case old == nil:
		if ipv4(service).HasAll(v1.IPv4Protocol) {
			m.note("Service %s admits all clients. Whether it did so in the old cluster is unknown", s)
		}
	case spec.Internal(old, config.LoadBalancer{}):
		return p.refuseUnlessNamed(objectOf(s), m, fmt.Sprintf("Service %s would admit more clients: it is internal only in the old cluster", s), adviceToRestrict)
	case len(ipv4(service).Beyond(ipv4(old))) > 0:
		risk := fmt.Sprintf("Service %s would admit more clients: it admits %s here, and %s in the old cluster", s, ipv4(service).Beyond(ipv4(old)), describeClients(ipv4(old)))
		return p.refuseUnlessNamed(objectOf(s), m, risk, adviceToRestrict)
	}
	return ""
}

// requestedClients returns the source ranges of a Service, or all clients if it has none.
func requestedClients(service *v1.Service) access.Clients {
	ranges := access.SourceRanges(service)
	if len(ranges) == 0 {
		for _, port := range service.Spec.Ports { // allowed CIDRs that an operator had set directly in Octavia
			ranges = append(ranges, spec.NotedClients(service, listenerKey(port))...)
		}
	}
	return access.Listed(ranges)
}

func describeClients(clients access.Clients) string {
	if len(clients) == 0 {
		return "no client"
	}
	return "only " + clients.String()
}
