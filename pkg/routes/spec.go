package routes

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/podcidr"
)

// DesiredRoute is one pod CIDR of one node and its next hop.
type DesiredRoute struct {
	Node string
	// CIDR is the node's own spelling in spec.podCIDRs: the framework compares
	// strings, so a listed route must carry exactly this one.
	CIDR    string
	Prefix  netip.Prefix
	NextHop netip.Addr
	// PortID is the Neutron port that holds the next hop and must allow the prefix. It is "" for an existing route
	// to a node whose ports are not visible.
	PortID string
}

func (r DesiredRoute) key() routeKey { return routeKey{r.Prefix, r.NextHop} }

// Problem is a pod CIDR that cannot be routed at present.
type Problem struct {
	Node, CIDR string
	Err        error
	// Early is true while the node is being initialized, and no port is known to be its server's.
	Early bool
}

func newProblem(node, cidr string, reason error) Problem {
	return Problem{Node: node, CIDR: cidr, Err: fmt.Errorf("route pod CIDR %s of node %s: %w", cidr, node, reason)}
}

// Desired is what the nodes need of the cloud.
type Desired struct {
	ClusterCIDRs []netip.Prefix
	// Wants and Problems together have every pod CIDR of every node that is not foreign once,
	// each sorted by node name.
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
	// candidates are the routes that could serve a pod CIDR, the best first.
	candidates map[nodeCIDR][]DesiredRoute
	// warnings and pools are set by keepWorking.
	warnings []Warning
	pools    map[podcidr.Pool]bool
	// conflicts and foreignRoutes are set by withholdConflicting. foreignRoutes are the routes of others whose next hop
	// decides something, each with whether the router still has it.
	conflicts     []conflict
	foreignRoutes map[routeKey]bool
	// hadRoute are the nodes whose condition says that their routes existed.
	hadRoute map[string]bool
	// portless are the nodes that name a server and have no visible port.
	portless map[string]bool
	// early are the nodes that are being initialized and do not identify their server yet.
	early map[string]bool
	// visible counts the nodes with a visible port.
	visible int
	// mismatchedNodes has a key for each node that does not match the port list, which may therefore be outdated. The key
	// includes the nodeFingerprint, so a node that changes gets a new key.
	mismatchedNodes map[string]bool
}

// spec computes what the nodes need from the existing ports and the subnets of
// the router. It is pure; the order of the nodes does not matter.
func spec(nodes []*v1.Node, clusterCIDRs []netip.Prefix, region string, ports *portIndex, attached attachment) Desired {
	desired := Desired{
		ClusterCIDRs:    clusterCIDRs,
		Addresses:       make(map[netip.Addr]string, len(nodes)),
		PodCIDRs:        make(map[netip.Prefix]string, len(nodes)),
		Unroutable:      map[netip.Prefix]bool{},
		Foreign:         map[string]bool{},
		candidates:      make(map[nodeCIDR][]DesiredRoute, len(nodes)),
		hadRoute:        make(map[string]bool, len(nodes)),
		portless:        map[string]bool{},
		early:           map[string]bool{},
		mismatchedNodes: map[string]bool{},
	}
	// The oldest node comes first: it keeps a pod CIDR that two nodes claim.
	for _, node := range slices.SortedFunc(slices.Values(nodes), compareAge) {
		desired.addNode(node, region, ports, attached)
	}
	desired.sortByNode()
	return desired
}

// compareAge orders nodes from old to young, then by name.
func compareAge(a, b *v1.Node) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

func (d *Desired) sortByNode() {
	slices.SortStableFunc(d.Wants, func(a, b DesiredRoute) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortStableFunc(d.Problems, func(a, b Problem) int { return cmp.Compare(a.Node, b.Node) })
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
		d.addForeign(node)
		return
	default:
		d.portless[node.Name] = true
	}
	d.hadRoute[node.Name] = HadRoute(node)
	matchesPorts := d.addAddresses(node, internal, own) && !hasUnlistedServer(node, ports)
	for _, cidr := range node.Spec.PodCIDRs {
		want, err := d.want(node, cidr, internal, own, ports, attached)
		if err != nil {
			matchesPorts = false
			problem := newProblem(node.Name, cidr, err)
			problem.Early = early
			d.Problems = append(d.Problems, problem)
			continue
		}
		d.Wants = append(d.Wants, want)
	}
	identifiable := !early || len(nodeidentity.Of(node).FromSystemUUID) > 0 || namesServer(node, region)
	if !matchesPorts && identifiable && len(node.Spec.PodCIDRs) > 0 {
		d.addMismatchedNode(node)
	}
}

// hasUnlistedServer reports whether the node's system UUID names a server without ports in the list. The kubelet may
// have moved to a server that is newer than the list.
func hasUnlistedServer(node *v1.Node, ports *portIndex) bool {
	ids := nodeidentity.Of(node).FromSystemUUID
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return len(ports.byDevice[id]) > 0 })
}

func (d *Desired) addMismatchedNode(node *v1.Node) {
	d.mismatchedNodes[node.Name+" "+nodeFingerprint(node)] = true
}

