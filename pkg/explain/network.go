package explain

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/podcidr"
	"underlay/internal/snapshot"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

const hopRouter = "router"

// network is what Neutron has, as far as it could be read, with the nodes in it.
type network struct {
	clusterName  string
	clusterCIDRs []netip.Prefix

	ports   result[[]neutron.Port]
	subnets result[[]tree.Subnet]
	groups  result[[]tree.SecurityGroup]
	// disabledPorts and disabledNetworks are IDs.
	disabledPorts, disabledNetworks result[sets.Set[string]]
	routeFix                        RouteCommands

	// peers are the internal addresses of nodes that a port has, peersOf the same by node.
	peers   []peer
	peersOf map[string][]peer
	// filters are those of the peers' ports, by port. Ports with the same groups share one.
	filters  map[string]*neutron.Filter
	byGroups *tree.Filters
	// bare are those of them that filter, and have no group but those that the controller manager manages.
	bare map[string]bool

	// The rest answers in constant time what the path of every node, Service or pod would search a list for.
	nodes         []v1.Node
	nodeAt        map[string]*v1.Node
	portIndex     *neutron.PortIndex
	subnetsByID   map[string]*tree.Subnet
	peerSubnets   sets.Set[string]
	groupsByName  map[string]*tree.SecurityGroup
	usersGroups   []*tree.SecurityGroup
	someStateless bool

	ownAddresses lazy[*neutron.Inside]
	tables       snapshot.Memo[*neutron.RouterState, *neutron.RouteTable]
	routedPools  snapshot.Memo[*neutron.RouterState, map[podcidr.Pool][]netip.Prefix]
	backendOf    snapshot.Memo[string, neutron.Backend]
	links        snapshot.Memo[string, link]
	neighborsAt  snapshot.Memo[side, []*peer]
	strangersAt  snapshot.Memo[gate, []*peer]
	podRanges    snapshot.Memo[bool, netip.Prefix]
	overlaps     snapshot.Memo[netip.Prefix, netip.Prefix]
	nodesOnly    snapshot.Memo[string, bool]
	spreads      snapshot.Memo[groupOnNetwork, spread]
}

// peer is an address of a node.
type peer struct {
	node    *v1.Node
	port    *neutron.Port
	address netip.Prefix
	// subnet is the CIDR of its subnet, or the address if that is not visible.
	subnet netip.Prefix
}

func (s *tracer) network(ctx context.Context) *network {
	return s.sharedNetwork.get(func() *network {
		n := &network{clusterName: s.ClusterName, clusterCIDRs: s.ClusterCIDRs}
		var nodes []v1.Node
		snapshot.Together(
			func() { nodes = s.read.Nodes(ctx).Value },
			func() { n.ports = s.read.Ports(ctx) },
			func() { n.subnets = s.read.Subnets(ctx) },
			func() { n.groups = s.read.Groups(ctx) },
			func() { n.disabledPorts = asSet(s.read.DisabledPorts(ctx)) },
			func() { n.disabledNetworks = asSet(s.read.DisabledNetworks(ctx)) },
			func() { n.routeFix = s.routeCommands(ctx) },
		)
		n.index(nodes)
		return n
	})
}

func asSet(ids result[[]string]) result[sets.Set[string]] {
	return result[sets.Set[string]]{Value: sets.New(ids.Value...), Err: ids.Err}
}

func (n *network) index(nodes []v1.Node) {
	n.nodes = nodes
	n.portIndex = neutron.IndexPorts(n.ports.Value)
	n.subnetsByID = map[string]*tree.Subnet{}
	for _, subnet := range Pointers(n.subnets.Value) {
		n.subnetsByID[subnet.ID] = subnet
	}
	n.indexGroups()
	n.indexPeers()
}

