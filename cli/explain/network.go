package explain

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/cni"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
)

const hopRouter = "router"

// network holds the Neutron resources that could be read, with indexes that relate them to the nodes.
type network struct {
	clusterName  string
	clusterCIDRs []netip.Prefix

	ports   result[[]neutron.Port]
	subnets result[[]neutron.Subnet]
	groups  result[[]neutron.SecurityGroup]
	// noGroups is true if Neutron has no security groups, and so filters no traffic.
	noGroups bool
	// tunnelOff is true if the network plugin routes between the nodes, and is known to do so without a tunnel.
	// tunnelBetweenSubnets is true if it does so only within a subnet. tunnelOn is true if all pods are known to use a tunnel.
	tunnelOff, tunnelBetweenSubnets, tunnelOn bool
	// disabledPorts and disabledNetworks have the IDs of the ports and networks whose admin state is down.
	disabledPorts, disabledNetworks result[sets.Set[string]]
	routeFix                        RouteCommands

	// portsOf has the ports of each node, by the node's name.
	portsOf map[string][]*neutron.Port
	// peers has one entry for each InternalIP of a node that is on a Neutron port. peersOf has the same entries by node
	// name.
	peers   []peer
	peersOf map[string][]peer
	// filters has the security group rules of each node port, by port ID. Ports with the same groups share one Filter.
	filters  map[string]*neutron.Filter
	byGroups *neutron.Filters
	// lacksUserGroups is true for the IDs of the node ports whose traffic is filtered, but that have no security groups
	// other than those that the controller manager manages.
	lacksUserGroups map[string]bool

	// The remaining fields are indexes and caches, so that checking a node, a Service or a pod does not have to search a
	// list.
	nodes         []v1.Node
	nodeAt        map[string]*v1.Node
	portIndex     *neutron.PortIndex
	subnetsByID   map[string]*neutron.Subnet
	peerSubnets   sets.Set[string]
	groupsByName  map[string]*neutron.SecurityGroup
	userGroups    []*neutron.SecurityGroup
	someStateless bool

	tables       snapshot.Memo[*neutron.RouterState, *neutron.RouteTable]
	routedPools  snapshot.Memo[*neutron.RouterState, map[neutron.PodCIDRPool][]netip.Prefix]
	backendOf    snapshot.Memo[string, neutron.Backend]
	links        snapshot.Memo[string, link]
	neighborsAt  snapshot.Memo[side, []*peer]
	blockedPeers snapshot.Memo[filterKey, []*peer]
	podRanges    snapshot.Memo[bool, netip.Prefix]
	overlaps     lazy[map[netip.Prefix]netip.Prefix]
	nodesOnly    snapshot.Memo[string, bool]
	groupUsages  snapshot.Memo[groupOnNetwork, groupUsage]
}

// peer is an InternalIP of a node, with the Neutron port that has it.
type peer struct {
	node    *v1.Node
	port    *neutron.Port
	address netip.Prefix
	// subnet is the CIDR of its subnet, or the address if that is not visible.
	subnet netip.Prefix
}

func (s *checker) network(ctx context.Context) *network {
	return s.sharedNetwork.get(func() *network {
		n := &network{clusterName: s.ClusterName, clusterCIDRs: s.ClusterCIDRs}
		var nodes []v1.Node
		snapshot.Together(
			func() { nodes = s.snapshot.Nodes(ctx).Value },
			func() { n.ports = s.snapshot.Ports(ctx) },
			func() { n.subnets = s.snapshot.Subnets(ctx) },
			func() { n.groups = s.snapshot.Groups(ctx) },
			func() { n.disabledPorts = asSet(s.snapshot.DisabledPorts(ctx)) },
			func() { n.disabledNetworks = asSet(s.snapshot.DisabledNetworks(ctx)) },
			func() { n.routeFix = s.routeCommands(ctx) },
		)
		if s.Config.Route.AddressPairsOnly {
			n.noteTunnel(s.plugin(ctx).Value)
		}
		n.noGroups = n.groups.Err == nil && s.Cloud.LacksSecurityGroups()
		n.index(nodes, func(node *v1.Node) []*neutron.Port { return s.snapshot.NodePorts(ctx, node, s.Config.Route) })
		return n
	})
}

