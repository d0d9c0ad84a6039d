package routes

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodeidentity"
)

// DesiredRoute is one pod CIDR of one node and its next hop.
type DesiredRoute struct {
	Node string
	// CIDR is the node's own spelling in spec.podCIDRs: the framework compares
	// strings, so a listed route must carry exactly this one.
	CIDR    string
	Prefix  netip.Prefix
	NextHop netip.Addr
	// PortID is the Neutron port that holds the next hop and must allow the prefix.
	PortID string
}

func (r DesiredRoute) pair() pair { return pair{r.Prefix, r.NextHop} }

// Problem is a pod CIDR that cannot be routed at present.
type Problem struct {
	Node, CIDR string
	Err        error
	// Early is true while the node is being initialized: it does not identify its server yet, and no newer read of the
	// cloud would help.
	Early bool
}

// Desired is what the nodes need of the cloud.
type Desired struct {
	ClusterCIDRs []netip.Prefix
	// Wants and Problems together have every pod CIDR of every node that is not foreign once,
	// each sorted by node name and then in the order of spec.podCIDRs.
	Wants    []DesiredRoute
	Problems []Problem
	// Foreign are the nodes with pod CIDRs that are elsewhere: no port of the project belongs to them, and their
	// provider ID names no server of the region. Whoever runs them sees to their routes.
	Foreign map[string]bool
	// Addresses are the addresses of all current nodes that are not foreign, with the node's name.
	Addresses map[netip.Addr]string
	// PodCIDRs are the pod CIDRs of all current nodes, routable or not.
	PodCIDRs map[netip.Prefix]string
	// Unroutable are the pod CIDRs of current nodes for which no next hop is known, or where the router has addresses
	// in use. A route for one of them is kept, whatever its next hop: an invisible port proves nothing, there is no
	// better next hop, and Neutron would not restore the subnet's own route.
	Unroutable map[netip.Prefix]bool
	// early are the nodes that are being initialized and do not identify their server yet.
	early map[string]bool
	// visible counts the nodes with a visible port.
	visible int
	// unknown holds a key for each node that the port list does not explain;
	// the key changes when the node's addresses do.
	unknown map[string]bool
}

// spec computes what the nodes need from the existing ports and the subnets of
// the router. It is pure; the order of the nodes does not matter.
func spec(nodes []*v1.Node, clusterCIDRs []netip.Prefix, region string, ports *portIndex, attached attachment) Desired {
	desired := Desired{
		ClusterCIDRs: clusterCIDRs,
		Addresses:    make(map[netip.Addr]string, len(nodes)),
		PodCIDRs:     make(map[netip.Prefix]string, len(nodes)),
		Unroutable:   map[netip.Prefix]bool{},
		Foreign:      map[string]bool{},
		early:        map[string]bool{},
		unknown:      map[string]bool{},
	}
	// The oldest node comes first: it keeps a pod CIDR that two nodes claim.
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b *v1.Node) int {
		if c := a.CreationTimestamp.Compare(b.CreationTimestamp.Time); c != 0 {
			return c
		}
		return cmp.Compare(a.Name, b.Name)
	})
	for _, node := range nodes {
		desired.addNode(node, region, ports, attached)
	}
	slices.SortStableFunc(desired.Wants, func(a, b DesiredRoute) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortStableFunc(desired.Problems, func(a, b Problem) int { return cmp.Compare(a.Node, b.Node) })
	return desired
}

func (d *Desired) addNode(node *v1.Node, region string, ports *portIndex, attached attachment) {
	internal := internalIPs(node)
	own := portsOf(node, internal, ports, attached)
	early := len(own) == 0 && Uninitialized(node)
	switch {
	case len(own) > 0:
		d.visible++
	case early:
		d.early[node.Name] = true
	case !namesServer(node, region):
		d.addForeign(node, internal)
		return
	}
	explained := d.addAddresses(node, internal, own)
	for _, cidr := range node.Spec.PodCIDRs {
		want, err := d.want(node, cidr, internal, own, ports, attached)
		if err != nil {
			explained = false
			d.Problems = append(d.Problems, Problem{Node: node.Name, CIDR: cidr, Err: err, Early: early})
			continue
		}
		d.Wants = append(d.Wants, want)
	}
	if !explained && !early && len(node.Spec.PodCIDRs) > 0 {
		d.addUnknown(node, internal)
	}
}

func (d *Desired) addUnknown(node *v1.Node, internal []netip.Addr) {
	d.unknown[fmt.Sprint(node.Name, node.UID, node.Spec.PodCIDRs, internal)] = true
}

// addForeign protects the routes for the node's pod CIDRs. The node is unknown too: its port may be newer than the list.
func (d *Desired) addForeign(node *v1.Node, internal []netip.Addr) {
	for _, cidr := range node.Spec.PodCIDRs {
		d.Foreign[node.Name] = true
		d.addUnknown(node, internal)
		if prefix, err := parsePrefix(cidr); err == nil && d.PodCIDRs[prefix] == "" {
			d.PodCIDRs[prefix], d.Unroutable[prefix] = node.Name, true
		}
	}
}