func (n *network) indexGroups() {
	groups := Pointers(n.groups.Value)
	n.byGroups = tree.NewFilters(groups)
	n.usersGroups = lists.Filter(groups, func(g *tree.SecurityGroup) bool { return !managed(g) })
	n.groupsByName = map[string]*tree.SecurityGroup{}
	for _, g := range groups {
		n.groupsByName[g.Name] = cmp.Or(n.groupsByName[g.Name], g)
		n.someStateless = n.someStateless || g.Stateless
	}
}

func (n *network) indexPeers() {
	n.peersOf, n.filters, n.bare = map[string][]peer{}, map[string]*neutron.Filter{}, map[string]bool{}
	n.nodeAt, n.peerSubnets = map[string]*v1.Node{}, sets.New[string]()
	for _, node := range Pointers(n.nodes) {
		for _, a := range node.Status.Addresses {
			n.nodeAt[canonical(a.Address)] = node
		}
		own := portsOf(node, n.portIndex)
		for _, address := range internalIPs(node) {
			if port := first(own, func(p *neutron.Port) bool { return slices.Contains(p.Addresses(), address) }); port != nil {
				n.addPeer(node, port, address)
			}
		}
	}
}

func (n *network) addPeer(node *v1.Node, port *neutron.Port, address string) {
	p := peer{node: node, port: port, address: prefixOf(address), subnet: cmp.Or(n.cidr(subnetOf(port, address)), prefixOf(address))}
	n.peers = append(n.peers, p)
	n.peersOf[node.Name] = append(n.peersOf[node.Name], p)
	n.filters[port.ID] = n.byGroups.OfPort(port)
	n.bare[port.ID] = port.PortSecurity && !slices.ContainsFunc(port.SecurityGroupIDs, n.usersGroup)
	for _, ip := range port.FixedIPs {
		n.peerSubnets.Insert(ip.SubnetID)
	}
}

// backend returns what filters the packets of a port.
func (n *network) backend(port *neutron.Port) neutron.Backend {
	return n.backendOf.Get(port.NetworkID, func() neutron.Backend { return neutron.BackendOf(n.ports.Value, port.NetworkID) })
}

// table returns the routes of a router.
func (n *network) table(r *neutron.RouterState) *neutron.RouteTable {
	return n.tables.Get(r, func() *neutron.RouteTable { return neutron.NewRouteTable(r.Routes) })
}

const unseenGroups = "the result depends on another project's security group, an address group, or a rule with protocol 0"

// managed reports whether the group is one of a Service.
func managed(g *tree.SecurityGroup) bool { return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) }

// usersGroup reports whether a group is not one of a Service.
func (n *network) usersGroup(id string) bool {
	g := n.byGroups.Group(id)
	return g == nil || !managed(g)
}

// peerOf returns the address with which a node reaches another: one of its family, in its network if possible; or nil.
func (n *network) peerOf(node string, to *peer) *peer {
	return cmp.Or(
		first(n.peersOf[node], func(p *peer) bool { return sameFamily(p.address, to.address) && p.port.NetworkID == to.port.NetworkID }),
		first(n.peersOf[node], func(p *peer) bool { return sameFamily(p.address, to.address) }))
}

func (n *network) subnet(id string) *tree.Subnet { return n.subnetsByID[id] }

// cidr returns that of a subnet. It is not valid if the subnet is not visible.
func (n *network) cidr(subnetID string) netip.Prefix {
	if s := n.subnet(subnetID); s != nil {
		return prefixOf(s.CIDR)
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
		return unread(hop, err)
	}
	return ok(hop)
}

func routerName(r *neutron.RouterState) string { return "router " + cmp.Or(text.Short(r.Name), r.ID) }

