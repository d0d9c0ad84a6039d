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
)

// A network plugin with its own IPAM gives the pods of a node addresses from anywhere in the cluster CIDR. No API that is
// read here shows whether its tunnel is still on, so a missing address pair or rule is only a warning.

const causeRulesForPlugin = "Without a tunnel, the nodes' security groups must allow all traffic from the other nodes and from the cluster CIDR. " +
	"With OVN, a rule with a remote group does not match pod addresses. If the tunnel is off, traffic is being lost."

// usesClusterCIDR reports whether the pods of a node may have any address of the cluster CIDRs. Without
// allow-cluster-cidr, that holds for a node that works without a pod CIDR.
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

// podPrefixes returns the prefixes that have the addresses of a node's pods.
func (f *nodeFacts) podPrefixes(node *v1.Node) []netip.Prefix {
	if f.usesClusterCIDR(node) {
		return f.clusterCIDRs
	}
	return podCIDRs(node)
}

// internalPorts returns the ports with an InternalIP address of the node. Before it has one, these are all its ports.
func (f *nodeFacts) internalPorts() []*neutron.Port {
	if peers := f.peersOf[f.node.Name]; len(peers) > 0 {
		return slices.Compact(lists.Map(peers, func(p peer) *neutron.Port { return p.port }))
	}
	return Pointers(f.own)
}

// clusterPairsHop checks whether the node's ports allow the cluster CIDRs.
func (f *nodeFacts) clusterPairsHop() Hop {
	if len(f.clusterCIDRs) == 0 {
		return unchecked(hopPairs, "the cluster CIDR is not known; name it with --cluster-cidr")
	}
	var hops []Hop
	for _, cidr := range f.clusterCIDRs {
		for _, port := range f.internalPorts() {
			if port.Carries(cidr) {
				hops = append(hops, ok(hopPairs, cidr.String()+" is allowed"))
			} else {
				hops = append(hops, f.missingClusterPair(port, cidr))
			}
		}
	}
	h := worst(hops...)
	if keepsTaint := f.config.Route.AllowClusterCIDR && f.uninitialized(); keepsTaint || !h.Faulty() {
		return h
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
			append(fix, "# for all nodes, now and later, set allow-cluster-cidr=true in [Route] of cloud.conf",
				"# if the network plugin needs pod CIDRs, run kube-controller-manager with --allocate-node-cidrs instead")...)
	}
	why := latestMessage(f.warnings.Value, "ClusterCIDRNotAllowed")
	if why != "" {
		fix = []text.Command{text.Commandf("openstack port show -c allowed_address_pairs %s", port.ID), "# remove the cause, and wait for the controller manager or run:", fix[0]}
	}
	return broken(hopPairs, evidence, cmp.Or(why, cause+" If the controller manager is running, it adds the pair within a minute."), fix...)
}

// nodeSubnetIn returns a subnet of the nodes' ports that overlaps a cluster CIDR.
func (n *network) nodeSubnetIn(cidr netip.Prefix) (subnet netip.Prefix, found bool) {
	subnet = n.overlaps.Get(cidr, func() netip.Prefix {
		for _, node := range Pointers(n.nodes) {
			for _, port := range Pointers(portsOf(node, n.portIndex)) {
				for _, ip := range port.FixedIPs {
					if subnet := cmp.Or(n.cidr(ip.SubnetID), prefixOf(ip.Address)); subnet.Overlaps(cidr) {
						return subnet
					}
				}
			}
		}
		return netip.Prefix{}
	})
	return subnet, subnet.IsValid()
}

// pluginRuleHop turns a refusal of traffic that a tunnel would hide into a warning. All have one cause, so that a report
// has the commands for each missing rule.
func pluginRuleHop(refusal Hop) Hop {
	if !refusal.Faulty() || refusal.Cause == causeNoGroup {
		return refusal
	}
	refusal.Cause = causeRulesForPlugin
	return refusal.asWarning()
}
