package spec

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// backend is a node address that becomes a pool member.
type backend struct {
	*node
	address string
	family  v1.IPFamily
	// subnet is the member's subnet ID, or "" if it is unknown.
	subnet string
	// port is the node's Neutron port that has the address, or nil if it is not visible.
	port *neutron.Port
	// role is the backend's part in the pools. Until chooseMemberNodes has run, all backends are members.
	role subset.Role
	// onTrial is true if the search for nodes that pass the health checks has added the member.
	onTrial bool
}

// resolveBackends sets r.backends to the address, Neutron port and subnet of each node in each of the Service's IP
// families. It also sets r.preservedMemberSubnets, and warns if there is no backend.
func (r *resolver) resolveBackends() {
	for _, family := range r.families {
		r.backends = append(r.backends, drainLeavingBackends(r.buildBackendsForFamily(family))...)
	}
	slices.SortFunc(r.backends, func(x, y backend) int { return cmp.Compare(x.address, y.address) })
	awaitsFirstNode := r.facts.Balancer == nil && r.isWaitingForFirstNode()
	if len(r.backends) == 0 && !awaitsFirstNode && slices.ContainsFunc(r.ports, func(p port.Port) bool { return !p.UsesPodMembers }) {
		r.report.Warn(problem.NoMembers, "no node can serve the Service: %s", cmp.Or(r.noNodesReason, "no node has an address of its IP families"))
	}
	// Existing members keep their subnet, unless the Service has a member-subnet-id annotation, or the configured
	// member subnet has changed since the last reconcile.
	if b := r.facts.Balancer; b != nil && b.Provisioning != tree.Failed && r.vip.memberSubnetSetting.Key == "" && !r.memberSubnetChanged() {
		r.preservedMemberSubnets = map[tree.Target]*string{}
		for _, l := range b.Listeners {
			for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
				r.preservedMemberSubnets[m.Target] = m.SubnetID
			}
		}
	}
}

// drainLeavingBackends lets the nodes in the best available state serve, and drains the others. While no serving node is
// ready, the draining nodes that are ready get new connections too. That is the whole rule for externalTrafficPolicy=Local.
func drainLeavingBackends(backends []backend) []backend {
	best, bestReady := nodeDown, nodeDown
	for _, m := range backends {
		best = min(best, m.state)
		if !m.notReady {
			bestReady = min(bestReady, m.state)
		}
	}
	for _, m := range lists.Pointers(backends) {
		isFallback := bestReady == nodeDraining && m.state == nodeDraining && !m.notReady
		m.role = subset.Drained
		if m.state == best || isFallback {
			m.role = subset.Serving
		}
	}
	return backends
}

// buildBackendsForFamily returns a backend for each node that has an address of the IP family. Nodes with the same
// address yield one backend, for the first node that isBetterOwnerOfAddress prefers.
func (r *resolver) buildBackendsForFamily(family v1.IPFamily) []backend {
	chosen := r.facts.Subnet(r.configuredMemberSubnet())
	all, index := make([]backend, 0, len(r.nodes)), make(map[string]int, len(r.nodes))
	configured, vipSubnetID := r.memberSubnetForFamily(family, chosen), r.desiredVIPSubnetID(family)
	mayOverride := r.canOverrideMemberSubnet(configured)
	adopted := r.adoptedMemberAddresses(family)
	for i, n := range r.nodes {
		m := backend{node: &r.nodes[i], address: n.preferredAddress(family, chosen), family: family}
		if kept := slices.IndexFunc(n.addresses, adopted.Has); kept >= 0 && !adopted.Has(m.address) {
			m.address = n.addresses[kept]
		}
		if m.address == "" {
			continue
		}
		found := n.neutronPort(r.facts.PortIndex, m.address)
		m.port = found.port
		m.subnet = cmp.Or(configured, found.subnet, vipSubnetID)
		if mayOverride && (r.isWrongMemberSubnet(m.subnet, m.port) || r.mayLackRouteToNode(m.subnet, m.port)) {
			m.subnet = found.subnet
		}
		switch at, taken := index[m.address]; {
		case !taken:
			all, index[m.address] = append(all, m), len(all)
		case isBetterOwnerOfAddress(m.node, all[at].node):
			all[at] = m
		}
	}
	return all
}

// isBetterOwnerOfAddress reports whether a is more likely than b to be the node at an address that both have. A new server
// can get the address of a deleted one whose Node still exists.
func isBetterOwnerOfAddress(a, b *node) bool {
	return cmp.Or(
		cmp.Compare(a.state, b.state), subset.TrueFirst(!a.drainingOrDown, !b.drainingOrDown),
		cmp.Compare(a.status.Departure, b.status.Departure), cmp.Compare(a.status.Condition, b.status.Condition),
	) < 0
}

