package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/cni"
	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/pkg/routes"
)

// pluginTimeout bounds the time for reading the settings of the network plugin.
const pluginTimeout = 10 * time.Second

// podNetworkFacts holds the data for the verdict on the pod network, and collects the results of its checks.
type podNetworkFacts struct {
	*network
	reader *Reader
	plugin *cni.Plugin
	now    time.Time
	nodes  []*nodeFacts
	// pods has the addresses of the running pods by node name, if the controller manager has route settings.
	pods map[string][]podAddress
	// controller has the hops that say whether the controller manager runs, and whether it has applied its cloud.conf.
	controller []Hop

	nodeSubnetCIDRs, allPodRanges lazy[[]netip.Prefix]

	// endpoints has the endpoints of all pools.
	endpoints []*endpoint
	// severalSubnets is true if the nodes of some pool are on more than one subnet.
	severalSubnets bool
	gaps           []gap
	// doubts say why the result of a check is not known.
	doubts []string
	// settlingSteps are the harmless steps that would remove some of the doubts.
	settlingSteps []gap
}

// gap is something that pod traffic without a tunnel needs, and that is missing. losing is true if packets are lost now.
type gap struct {
	Hop
	losing bool
}

// endpoint is the address at which a node receives the packets for its pods in one pool and one IP family.
type endpoint struct {
	peer
	facts *nodeFacts
	// podRanges are the ranges from which the node's pods get their addresses.
	podRanges []netip.Prefix
	// link is the subnet within which the plugin sends directly. It is narrower than the Neutron subnet if the plugin has
	// recorded it so.
	link netip.Prefix
}

// poolTraffic is how the packets of one pool and one IP family travel between the nodes.
type poolTraffic struct {
	cni.Pool
	endpoints []*endpoint
	// mode is the pool's mode or, if that is Tunnel, the mode that it would have without the tunnel.
	mode cni.Mode
	// nodesOn counts the endpoints on each link.
	nodesOn map[netip.Prefix]int
}

// sendsWithoutTunnel reports whether some packets of the endpoint's pods leave its node with their own addresses now.
func (t *poolTraffic) sendsWithoutTunnel(e *endpoint) bool {
	switch t.Mode {
	case cni.Tunnel:
		return false
	case cni.CrossSubnet:
		return t.nodesOn[e.link] > 1
	default:
		return len(t.endpoints) > 1
	}
}

func (f *podNetworkFacts) addGap(h Hop, losing bool) { f.gaps = append(f.gaps, gap{h, losing}) }

// addGapAt adds a gap that concerns the packets of an endpoint's pods. It counts as a loss only if such packets are known
// to travel without a tunnel.
func (f *podNetworkFacts) addGapAt(t *poolTraffic, e *endpoint, h Hop) {
	hasPod := slices.ContainsFunc(f.pods[e.node.Name], func(p podAddress) bool { return slices.ContainsFunc(e.podRanges, p.address.Overlaps) })
	switch {
	case t.Unused && !hasPod:
		f.addGap(h, false)
	case t.sendsWithoutTunnel(e) && t.MayBeUnused && !hasPod:
		f.doubts = append(f.doubts, fmt.Sprintf("it is not known whether pods use the pool %s, for which %s", t.CIDR, h.Evidence))
		f.settlingSteps = append(f.settlingSteps, gap{Hop: h})
	default:
		f.addGap(h, t.sendsWithoutTunnel(e) && f.plugin.NotApplied == "")
	}
}

// needsRouter reports whether packets without a tunnel pass the router. With direct routes, they do so between subnets.
func (t *poolTraffic) needsRouter() bool {
	return t.mode == cni.ViaRouter || t.mode == cni.Direct && len(t.nodesOn) > 1
}

func (f *podNetworkFacts) modeWithoutTunnel() cni.Mode {
	route := f.reader.Config.Route
	return f.plugin.ModeWithoutTunnel(route.Present && !route.AddressPairsOnly)
}

// check fills in gaps and doubts. The gaps are in the order in which the user should close them.
func (f *podNetworkFacts) check() {
	if f.plugin.NotApplied != "" {
		f.doubts = append(f.doubts, f.plugin.NotApplied)
	}
	var all []*poolTraffic
	for _, pool := range f.plugin.Pools {
		for _, family := range []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")} {
			if t := f.poolTraffic(pool, family); len(t.endpoints) > 0 {
				all, f.endpoints = append(all, t), append(f.endpoints, t.endpoints...)
				f.severalSubnets = f.severalSubnets || len(t.nodesOn) > 1
			}
		}
	}
	if len(all) == 0 {
		f.doubts = append(f.doubts, "no node has addresses for pods yet")
		return
	}
	for _, t := range all {
		f.checkRoutes(t)
	}
	managed := f.checkController(slices.ContainsFunc(all, (*poolTraffic).needsRouter))
	for _, t := range all {
		f.checkAddressPairs(t, managed)
	}
	for _, t := range all {
		f.checkGroups(t)
	}
	f.checkPodAddresses()
	if f.plugin.Name == cni.Cilium && f.plugin.TunnelPool() != nil && len(f.podRanges()) == 0 {
		f.doubts = append(f.doubts, "Cilium needs the range of all pods to route without a tunnel; name it with --cluster-cidr")
	}
}

