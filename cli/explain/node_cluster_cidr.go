package explain

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// A network plugin with its own IPAM gives the pods of a node addresses from anywhere in the cluster CIDR. A missing address
// pair or rule is only a warning, unless the settings of the plugin show that its tunnel is off.

const causeRulesForPlugin = causeRulesWithoutTunnel + " If the tunnel is off, traffic is being lost."

// usesClusterCIDR reports whether the pods of a node can get their addresses from the whole of the cluster CIDRs. That
// is true with allow-cluster-cidr, and if the network plugin routes pod traffic for a node that neither has a pod CIDR
// nor waits for one.
func (f *nodeFacts) usesClusterCIDR(node *v1.Node) bool {
	if f.config.Route.AllowClusterCIDR {
		return true
	}
	if !f.pluginRoutes() || len(podCIDRs(node)) > 0 {
		return false
	}
	waitsForPodCIDR := slices.ContainsFunc(node.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeNetworkUnavailable && c.Status == v1.ConditionTrue && c.Reason == "NoRouteCreated"
	})
	return !waitsForPodCIDR || slices.ContainsFunc(f.peersOf[node.Name], func(p peer) bool { return f.hasClusterPair(p.port) })
}

// hasClusterPair reports whether a port has an address pair for a whole cluster CIDR.
func (n *network) hasClusterPair(port *neutron.Port) bool {
	return slices.ContainsFunc(n.clusterCIDRs, func(cidr netip.Prefix) bool { return neutron.PairsCover(port.AddressPairs, cidr) })
}

// podPrefixes returns the CIDRs from which a node's pods get their addresses.
func (f *nodeFacts) podPrefixes(node *v1.Node) []netip.Prefix {
	if f.usesClusterCIDR(node) {
		return f.clusterCIDRs
	}
	return podCIDRs(node)
}

// podTrafficPorts returns the ports of the node that need the address pairs for the cluster CIDRs. Until an
// uninitialized node has an InternalIP, any of its ports may need them.
func (f *nodeFacts) podTrafficPorts() []*neutron.Port {
	own := lists.Pointers(f.ownPorts)
	if ports := routes.PodTrafficPorts(f.node, own); len(ports) > 0 {
		return ports
	}
	return own
}

// clusterPairsHop checks whether the node's ports allow the cluster CIDRs.
func (f *nodeFacts) clusterPairsHop() Hop {
	if len(f.clusterCIDRs) == 0 {
		return unchecked(hopPairs, "the cluster CIDR is not known; name it with --cluster-cidr")
	}
	var hops []Hop
	for _, cidr := range f.clusterCIDRs {
		for _, port := range f.podTrafficPorts() {
			if port.Carries(cidr) {
				hops = append(hops, ok(hopPairs, cidr.String()+" is allowed"))
			} else {
				hops = append(hops, f.missingClusterPair(port, cidr))
			}
		}
	}
	h := mergeWorst(hops...)
	if keepsTaint := f.config.Route.AllowClusterCIDR && f.routesDropped == "" && f.uninitialized(); keepsTaint || !h.Faulty() {
		return h
	}
	if f.tunnelOff {
		return h.degradedIf(true)
	}
	return h.asWarning()
}

func (f *nodeFacts) missingClusterPair(port *neutron.Port, cidr netip.Prefix) Hop {
	evidence := cidr.String() + " is not allowed on port " + port.ID
	if subnet, overlaps := f.nodeSubnetIn(cidr); overlaps {
		return broken(hopPairs, evidence, "The address pair cannot be added, because "+advice.DescribeOverlap(cidr, subnet)+" of a node.",
			"# "+advice.NarrowClusterCIDR)
	}
	if f.uninitialized() && latestMessage(f.warnings.Value, "ClusterCIDRNotAllowed") == "" {
		return affected(hopPairs, evidence, "")
	}
	cause, fix := "Without this allowed address pair, Neutron drops the packets of the node's pods unless they use a tunnel.", []text.Command{advice.AllowAddresses(port.ID, cidr)}
	if !f.config.Route.AllowClusterCIDR {
		return broken(hopPairs, evidence, cause+" The node has no pod CIDR, so the controller manager adds none.",
			append(fix, text.Commandf("# for all nodes, now and later, run the controller manager with --allow-cluster-cidr=%s", joinPrefixes(f.clusterCIDRs)),
				"# if the network plugin needs pod CIDRs, run kube-controller-manager with --allocate-node-cidrs instead")...)
	}
	if f.routesDropped != "" {
		return broken(hopPairs, evidence, cause+" The controller manager adds none, because allow-cluster-cidr is not in effect.", fix...)
	}
	why := latestMessage(f.warnings.Value, "ClusterCIDRNotAllowed")
	if why != "" {
		fix = []text.Command{text.Commandf("openstack port show -c allowed_address_pairs %s", port.ID), "# remove the cause, and wait for the controller manager or run:", fix[0]}
	}
	return broken(hopPairs, evidence, cmp.Or(why, cause+" If the controller manager is running, it adds the pair within a minute."), fix...)
}

// nodeSubnetIn returns a subnet of the nodes' ports that overlaps a cluster CIDR.
func (n *network) nodeSubnetIn(cidr netip.Prefix) (subnet netip.Prefix, found bool) {
	subnet, found = n.overlaps.get(func() map[netip.Prefix]netip.Prefix {
		var ports []*neutron.Port
		for _, node := range lists.Pointers(n.nodes) {
			ports = append(ports, n.portsOf[node.Name]...)
		}
		return routes.OverlappingSubnets(n.clusterCIDRs, ports, n.cidr)
	})[cidr]
	return subnet, found
}

// pluginRuleHop adapts a hop about closed traffic to the network plugin. It is OK if that traffic is known to travel in a
// tunnel, and a warning if it may. All faults get the same cause, so that they are merged into one finding with the
// commands for every missing rule.
func (n *network) pluginRuleHop(self, other *peer, refusal Hop) Hop {
	switch {
	case refusal.Cause == causeNoGroup:
		return refusal
	case n.tunnelOn, n.tunnelBetweenSubnets && self.subnet != other.subnet:
		return ok(hopGroups)
	case !refusal.Faulty():
		return refusal
	case n.tunnelOff:
		refusal.Cause = causeRulesWithoutTunnel
		return refusal.degradedIf(true)
	}
	refusal.Cause = causeRulesForPlugin
	return refusal.asWarning()
}