// adoptedMemberAddresses returns the addresses of the existing members if another controller created the load balancer.
// A node with several addresses then keeps the one that the other controller chose. The result is nil for other load
// balancers, and if member-subnet-id has changed.
func (r *resolver) adoptedMemberAddresses(family v1.IPFamily) sets.Set[string] {
	if r.memberSubnetChanged() || !r.Adopted(r.facts.Balancer, r.facts.Shared) {
		return nil
	}
	all := sets.New[string]()
	for _, m := range r.existingMembers() {
		if ips.FamilyOf(m.Address) == family {
			all.Insert(m.Address)
		}
	}
	return all
}

// isWrongMemberSubnet reports whether a member in the subnet might fail because its node is on another network. port is
// the node's Neutron port; if it is nil, the result is false. The network matters in two cases:
//   - The subnet is external, and so usually has no route to the node.
//   - The provider is ovn, which looks for a monitored member's port in the subnet's network
//     (ovn_octavia_provider/helper.py, _get_member_lsp).
func (r *resolver) isWrongMemberSubnet(subnetID string, port *neutron.Port) bool {
	if !isPortOutsideSubnet(port, subnetID) {
		return false
	}
	if r.facts.IsExternalSubnet(subnetID) {
		return !r.facts.IsExternalNetwork(port.NetworkID)
	}
	subnet := r.facts.Subnet(subnetID)
	return r.caps.Provider == tree.OVN && subnet != nil && subnet.NetworkID != port.NetworkID
}

// mayLackRouteToNode reports whether the member subnet might have no route to the node with the given Neutron port.
// That is assumed if the subnet is shared and has public addresses, and the port is neither in that subnet nor on an
// external network.
func (r *resolver) mayLackRouteToNode(subnetID string, port *neutron.Port) bool {
	return isPortOutsideSubnet(port, subnetID) && r.facts.IsSharedPublicSubnet(subnetID) && !r.facts.IsExternalNetwork(port.NetworkID)
}

// isPortOutsideSubnet reports whether a port is known to have no address in the subnet.
func isPortOutsideSubnet(port *neutron.Port, subnetID string) bool {
	return port != nil && !slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.SubnetID == subnetID })
}

// canOverrideMemberSubnet reports whether new members are allowed to use their node's subnet in place of an unsuitable
// configured subnet. It is false in these cases:
//   - No subnet is configured, or it was set explicitly with member-subnet-id.
//   - Existing members use the configured subnet, and the provider is not ovn. Adding the nodes' subnet would then
//     change the address from which the load balancer connects to all members.
func (r *resolver) canOverrideMemberSubnet(configured string) bool {
	if configured == "" || r.vip.memberSubnetSetting.Value != "" {
		return false
	}
	return r.caps.Provider == tree.OVN || !slices.ContainsFunc(r.existingMembers(), func(m *tree.Member) bool {
		return cmp.Or(ptr.Deref(m.SubnetID, ""), r.facts.Balancer.VIP.SubnetID) == configured
	})
}

func (r *resolver) existingMembers() (all []*tree.Member) {
	for _, l := range r.ownListeners() {
		if l.Pool != nil {
			all = append(all, lists.Pointers(l.Pool.Members)...)
		}
	}
	return all
}

// backendAt returns the backend with this address, or nil.
func (r *resolver) backendAt(address string) *backend {
	at, found := slices.BinarySearchFunc(r.backends, address, func(b backend, address string) int { return cmp.Compare(b.address, address) })
	if !found {
		return nil
	}
	return &r.backends[at]
}

// checkMemberSubnets warns about the first desired member whose subnet might have no route to its node.
// resolveListeners must have run.
func (r *resolver) checkMemberSubnets() {
	for _, l := range r.desired.Balancer.Listeners {
		if l.Pool == nil || (r.caps.Provider == tree.OVN && l.Pool.Monitor == nil) {
			continue
		}
		for _, m := range l.Pool.Members {
			b := r.backendAt(m.Address)
			if b == nil || m.SubnetID == nil {
				continue
			}
			if r.isWrongMemberSubnet(*m.SubnetID, b.port) || r.mayLackRouteToNode(*m.SubnetID, b.port) {
				r.warnAboutWrongMemberSubnet(b, *m.SubnetID)
				return
			}
		}
	}
}