// noteTunnel records what the settings of the network plugin, which may be nil, show about its tunnel.
func (n *network) noteTunnel(plugin *cni.Plugin) {
	if plugin == nil || plugin.Name == "" || plugin.NotApplied != "" {
		return
	}
	modes := sets.New[cni.Mode]()
	for _, pool := range lists.Filter(plugin.Pools, func(pool cni.Pool) bool { return !pool.Unused }) {
		modes.Insert(pool.Mode)
	}
	n.tunnelOn, n.tunnelOff = modes.Equal(sets.New(cni.Tunnel)), !modes.Has(cni.Tunnel)
	n.tunnelBetweenSubnets = modes.Equal(sets.New(cni.CrossSubnet))
}

func asSet(ids result[[]string]) result[sets.Set[string]] {
	return result[sets.Set[string]]{Value: sets.New(ids.Value...), Err: ids.Err}
}

func (n *network) index(nodes []v1.Node, portsOf func(*v1.Node) []*neutron.Port) {
	n.portIndex = neutron.IndexPorts(n.ports.Value)
	n.nodes, n.portsOf = nodes, map[string][]*neutron.Port{}
	for _, node := range lists.Pointers(nodes) {
		n.portsOf[node.Name] = portsOf(node)
	}
	n.subnetsByID = map[string]*neutron.Subnet{}
	for _, subnet := range lists.Pointers(n.subnets.Value) {
		n.subnetsByID[subnet.ID] = subnet
	}
	n.indexGroups()
	n.indexPeers()
}

func (n *network) indexGroups() {
	groups := lists.Pointers(n.groups.Value)
	n.byGroups = neutron.NewFilters(groups)
	if n.noGroups {
		n.byGroups = neutron.NoFilters()
	}
	n.userGroups = lists.Filter(groups, func(g *neutron.SecurityGroup) bool { return !isManagedGroup(g) })
	n.groupsByName = map[string]*neutron.SecurityGroup{}
	for _, g := range groups {
		n.groupsByName[g.Name] = cmp.Or(n.groupsByName[g.Name], g)
		n.someStateless = n.someStateless || g.Stateless
	}
}

func (n *network) indexPeers() {
	n.peersOf, n.filters, n.lacksUserGroups = map[string][]peer{}, map[string]*neutron.Filter{}, map[string]bool{}
	n.nodeAt, n.peerSubnets = map[string]*v1.Node{}, sets.New[string]()
	for _, node := range lists.Pointers(n.nodes) {
		for _, a := range node.Status.Addresses {
			n.nodeAt[canonicalAddress(a.Address)] = node
		}
		for _, address := range internalIPs(node) {
			if port := lists.Find(n.portsOf[node.Name], func(p *neutron.Port) bool { return slices.Contains(p.Addresses(), address) }); port != nil {
				n.addPeer(node, port, address)
			}
		}
	}
}

func (n *network) addPeer(node *v1.Node, port *neutron.Port, address string) {
	p := peer{node: node, port: port, address: parsePrefix(address), subnet: cmp.Or(n.cidr(subnetOf(port, address)), parsePrefix(address))}
	n.peers = append(n.peers, p)
	n.peersOf[node.Name] = append(n.peersOf[node.Name], p)
	n.filters[port.ID] = n.byGroups.OfPort(port)
	n.lacksUserGroups[port.ID] = !n.filters[port.ID].Open && !slices.ContainsFunc(port.SecurityGroupIDs, n.isUserGroup)
	for _, ip := range port.FixedIPs {
		n.peerSubnets.Insert(ip.SubnetID)
	}
}