func (f *podNetworkFacts) poolTraffic(pool cni.Pool, family netip.Prefix) *poolTraffic {
	t := &poolTraffic{Pool: pool, mode: pool.Mode, nodesOn: map[netip.Prefix]int{}}
	switch {
	case pool.Mode == cni.Tunnel:
		t.mode = f.modeWithoutTunnel()
	case f.plugin.Name == "" && f.reader.Config.Route.OnLink:
		t.mode = cni.Direct
	}
	for _, node := range f.nodes {
		ranges := lists.Filter(f.rangesOf(node, pool), family.Overlaps)
		if len(ranges) == 0 || node.uninitialized() || node.isJoining() {
			continue
		}
		e := f.endpointOf(node, ranges, t.mode)
		switch {
		case e != nil:
			t.endpoints = append(t.endpoints, e)
			t.nodesOn[e.link]++
		case nodestate.Ready(node.node):
			f.doubts = append(f.doubts, "the address through which node "+node.node.Name+" receives pod traffic is on no visible port")
		}
	}
	return t
}

// rangesOf returns the parts of a pool that the pods of a node can use.
func (f *podNetworkFacts) rangesOf(node *nodeFacts, pool cni.Pool) []netip.Prefix {
	ranges := podCIDRs(node.node)
	switch {
	case f.plugin.OwnIPAM && f.plugin.Blocks == nil:
		return []netip.Prefix{pool.CIDR}
	case f.plugin.OwnIPAM:
		ranges = f.plugin.Blocks[node.node.Name]
	}
	return lists.Filter(ranges, func(r netip.Prefix) bool { return !pool.CIDR.IsValid() || r.Overlaps(pool.CIDR) })
}

// endpointOf returns the address and port at which a node receives packets for its pods in ranges. It returns nil if
// none of the node's ports has that address.
func (f *podNetworkFacts) endpointOf(node *nodeFacts, ranges []netip.Prefix, mode cni.Mode) *endpoint {
	hops := routes.NextHops(node.node, ranges[0], lists.Pointers(node.ownPorts), routes.AnySubnet)
	recorded := lists.First(f.plugin.NodeAddresses(node.node), func(p netip.Prefix) bool { return sameFamily(p, ranges[0]) })
	if mode == cni.ViaRouter {
		address, _ := node.nextHop(ranges[0])
		hops = lists.Filter(hops, func(hop routes.NextHop) bool { return hop.Address.String() == address })
	} else if recorded != nil {
		hops = lists.Filter(hops, func(hop routes.NextHop) bool { return hop.Address == recorded.Addr() })
	}
	if len(hops) == 0 {
		return nil
	}
	address := netip.PrefixFrom(hops[0].Address, hops[0].Address.BitLen())
	subnet := f.cidr(hops[0].SubnetID)
	if !subnet.IsValid() {
		f.doubts = append(f.doubts, "the subnet of node "+node.node.Name+" is not visible")
	}
	e := &endpoint{peer: peer{node.node, hops[0].Port, address, cmp.Or(subnet, address)}, facts: node, podRanges: ranges}
	if e.link = e.subnet; recorded != nil && f.plugin.Name == cni.Calico && mode == cni.CrossSubnet {
		if e.link = recorded.Masked(); !neutron.Within(e.link, e.subnet) && subnet.IsValid() {
			f.doubts = append(f.doubts, fmt.Sprintf("Calico takes %s for the subnet of node %s, but it is %s", e.link, node.node.Name, e.subnet))
		}
	}
	return e
}

// checkRoutes checks the routes to the pods of each endpoint, if they need any.
func (f *podNetworkFacts) checkRoutes(t *poolTraffic) {
	if !t.needsRouter() {
		return
	}
	for _, e := range t.endpoints {
		node := e.facts
		switch {
		case node.routers.Err != nil:
			f.doubts = append(f.doubts, cloud.Text(node.routers.Err))
		case node.usesRouter() && !f.plugin.OwnIPAM:
			f.addRouteGaps(t, e)
		case !slices.ContainsFunc(e.podRanges, func(r netip.Prefix) bool { return !node.hasRoute(r) }):
		case node.router() == nil:
			f.doubts = append(f.doubts, "pod traffic without a tunnel depends on a router that Neutron does not show")
		case t.mode == cni.Direct:
			f.addGapAt(t, e, broken(HopPodNetwork, "the nodes are on several subnets",
				"Direct routes lead only to the nodes of one subnet, and the router has no routes to the pods of the others.",
				"# use the tunnel, or routes on the router: docs/how-to/keep-your-cni-plugin.md#use-routes-on-the-router"))
		default:
			f.addGapAt(t, e, broken(HopPodNetwork, "the router has no route to the pods of node "+node.node.Name,
				"The network plugin has neither a tunnel nor routes of its own, and the controller manager does not route the addresses that it assigns.",
				"# turn the tunnel on again, or use routes on the router: docs/how-to/keep-your-cni-plugin.md#use-routes-on-the-router"))
		}
	}
}