// addForeign protects the routes for the node's pod CIDRs. The node is unknown too: its port may be newer than the list.
func (d *Desired) addForeign(node *v1.Node) {
	for _, cidr := range node.Spec.PodCIDRs {
		d.Foreign[node.Name] = true
		d.addMismatchedNode(node)
		if prefix, err := neutron.ParsePrefix(cidr); err == nil && d.PodCIDRs[prefix] == "" {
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
			if addr, err := neutron.ParseAddr(fixed.Address); err == nil {
				held[addr] = true
				d.Addresses[addr] = node.Name
			}
		}
	}
	matchesPorts := len(own) > 0
	for _, addr := range internal {
		matchesPorts = matchesPorts && held[addr]
		if _, known := d.Addresses[addr]; !known {
			d.Addresses[addr] = node.Name
		}
	}
	return matchesPorts
}

// want computes the desired route for one pod CIDR, or the reason against one. errOutside means that there is no other
// reason.
func (d *Desired) want(node *v1.Node, cidr string, internal []netip.Addr, own []*Port, ports *portIndex, attached attachment) (DesiredRoute, error) {
	prefix, err := neutron.ParsePrefix(cidr)
	if err != nil {
		return DesiredRoute{}, err
	}
	route := DesiredRoute{Node: node.Name, CIDR: cidr, Prefix: prefix}
	writable := routesToPorts(route, internal, own, attached.includes)
	writable = slices.DeleteFunc(writable, func(r DesiredRoute) bool { return attached.own[r.NextHop] })
	candidates := slices.Concat(writable, routesToPorts(route, internal, own, attached.external.hasGatewayOn))
	if len(own) == 0 && isOpen(node) {
		candidates = routesToUnlisted(route, internal, ports)
	}
	d.candidates[nodeCIDR{node.Name, cidr}] = candidates

	if other, claimed := d.PodCIDRs[prefix]; claimed && other != node.Name {
		return DesiredRoute{}, fmt.Errorf("the older node %s %w", other, errClaimed)
	}
	d.PodCIDRs[prefix] = node.Name
	if err := checkUnused(prefix, ports, attached); err != nil {
		d.Unroutable[prefix] = true
		return DesiredRoute{}, err
	}
	switch {
	case len(own) == 0 && Uninitialized(node):
		return DesiredRoute{}, errors.New("the node is not initialized yet")
	case len(writable) == 0:
		d.Unroutable[prefix] = true
		return DesiredRoute{}, noNextHop(prefix, own, attached)
	case !withinAny(prefix, d.ClusterCIDRs):
		return DesiredRoute{}, fmt.Errorf("%w %v (--cluster-cidr)", errOutside, d.ClusterCIDRs)
	}
	return writable[0], nil
}

// checkUnused returns an error if the router reaches addresses in the prefix directly.
func checkUnused(prefix netip.Prefix, ports *portIndex, attached attachment) error {
	const registerAgain = "register the node again so that it gets another pod CIDR (docs/how-to/routes-do-not-work.md#register-a-node-again)"
	if external, found := attached.external.overlap(prefix); found {
		return fmt.Errorf("it overlaps %s of the router's external network, which a route would make "+
			"unreachable; use a cluster CIDR outside that network, or %s", external, registerAgain)
	}
	if what := attached.inUse(prefix, ports); what != "" {
		return fmt.Errorf("%s of the router's network has addresses in it, which a route would make unreachable; "+
			"remove it, or %s", what, registerAgain)
	}
	return nil
}

func noNextHop(prefix netip.Prefix, own []*Port, attached attachment) error {
	if attached.subnets == nil {
		return fmt.Errorf("no %s address to route it to: %s", familyName(prefix.Addr()), describePorts(own))
	}
	return fmt.Errorf("no %s next hop: %s; the router is attached to %s", familyName(prefix.Addr()), describePorts(own), attached)
}

// routesToPorts completes the route with each address of its family that the ports have on some subnets: first the
// node's InternalIPs in the order of status.addresses, then the others, ascending.
func routesToPorts(route DesiredRoute, internal []netip.Addr, own []*Port, onSubnet func(id string) bool) []DesiredRoute {
	var all []DesiredRoute
	for _, port := range own {
		for _, fixed := range port.FixedIPs {
			addr, err := neutron.ParseAddr(fixed.Address)
			if err == nil && addr.Is4() == route.Prefix.Addr().Is4() && onSubnet(fixed.SubnetID) {
				route.NextHop, route.PortID = addr, port.ID
				all = append(all, route)
			}
		}
	}
	place := func(r DesiredRoute) int {
		if at := slices.Index(internal, r.NextHop); at >= 0 {
			return at
		}
		return len(internal)
	}
	slices.SortFunc(all, func(a, b DesiredRoute) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), a.NextHop.Compare(b.NextHop), cmp.Compare(a.PortID, b.PortID))
	})
	return all
}

// routesToUnlisted completes the route with each InternalIP of its family that no visible port has.
func routesToUnlisted(route DesiredRoute, internal []netip.Addr, ports *portIndex) []DesiredRoute {
	var all []DesiredRoute
	for _, addr := range internal {
		if addr.Is4() == route.Prefix.Addr().Is4() && len(ports.byAddress[addr]) == 0 {
			route.NextHop = addr
			all = append(all, route)
		}
	}
	return all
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
		if addr, err := neutron.ParseAddr(a.Address); err == nil && !slices.Contains(addrs, addr) {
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