// backend returns the Neutron backend that enforces the security groups of a port.
func (n *network) backend(port *neutron.Port) neutron.Backend {
	return n.backendOf.Get(port.NetworkID, func() neutron.Backend { return neutron.BackendOf(n.ports.Value, port.NetworkID) })
}

// table returns the routes of a router.
func (n *network) table(r *neutron.RouterState) *neutron.RouteTable {
	return n.tables.Get(r, func() *neutron.RouteTable { return neutron.NewRouteTable(r.Routes) })
}

// unfiltered returns the evidence for a port whose traffic no security group filters.
func (n *network) unfiltered() string {
	if n.noGroups {
		return "this cloud has no security groups, so traffic is not filtered"
	}
	return "port security is off, so traffic is not filtered"
}

const unseenGroups = "the result depends on another project's security group, an address group, or a rule with protocol 0"

// isManagedGroup reports whether the controller manager has created the group for a Service.
func isManagedGroup(g *neutron.SecurityGroup) bool {
	return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix)
}

// isUserGroup reports whether a group is managed by the user rather than by the controller manager.
func (n *network) isUserGroup(id string) bool {
	g := n.byGroups.Group(id)
	return g == nil || !isManagedGroup(g)
}

// peerOf returns the address from which a node sends to another node, or nil. It has the address family of to, and is
// on the same network if possible.
func (n *network) peerOf(node string, to *peer) *peer {
	return cmp.Or(
		first(n.peersOf[node], func(p *peer) bool { return sameFamily(p.address, to.address) && p.port.NetworkID == to.port.NetworkID }),
		first(n.peersOf[node], func(p *peer) bool { return sameFamily(p.address, to.address) }))
}

func (n *network) subnet(id string) *neutron.Subnet { return n.subnetsByID[id] }

// cidr returns the CIDR of a subnet. The result is invalid if the subnet is not visible.
func (n *network) cidr(subnetID string) netip.Prefix {
	if s := n.subnet(subnetID); s != nil {
		return parsePrefix(s.CIDR)
	}
	return netip.Prefix{}
}

// addressOn returns the port's address on a subnet, or "".
func addressOn(p *neutron.Port, subnetID string) string {
	if ip := first(p.FixedIPs, func(ip *neutron.FixedIP) bool { return ip.SubnetID == subnetID }); ip != nil {
		return ip.Address
	}
	return ""
}

// subnetOf returns the subnet of an address of the port, or "".
func subnetOf(p *neutron.Port, address string) string {
	if ip := first(p.FixedIPs, func(ip *neutron.FixedIP) bool { return sameAddress(ip.Address, address) }); ip != nil {
		return ip.SubnetID
	}
	return ""
}

// disabledHop checks whether a port or its network is disabled. portID may be "".
func (n *network) disabledHop(hop, portID, networkID string) Hop {
	switch {
	case n.disabledPorts.Value.Has(portID):
		return broken(hop, "port "+portID+" is disabled", "The port was disabled.", text.Commandf("openstack port set --enable %s", portID))
	case n.disabledNetworks.Value.Has(networkID):
		return broken(hop, "network "+networkID+" is disabled", "The network was disabled. Depending on the cloud, this stops either all traffic or only DHCP.",
			text.Commandf("openstack network set --enable %s", networkID))
	}
	if err := cmp.Or(n.disabledPorts.Err, n.disabledNetworks.Err); err != nil {
		return unknownUnlessDenied(hop, err)
	}
	return ok(hop)
}

func routerName(r *neutron.RouterState) string { return "router " + cmp.Or(text.Short(r.Name), r.ID) }

// forwardingHop checks whether a router exchanges packets with an address on one of its subnets.
func (n *network) forwardingHop(r *neutron.RouterState, subnetID string, address netip.Prefix) Hop {
	return mergeWorst(n.interfaceHop(r, subnetID, address), n.gatewayHop(r, subnetID))
}