// addAddresses adds the node's addresses, and reports whether the port list explains
// the node: it has ports, and they hold all addresses that it shows.
func (d *Desired) addAddresses(node *v1.Node, internal []netip.Addr, own []*Port) bool {
	held := map[netip.Addr]bool{}
	for _, port := range own {
		for _, fixed := range port.FixedIPs {
			if addr, err := parseAddr(fixed.Address); err == nil {
				held[addr] = true
				d.Addresses[addr] = node.Name
			}
		}
	}
	explained := len(own) > 0
	for _, addr := range internal {
		explained = explained && held[addr]
		if _, known := d.Addresses[addr]; !known {
			d.Addresses[addr] = node.Name
		}
	}
	return explained
}

// want computes the desired route for one pod CIDR.
func (d *Desired) want(node *v1.Node, cidr string, internal []netip.Addr, own []*Port, ports *portIndex, attached attachment) (DesiredRoute, error) {
	prefix, err := parsePrefix(cidr)
	if err != nil {
		return DesiredRoute{}, fmt.Errorf("route pod CIDR of node %s: %w", node.Name, err)
	}
	if other, claimed := d.PodCIDRs[prefix]; claimed && other != node.Name {
		return DesiredRoute{}, fmt.Errorf("route pod CIDR %s of node %s: the older node %s has the same CIDR", cidr, node.Name, other)
	}
	d.PodCIDRs[prefix] = node.Name
	if !inside(prefix, d.ClusterCIDRs) {
		return DesiredRoute{}, fmt.Errorf("route pod CIDR %s of node %s: it is outside the cluster CIDRs %v (--cluster-cidr)",
			cidr, node.Name, d.ClusterCIDRs)
	}
	if what := attached.inUse(prefix, ports); what != "" {
		d.Unroutable[prefix] = true
		return DesiredRoute{}, fmt.Errorf("route pod CIDR %s of node %s: %s of the router's network has addresses in it, which a route would "+
			"cut off; remove it, or delete the node so that it gets another pod CIDR", cidr, node.Name, what)
	}
	hop, port, found := nextHop(prefix, internal, own, attached)
	if !found && len(own) == 0 && Uninitialized(node) {
		return DesiredRoute{}, fmt.Errorf("route pod CIDR %s of node %s: the node is not initialized yet", cidr, node.Name)
	}
	if !found && attached.subnets == nil {
		d.Unroutable[prefix] = true
		return DesiredRoute{}, fmt.Errorf("allow pod CIDR %s of node %s: no %s address to route it to: %s",
			cidr, node.Name, family(prefix.Addr()), describePorts(own))
	}
	if !found {
		d.Unroutable[prefix] = true
		return DesiredRoute{}, fmt.Errorf("route pod CIDR %s of node %s: no %s next hop: %s; the router is attached to %s",
			cidr, node.Name, family(prefix.Addr()), describePorts(own), attached)
	}
	return DesiredRoute{Node: node.Name, CIDR: cidr, Prefix: prefix, NextHop: hop, PortID: port}, nil
}

// nextHop chooses, among the node's addresses of the prefix's family on the
// router's subnets, the first that is an InternalIP of the node, in the order
// of status.addresses; else the lowest.
func nextHop(prefix netip.Prefix, internal []netip.Addr, own []*Port, attached attachment) (netip.Addr, string, bool) {
	candidates := map[netip.Addr]string{}
	for _, port := range own {
		for _, fixed := range port.FixedIPs {
			addr, err := parseAddr(fixed.Address)
			if err != nil || addr.Is4() != prefix.Addr().Is4() || attached.own[addr] {
				continue
			}
			if attached.includes(fixed.SubnetID) {
				candidates[addr] = port.ID
			}
		}
	}
	for _, addr := range internal {
		if port, ok := candidates[addr]; ok {
			return addr, port, true
		}
	}
	var lowest netip.Addr
	for addr := range candidates {
		if !lowest.IsValid() || addr.Less(lowest) {
			lowest = addr
		}
	}
	return lowest, candidates[lowest], lowest.IsValid()
}

// portsOf finds the node's ports: those of its server; if only name and addresses can identify the server, those with
// an InternalIP of the node on a subnet of the router.
func portsOf(node *v1.Node, internal []netip.Addr, ports *portIndex, attached attachment) []*Port {
	if id := nodeidentity.Of(node).Server(func(id string) bool { return len(ports.byDevice[id]) > 0 }); id != "" {
		return ports.byDevice[id]
	}
	var found []*Port
	for _, addr := range internal {
		for _, port := range ports.byAddress[addr] {
			if attached.holds(port, addr) && !slices.Contains(found, port) {
				found = append(found, port)
			}
		}
	}
	return found
}

func internalIPs(node *v1.Node) []netip.Addr {
	var addrs []netip.Addr
	for _, a := range node.Status.Addresses {
		if a.Type != v1.NodeInternalIP {
			continue
		}
		if addr, err := parseAddr(a.Address); err == nil && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// describePorts lists the node's addresses, for the message that none is a next hop.
func describePorts(ports []*Port) string {
	var addrs []string
	for _, port := range ports {
		for _, fixed := range port.FixedIPs {
			addrs = append(addrs, fixed.Address+" (subnet "+fixed.SubnetID+")")
		}
	}
	if len(addrs) == 0 {
		return "no Neutron port of the node is visible to these credentials"
	}
	slices.Sort(addrs)
	return "its ports have " + strings.Join(addrs, ", ")
}