// addRouteGaps adds the faults of a node's router and routes, as the node's path reports them.
func (f *podNetworkFacts) addRouteGaps(t *poolTraffic, e *endpoint) {
	node, ranges := e.facts, e.podRanges
	hops := []Hop{node.cachedRouterHop(), node.routeHop(ranges), node.quotaHop()}
	if fault := first(hops, (*Hop).losesPackets); fault != nil {
		f.addGapAt(t, e, *fault)
	} else if other := first(hops, func(h *Hop) bool { return h.State == Affected || h.State == Unknown }); other != nil && nodestate.Ready(node.node) {
		f.doubts = append(f.doubts, "node "+node.node.Name+": "+other.Evidence)
	}
}

// checkAddressPairs checks the port of each endpoint. managed is true if the controller manager adds the missing pairs.
func (f *podNetworkFacts) checkAddressPairs(t *poolTraffic, managed bool) {
	for _, e := range t.endpoints {
		missing := lists.Filter(e.podRanges, func(r netip.Prefix) bool { return !e.port.Carries(r) })
		losing := t.sendsWithoutTunnel(e)
		if len(missing) == 0 || !managed && !losing { // the step that sets the flag adds the pair
			continue
		}
		evidence := fmt.Sprintf("%s is not allowed on port %s of node %s", missing[0], e.port.ID, e.node.Name)
		cause := "Without a tunnel, Neutron drops the packets of pods whose addresses are not in an allowed address pair of their node's port."
		if _, overlaps := neutron.FirstOverlap(f.nodeSubnets(), missing[0]); overlaps {
			f.addGapAt(t, e, broken(HopPodNetwork, evidence, cause, "# turn the tunnel on again, or narrow the range"))
			continue
		}
		if why := latestMessage(e.facts.warnings.Value, "ClusterCIDRNotAllowed", "AddressPairLimitReached"); why != "" {
			cause = why
		}
		pairs := lists.Map(missing, func(r netip.Prefix) netip.Prefix { return f.pairFor(r, managed) })
		f.addGapAt(t, e, broken(HopPodNetwork, evidence, cause, advice.AllowAddresses(e.port.ID, slices.Compact(pairs)...)))
	}
}

// pairFor returns the address pair that the controller manager adds, or would add, for a range of a node.
func (f *podNetworkFacts) pairFor(r netip.Prefix, managed bool) netip.Prefix {
	if managed && f.reader.Config.Route.AllowClusterCIDR {
		if whole, found := neutron.FirstOverlap(f.clusterCIDRs, r); found {
			return whole
		}
	}
	return r
}

// checkPodAddresses looks for running pods whose addresses are in none of their node's ranges, as after the deletion of a
// pool.
func (f *podNetworkFacts) checkPodAddresses() {
	byNode := map[string][]*endpoint{}
	for _, e := range f.endpoints {
		byNode[e.node.Name] = append(byNode[e.node.Name], e)
	}
	for _, node := range f.nodes {
		own := byNode[node.node.Name]
		stray := lists.First(f.pods[node.node.Name], func(p podAddress) bool {
			return !slices.ContainsFunc(own, func(e *endpoint) bool { return slices.ContainsFunc(e.podRanges, p.address.Overlaps) })
		})
		if stray != nil && len(own) > 0 {
			f.doubts = append(f.doubts, fmt.Sprintf("pod %s has the address %s, which is in none of the ranges of node %s", stray.pod, stray.address.Addr(), node.node.Name))
			return
		}
	}
}

// nodeSubnets returns the CIDRs of all subnets on which a node has a port.
func (f *podNetworkFacts) nodeSubnets() []netip.Prefix {
	return f.nodeSubnetCIDRs.get(func() []netip.Prefix {
		all := sets.New[netip.Prefix]()
		for _, ports := range f.portsOf {
			for _, port := range ports {
				for _, ip := range port.FixedIPs {
					all.Insert(cmp.Or(f.cidr(ip.SubnetID), parsePrefix(ip.Address)))
				}
			}
		}
		return slices.SortedFunc(slices.Values(all.UnsortedList()), netip.Prefix.Compare)
	})
}