// interfaceHop checks whether a router delivers packets to an address on one of its subnets.
func (n *network) interfaceHop(r *neutron.RouterState, subnetID string, address netip.Prefix) Hop {
	switch {
	case r.Disabled:
		return broken(hopRouter, routerName(r)+" is disabled", "The router was disabled, so it forwards no traffic.", text.Commandf("openstack router set --enable %s", r.ID))
	case r.Failed:
		return broken(hopRouter, routerName(r)+" is in ERROR", "Neutron could not set up the router.",
			text.Commandf("openstack router show %s", r.ID), "# send this ID to your OpenStack administrator")
	}
	hops := []Hop{ok(hopRouter, routerName(r))}
	for _, p := range n.portIndex.InterfacesOn(subnetID) {
		if p.DeviceID == r.ID && addressOn(p, subnetID) != "" {
			if h := n.disabledHop(hopRouter, p.ID, p.NetworkID); h.Faulty() {
				hops = append(hops, h)
			} else if !p.Active {
				hops = append(hops, unchecked(hopRouter, "port "+p.ID+" of "+routerName(r)+" is DOWN: no agent runs the router, or this cloud does not report the status of router ports"))
			}
		}
	}
	subnet := n.subnet(subnetID)
	if subnet == nil {
		return mergeWorst(hops...)
	}
	for _, route := range n.table(r).Around(address, parsePrefix(subnet.CIDR).Bits()+1) {
		if parsePrefix(route.NextHop) != address {
			hops = append(hops, broken(hopRouter, "the route for "+route.To.String()+" points to "+route.NextHop, "A static route diverts traffic for an address in one of the router's own subnets.", seeManual(manualStaleRoute)))
		}
	}
	return mergeWorst(hops...)
}

// hasGateway reports whether a subnet is visible and has a gateway.
func (n *network) hasGateway(subnetID string) bool {
	subnet := n.subnet(subnetID)
	return subnet != nil && subnet.Gateway != ""
}

// gatewayHop checks whether the ports of a subnet use a router as their gateway. It suggests no command, because a gateway
// without a Neutron port may be a physical router that forwards the packets.
func (n *network) gatewayHop(r *neutron.RouterState, subnetID string) Hop {
	subnet, own := n.subnet(subnetID), ""
	if subnet == nil {
		return ok(hopRouter)
	}
	for _, p := range n.portIndex.InterfacesOn(subnetID) {
		if p.DeviceID == r.ID {
			own = cmp.Or(addressOn(p, subnetID), own)
		}
	}
	isGateway := func(p *neutron.Port) bool { return addressOn(p, subnet.ID) == subnet.Gateway }
	leadsThere := func(r neutron.Route) bool { return sameAddress(r.NextHop, own) }
	switch {
	case own == "" || subnet.Gateway == own || subnet.IPv6 || slices.ContainsFunc(subnet.HostRoutes, leadsThere): // IPv6 has router advertisements
		return ok(hopRouter)
	case subnet.Gateway != "" && slices.ContainsFunc(n.portIndex.WithAddress(subnet.Gateway), isGateway):
		return unchecked(hopRouter, "the gateway of "+subnet.CIDR+" is another device, "+subnet.Gateway)
	}
	return broken(hopRouter, "the gateway of "+subnet.CIDR+" is "+cmp.Or(subnet.Gateway, "not set")+", but the router's address is "+own,
		"The subnet's gateway is not the router, so packets reach the router only if a server has its own routes, or if the gateway forwards them.", seeManual(manualDivertingSubnet)).degradedIf(true)
}

// addInterfaceFix returns the commands that connect a subnet to a router. routerID is "" if the user must choose the
// router.
func addInterfaceFix(routerID, subnetID string) []text.Command {
	if routerID == "" {
		return []text.Command{"openstack router list", text.Commandf("# add the subnet %s to one of these routers with: openstack router add subnet", subnetID)}
	}
	return []text.Command{text.Commandf("openstack router add subnet %s %s", routerID, subnetID)}
}