// forwardingHop checks whether a router exchanges packets with an address on one of its subnets.
func (n *network) forwardingHop(r *neutron.RouterState, subnetID string, address netip.Prefix) Hop {
	switch {
	case r.Disabled:
		return broken(hopRouter, routerName(r)+" is disabled", "The router was disabled, so it forwards no traffic.", text.Commandf("openstack router set --enable %s", r.ID))
	case r.Failed:
		return broken(hopRouter, routerName(r)+" is in ERROR", "Neutron could not set up the router.",
			text.Commandf("openstack router show %s", r.ID), "# send this ID to your OpenStack administrator")
	}
	hops := []Hop{ok(hopRouter, routerName(r))}
	own := ""
	for _, p := range n.portIndex.InterfacesOn(subnetID) {
		if at := addressOn(p, subnetID); p.DeviceID == r.ID && at != "" {
			own = at
			if h := n.disabledHop(hopRouter, p.ID, p.NetworkID); h.Faulty() {
				hops = append(hops, h)
			} else if !p.Active {
				hops = append(hops, unchecked(hopRouter, "port "+p.ID+" of "+routerName(r)+" is DOWN: no agent runs the router, or this cloud does not report the status of router ports"))
			}
		}
	}
	subnet := n.subnet(subnetID)
	if subnet == nil {
		return worst(hops...)
	}
	for _, route := range n.table(r).Around(address, prefixOf(subnet.CIDR).Bits()+1) {
		if prefixOf(route.NextHop) != address {
			hops = append(hops, broken(hopRouter, "the route for "+route.To.String()+" points to "+route.NextHop, "A static route diverts traffic for an address in one of the router's own subnets.", n.routeFix.Remove(r.ID, route.Route)))
		}
	}
	return worst(append(hops, n.gatewayHop(subnet, own))...)
}

// gatewayHop checks whether the ports of a subnet send to a router. own is its address there, or "" if that is not visible.
func (n *network) gatewayHop(subnet *tree.Subnet, own string) Hop {
	isGateway := func(p *neutron.Port) bool { return addressOn(p, subnet.ID) == subnet.Gateway }
	leadsThere := func(r neutron.Route) bool { return sameAddress(r.NextHop, own) }
	switch {
	case own == "" || subnet.Gateway == own || subnet.IPv6 || slices.ContainsFunc(subnet.HostRoutes, leadsThere): // IPv6 has router advertisements
		return ok(hopRouter)
	case subnet.Gateway != "" && slices.ContainsFunc(n.portIndex.WithAddress(subnet.Gateway), isGateway):
		return unchecked(hopRouter, "the gateway of "+subnet.CIDR+" is another device, "+subnet.Gateway)
	}
	return broken(hopRouter, "the gateway of "+subnet.CIDR+" is "+cmp.Or(subnet.Gateway, "not set")+", but the router's address is "+own,
		"The subnet's gateway is not the router, so only servers with their own routes can use the router.", setGateway(subnet, own)...).degradedIf(true)
}

// setGateway has the ports of a subnet send to an address. DHCP agents take a default host route only where there is no
// gateway (neutron/agent/linux/dhcp.py).
func setGateway(subnet *tree.Subnet, address string) []text.Command {
	return []text.Command{
		"# Neutron refuses a gateway inside an allocation pool. In that case, this adds a host route instead:",
		text.Commandf("openstack subnet set --gateway %s %s || openstack subnet set --gateway none --host-route destination=0.0.0.0/0,gateway=%s %s", address, subnet.ID, address, subnet.ID),
		"# servers pick up the change when they renew their DHCP lease",
	}
}

func removeHostRoute(subnet *tree.Subnet, route neutron.Route) []text.Command {
	return []text.Command{
		text.Commandf("openstack subnet unset --host-route destination=%s,gateway=%s %s", route.Destination, route.NextHop, subnet.ID),
		"# servers pick up the change when they renew their DHCP lease",
	}
}

// addInterface connects a subnet to a router, which is "" if it is not known.
func addInterface(routerID, subnetID string) []text.Command {
	if routerID == "" {
		return []text.Command{"openstack router list", text.Commandf("# add the subnet %s to one of these routers with: openstack router add subnet", subnetID)}
	}
	return []text.Command{text.Commandf("openstack router add subnet %s %s", routerID, subnetID)}
}
