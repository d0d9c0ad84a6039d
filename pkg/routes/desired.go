package routes

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// DesiredRoute is one pod CIDR of one node and its next hop.
type DesiredRoute struct {
	Node string
	// CIDR is the exact string from the node's spec.podCIDRs. The framework compares strings, so ListRoutes must return
	// this spelling.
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
	// Early is true if the node is still being initialized and the ports of its server have not been found yet.
	Early bool
}

func newProblem(node, cidr string, reason error) Problem {
	return Problem{Node: node, CIDR: cidr, Err: fmt.Errorf("route pod CIDR %s of node %s: %w", cidr, node, reason)}
}

// Desired is the desired state: the routes that the nodes need, and the reasons why some pod CIDRs cannot have one.
type Desired struct {
	ClusterCIDRs []netip.Prefix
	// Wants are the desired routes, and Problems the pod CIDRs that cannot be routed. Each pod CIDR of a node that is not
	// foreign is in exactly one of them. Both are sorted by node name.
	Wants    []DesiredRoute
	Problems []Problem
	// Foreign has the names of the nodes that have pod CIDRs but run outside this project: no port of the project belongs
	// to them, and their provider ID names no server in the region. Their routes are not managed here.
	Foreign map[string]bool
	// Addresses maps the addresses of all current nodes that are not foreign to the node's name.
	Addresses map[netip.Addr]string
	// PodCIDRs maps the pod CIDRs of all current nodes, routable or not, to the node's name.
	PodCIDRs map[netip.Prefix]string
	// Unroutable are the pod CIDRs of current nodes for which no route can be written. An existing route for such a CIDR
	// is kept, whatever its next hop. There are two cases:
	//
	//   - The CIDR has no known next hop. Its route is kept because the node's port may merely be invisible, and
	//     because there is no better next hop.
	//   - The CIDR contains addresses that are in use on the router's networks. Its route is kept because Neutron
	//     would not restore an overlapping subnet's own route after the removal.
	Unroutable map[netip.Prefix]bool
	// candidates are the possible routes for each pod CIDR, one for each next hop, with the preferred route first.
	candidates map[nodeCIDR][]DesiredRoute
	// warnings describe the pod CIDRs that are routed despite a problem. pools are the address blocks in which this
	// cluster already has pod routes. keepWorkingRoutes sets both.
	warnings []Warning
	pools    map[neutron.PodCIDRPool]bool
	// conflicts are the routes of other owners that block a pod CIDR. foreignRoutes are the routes of other owners that
	// overlap a node's pod CIDR, and whose next hops must therefore be looked up. A value of true means that the router
	// still has the route. withholdConflictingRoutes sets both fields.
	conflicts     []conflict
	foreignRoutes map[routeKey]bool
	// hadRoute is true for the nodes whose NetworkUnavailable condition shows that their routes have existed.
	hadRoute map[string]bool
	// withoutPorts are the nodes whose provider ID names a server, but that have no visible port.
	withoutPorts map[string]bool
	// unidentified are the nodes that are being initialized and whose ports have not been found yet.
	unidentified map[string]bool
	// nodesWithPorts counts the nodes with a visible port.
	nodesWithPorts int
	// mismatchedNodes has a key for each node whose server or addresses are not in the cached port list, or whose pod
	// CIDR gets no route. Such a node suggests that the port list is outdated. The key includes the nodeFingerprint, so a
	// node that changes gets a new key.
	mismatchedNodes map[string]bool
}