// warnAboutWrongMemberSubnet warns that backend b might be unreachable from the given subnet. With ovn, it always warns
// if the subnet is known to be wrong. In all other cases it avoids false alarms by staying silent while any existing
// member is online.
func (r *resolver) warnAboutWrongMemberSubnet(b *backend, subnetID string) {
	existing := r.existingMembers()
	anyOnline := slices.ContainsFunc(existing, func(m *tree.Member) bool { return m.Operating == tree.Online })
	fails := !anyOnline && slices.ContainsFunc(existing, func(m *tree.Member) bool { return m.Operating == tree.Unhealthy })
	addNotice := func(affectsService bool) {
		r.report.Notify(affectsService, problem.WrongMemberSubnet, "node %s is a member in subnet %s, but its port is on network %s, so it may get no traffic; set %s to the subnet of the nodes",
			b.name, subnetID, b.port.NetworkID, setting.Prefix+setting.MemberSubnetID)
	}
	switch certain := r.isWrongMemberSubnet(subnetID, b.port); {
	case certain && r.caps.Provider == tree.OVN:
		addNotice(true)
	case certain && !anyOnline:
		addNotice(fails)
	case fails:
		addNotice(false)
	}
}

// memberSubnetForFamily returns the ID of the configured member subnet if it has the IP family, and "" otherwise.
// chosen is the configured subnet, or nil if the project cannot see it. A subnet that is not visible is assumed to have
// the Service's preferred family.
func (r *resolver) memberSubnetForFamily(family v1.IPFamily, chosen *neutron.Subnet) string {
	if chosen == nil && family == r.families[0] || chosen != nil && chosen.IPv6 == (family == v1.IPv6Protocol) {
		return r.configuredMemberSubnet()
	}
	return ""
}

// configuredMemberSubnet returns the subnet configured for members, or "". If only a VIP subnet is configured, the
// members use the subnet that the VIP is actually in.
func (r *resolver) configuredMemberSubnet() string {
	if r.vip.memberSubnet != "" || r.vip.subnet.Value == "" {
		return r.vip.memberSubnet
	}
	return cmp.Or(r.desired.Balancer.VIP.SubnetID, r.vip.subnet.Value)
}

// desiredVIPSubnetID returns the subnet ID of the desired VIP of the IP family, or "".
func (r *resolver) desiredVIPSubnetID(family v1.IPFamily) string {
	for i, vip := range r.desired.Balancer.VIPs() {
		vipFamily := ips.FamilyOf(vip.Address)
		if vipFamily == "" && i < len(r.vipFamilies) {
			vipFamily = r.vipFamilies[i]
		}
		if vipFamily == family && vip.SubnetID != "" {
			return vip.SubnetID
		}
	}
	return ""
}

// desiredMembers returns the sorted members of the port's pool. The result is never nil.
func (r *resolver) desiredMembers(p *port.Port, monitor *tree.Monitor) []tree.Member {
	var monitorPort *int
	if r.caps.Has(tree.MonitorPort) {
		monitorPort = new(0)
		if monitor != nil && monitor.Type == "HTTP" {
			monitorPort = new(p.HealthCheckNodePort)
		}
	}
	if p.UsesPodMembers {
		return r.podMembers(p, monitorPort)
	}
	members, families := make([]tree.Member, 0, min(len(r.backends), r.memberLimit)), r.memberFamilies(p)
	for i := range r.backends {
		m := &r.backends[i]
		if !slices.Contains(families, m.family) || m.role == subset.NoMember {
			continue
		}
		member := tree.Member{Target: tree.Target{Address: m.address, Port: int(p.Spec.NodePort)}, Name: m.name, Weight: new(1), MonitorPort: monitorPort}
		if m.role == subset.Drained {
			*member.Weight = 0
		}
		if m.onTrial {
			member.Name = owner.TrialMemberName(m.name)
		}
		if kept, ok := r.preservedMemberSubnets[member.Target]; ok {
			member.SubnetID = kept
		} else if m.subnet != "" {
			member.SubnetID = &m.subnet
		}
		members = append(members, member)
	}
	return members
}

// memberFamilies returns the IP families of a pool's members. A TCP proxy can forward clients of both families to
// members of one family. The ovn provider and LVS, which forwards UDP and SCTP in an amphora, need members of the
// client's own family.
func (r *resolver) memberFamilies(p *port.Port) []v1.IPFamily {
	common := lists.Filter(r.families, func(family v1.IPFamily) bool { return slices.Contains(r.vipFamilies, family) })
	if p.UsesPodMembers && len(common) == 1 {
		return common // the load balancer reaches pods only from the subnet of a VIP
	}
	if p.Key.Transport == tree.TCP && r.caps.Provider != tree.OVN || len(common) == 0 {
		return r.families[:1]
	}
	return common
}