// buildDesired computes the desired state from the nodes, the existing ports and the subnets of the router. It is pure,
// and the order of the nodes does not matter.
func buildDesired(nodes []*v1.Node, clusterCIDRs []netip.Prefix, region string, ports *neutron.PortIndex, attached routerSubnets) Desired {
	desired := Desired{
		ClusterCIDRs:    clusterCIDRs,
		Addresses:       make(map[netip.Addr]string, len(nodes)),
		PodCIDRs:        make(map[netip.Prefix]string, len(nodes)),
		Unroutable:      map[netip.Prefix]bool{},
		Foreign:         map[string]bool{},
		candidates:      make(map[nodeCIDR][]DesiredRoute, len(nodes)),
		hadRoute:        make(map[string]bool, len(nodes)),
		withoutPorts:    map[string]bool{},
		unidentified:    map[string]bool{},
		mismatchedNodes: map[string]bool{},
	}
	// Add the oldest node first, so that it keeps a pod CIDR that two nodes claim.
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

func (d *Desired) addNode(node *v1.Node, region string, ports *neutron.PortIndex, attached routerSubnets) {
	internal := internalIPs(node)
	ownPorts := NodePorts(node, ports, attached.isOnRouter)
	early := len(ownPorts) == 0 && nodestate.Uninitialized(node)
	switch {
	case len(ownPorts) > 0:
		d.nodesWithPorts++
	case early:
		d.unidentified[node.Name] = true
	case !hasServerProviderID(node, region):
		d.addForeignNode(node)
		return
	default:
		d.withoutPorts[node.Name] = true
	}
	d.hadRoute[node.Name] = HadRoute(node)
	matchesPorts := d.addAddresses(node, internal, ownPorts) && !hasUnlistedServer(node, ports)
	for _, cidr := range node.Spec.PodCIDRs {
		route, err := d.desiredRoute(node, cidr, internal, ownPorts, ports, attached)
		if err != nil {
			matchesPorts = false
			problem := newProblem(node.Name, cidr, err)
			problem.Early = early
			d.Problems = append(d.Problems, problem)
			continue
		}
		d.Wants = append(d.Wants, route)
	}
	identifiable := !early || len(nodeidentity.Of(node).FromSystemUUID) > 0 || hasServerProviderID(node, region)
	if !matchesPorts && identifiable && len(node.Spec.PodCIDRs) > 0 {
		d.addMismatchedNode(node)
	}
}

// hasUnlistedServer reports whether the node's system UUID names a server that has no port in the port list. The kubelet
// may have moved to a server that was created after the list was read.
func hasUnlistedServer(node *v1.Node, ports *neutron.PortIndex) bool {
	ids := nodeidentity.Of(node).FromSystemUUID
	return len(ids) > 0 && !slices.ContainsFunc(ids, ports.HasDevice)
}

func (d *Desired) addMismatchedNode(node *v1.Node) {
	d.mismatchedNodes[node.Name+" "+nodeFingerprint(node)] = true
}

// addForeignNode records a node that does not run on a server of this project. It marks the node's pod CIDRs as
// unroutable, so that their routes are kept. It also adds the node to mismatchedNodes, so that the ports are listed
// again, because the node's port may simply be newer than the cached port list.
func (d *Desired) addForeignNode(node *v1.Node) {
	for _, cidr := range node.Spec.PodCIDRs {
		d.Foreign[node.Name] = true
		d.addMismatchedNode(node)
		if prefix, err := neutron.ParsePrefix(cidr); err == nil && d.PodCIDRs[prefix] == "" {
			d.PodCIDRs[prefix], d.Unroutable[prefix] = node.Name, true
		}
	}
}

// addAddresses records the node's addresses. It reports whether the node matches the port list, which means that it has
// ports and that they hold all its InternalIP addresses.
func (d *Desired) addAddresses(node *v1.Node, internal []netip.Addr, ownPorts []*neutron.Port) bool {
	held := map[netip.Addr]bool{}
	for _, port := range ownPorts {
		for _, fixed := range port.FixedIPs {
			if addr, err := neutron.ParseAddr(fixed.Address); err == nil {
				held[addr] = true
				d.Addresses[addr] = node.Name
			}
		}
	}
	matchesPorts := len(ownPorts) > 0
	for _, addr := range internal {
		matchesPorts = matchesPorts && held[addr]
		if _, known := d.Addresses[addr]; !known {
			d.Addresses[addr] = node.Name
		}
	}
	return matchesPorts
}

// desiredRoute returns the desired route for one pod CIDR, or the reason why there is none. It also records all
// possible routes for the CIDR in d.candidates. It checks for errOutsideClusterCIDR last, so a caller that gets this
// error knows that nothing else prevents the route.
func (d *Desired) desiredRoute(node *v1.Node, cidr string, internal []netip.Addr, ownPorts []*neutron.Port, ports *neutron.PortIndex, attached routerSubnets) (DesiredRoute, error) {
	prefix, err := neutron.ParsePrefix(cidr)
	if err != nil {
		return DesiredRoute{}, err
	}
	route := DesiredRoute{Node: node.Name, CIDR: cidr, Prefix: prefix}
	writable := routesToPorts(route, node, ownPorts, attached.includesSubnet)
	writable = slices.DeleteFunc(writable, func(r DesiredRoute) bool { return attached.routerAddresses[r.NextHop] })
	candidates := slices.Concat(writable, routesToPorts(route, node, ownPorts, attached.external.hasGatewayOn))
	if len(ownPorts) == 0 && isNetworkAvailable(node) {
		candidates = routesToUnlistedAddresses(route, internal, ports)
	}
	d.candidates[nodeCIDR{node.Name, cidr}] = candidates

	if other, claimed := d.PodCIDRs[prefix]; claimed && other != node.Name {
		return DesiredRoute{}, fmt.Errorf("the older node %s %w", other, errDuplicatePodCIDR)
	}
	d.PodCIDRs[prefix] = node.Name
	if err := checkNoAddressesInUse(prefix, ports, attached); err != nil {
		d.Unroutable[prefix] = true
		return DesiredRoute{}, err
	}
	switch {
	case len(ownPorts) == 0 && nodestate.Uninitialized(node):
		return DesiredRoute{}, errors.New("the node is not initialized yet")
	case len(writable) == 0:
		d.Unroutable[prefix] = true
		return DesiredRoute{}, noNextHopError(prefix, ownPorts, attached)
	case !withinAny(prefix, d.ClusterCIDRs):
		return DesiredRoute{}, fmt.Errorf("%w %v (--cluster-cidr)", errOutsideClusterCIDR, d.ClusterCIDRs)
	}
	return writable[0], nil
}

// checkNoAddressesInUse returns an error if the prefix contains addresses that the router reaches directly, which a route
// for the prefix would make unreachable.
func checkNoAddressesInUse(prefix netip.Prefix, ports *neutron.PortIndex, attached routerSubnets) error {
	const otherPodCIDR = "give the node another pod CIDR (docs/how-to/troubleshoot-nodes-and-routes.md#register-a-node-again)"
	if external, found := attached.external.overlap(prefix); found {
		return fmt.Errorf("it overlaps %s of the router's external network, which a route would make "+
			"unreachable; use a cluster CIDR outside that network, or %s", external, otherPodCIDR)
	}
	if what := attached.findSubnetOrPortIn(prefix, ports); what != "" {
		return fmt.Errorf("%s of the router's network has addresses in it, which a route would make unreachable; "+
			"use a cluster CIDR without these addresses, or %s", what, otherPodCIDR)
	}
	return nil
}

func noNextHopError(prefix netip.Prefix, ownPorts []*neutron.Port, attached routerSubnets) error {
	if attached.subnets == nil {
		return fmt.Errorf("no %s address to route it to: %s", familyName(prefix.Addr()), describePorts(ownPorts))
	}
	return fmt.Errorf("no %s next hop: %s; the router is attached to %s", familyName(prefix.Addr()), describePorts(ownPorts), attached)
}

// routesToPorts returns a copy of the route for each of the NextHops.
func routesToPorts(route DesiredRoute, node *v1.Node, ownPorts []*neutron.Port, onSubnet func(id string) bool) []DesiredRoute {
	return lists.Map(NextHops(node, route.Prefix, ownPorts, onSubnet), func(hop NextHop) DesiredRoute {
		route.NextHop, route.PortID = hop.Address, hop.Port.ID
		return route
	})
}

// routesToUnlistedAddresses returns a copy of the route for each InternalIP that no visible port has, with that address
// as the next hop. It skips addresses of the other IP family.
func routesToUnlistedAddresses(route DesiredRoute, internal []netip.Addr, ports *neutron.PortIndex) []DesiredRoute {
	var all []DesiredRoute
	for _, addr := range internal {
		if addr.Is4() == route.Prefix.Addr().Is4() && len(ports.ByAddress()[addr]) == 0 {
			route.NextHop = addr
			all = append(all, route)
		}
	}
	return all
}

// describePorts lists the ports' addresses for the error message of a node that has no next hop.
func describePorts(ports []*neutron.Port) string {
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
