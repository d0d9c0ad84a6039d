package verify

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

// reportPodsOutsideCIDR looks for nodes whose pods have addresses outside the node's pod CIDRs. If each failed path of
// the fault starts or ends at such a node, and no other cause is proven, it records a finding for these nodes and
// returns true. fault.node need not be among them, because a healthy node seems to receive nothing if only such pods
// send to it.
func (d *diagnosis) reportPodsOutsideCIDR(fault nodeFault) bool {
	ipv6 := fault.paths[0].ipv6()
	var outsideCIDR []*node
	for _, p := range fault.paths {
		ends := lists.Filter([]*node{p.from, p.to}, func(n *node) bool { return d.hasPodsOutsideCIDR(n, ipv6) })
		if len(ends) == 0 {
			return false
		}
		outsideCIDR = appendNew(outsideCIDR, ends...)
	}
	if d.hasProvenCause(fault) {
		return false
	}
	if slices.Contains(outsideCIDR, fault.node) {
		outsideCIDR = []*node{fault.node} // the other nodes may have a tunnel that works
	}
	for _, n := range outsideCIDR {
		d.faultyNodes[n] = true
		cidrs := strings.Join(appendNew([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...), ", ")
		d.add(CheckPods, n, fmt.Sprintf("%s: %s is outside %s", n.Name, firstInFamily(n.serverIPs, ipv6), cidrs), Finding{Reason: DroppedOnTheWay,
			Cause: "The node's pods have addresses outside its pod CIDR, which routes and address pairs do not carry. Without a tunnel or --allow-cluster-cidr, Cilium needs " +
				"ipam.mode=kubernetes and Calico the IPAM HostLocal. With the CNI template, /etc/cni/net.d has the file of an earlier pod CIDR, or of another package.",
			Fix: []text.Command{text.Commandf("underlay explain node %s", n.Name)}})
	}
	return true
}

func (d *diagnosis) hasPodsOutsideCIDR(n *node, ipv6 bool) bool {
	if d.routesOff || n.Spec.PodCIDR == "" {
		return false
	}
	address := firstInFamily(n.serverIPs, ipv6)
	return address.IsValid() && !n.podCIDR(address).IsValid()
}

// hasProvenCause reports whether the API or a traceroute shows the cause of a fault. Pod addresses outside the pod
// CIDRs are only a likely cause, because the network plugin may be able to deliver their packets.
func (d *diagnosis) hasProvenCause(fault nodeFault) bool {
	if d.hopAtFault(fault) != nil {
		return true
	}
	requests := fault.lostRequests()
	if d.summarizeTraces(requests).reachesNode {
		return true
	}
	_, blocked := d.blockedByGroups(fault.paths[0], "udp")
	return blocked && len(requests) == len(fault.paths) && d.senderHasAddressPair(requests[0])
}

// reportMissingAddressPairs records a finding for each node whose port lacks an allowed address pair for its pods, and
// returns the failed paths that this explains.
//
// If the cluster relies on address pairs for the addresses of a network plugin's own IPAM, it considers the pod
// addresses outside the nodes' pod CIDRs. It also considers the nodes whose pod traffic Underlay does not manage at all,
// unless the probes have shown that a tunnel makes address pairs unnecessary.
func (d *diagnosis) reportMissingAddressPairs() (explained map[*path]bool) {
	explained = map[*path]bool{}
	if d.onLink {
		return explained
	}
	reliesOnPairs := d.routesOff || slices.ContainsFunc(d.nodes, d.hasAddressPairOutsidePodCIDRs)
	hasTunnel := slices.ContainsFunc(d.podPaths, d.passesThroughTunnel)
	for _, p := range lists.Filter(d.podPaths, func(p *path) bool { return p.allProtocolsFailed() && !p.sameNode() }) {
		for _, n := range []*node{p.from, p.to} {
			address := firstInFamily(n.serverIPs, p.ipv6())
			port, _ := d.port(n, p.ipv6())
			if port == nil || !address.IsValid() || port.Carries(hostPrefix(address)) {
				continue
			}
			f := d.missingAddressPairCause(n, port, address)
			switch {
			case reliesOnPairs && !n.podCIDR(address).IsValid():
			case !hasTunnel && d.isUnmanaged(n, port, address):
				f.Cause += " If the network plugin is meant to use a tunnel, its agents do not work, or the security groups do not admit the tunnel."
			default:
				continue
			}
			explained[p], d.faultyNodes[n] = true, true
			d.add(CheckPods, n, fmt.Sprintf("%s: port %s does not allow %s", n.Name, port.ID, address), f)
		}
	}
	return explained
}

// passesThroughTunnel reports whether a path within one subnet has an answer although the receiver's port does not allow
// the address of its pod. A path between subnets proves nothing about the others, because Calico's mode CrossSubnet uses
// its tunnel only there.
func (d *diagnosis) passesThroughTunnel(p *path) bool {
	_, senderSubnet := d.port(p.from, p.ipv6())
	port, subnet := d.port(p.to, p.ipv6())
	return !p.sameNode() && !p.allProtocolsFailed() && port != nil && subnet == senderSubnet && !port.Carries(hostPrefix(p.address.Addr()))
}

// isUnmanaged reports whether nothing shows that Underlay manages the pod traffic of a node: there is no route or address
// pair for its pod CIDRs, and package explain reports no fault for the pod CIDR that has the address.
func (d *diagnosis) isUnmanaged(n *node, port *neutron.Port, address netip.Addr) bool {
	if n.podCIDR(address).IsValid() {
		return !d.usesRouterRoute(n, address.Is6()) && d.faultyHop(n, hopsToPods) == nil
	}
	return !slices.ContainsFunc(append([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...), func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && port.Carries(prefix)
	})
}

// hasAddressPairOutsidePodCIDRs reports whether the node's port has an allowed address pair for a pod address that is
// outside the node's pod CIDRs. Such an address comes from the network plugin's own IPAM.
func (d *diagnosis) hasAddressPairOutsidePodCIDRs(n *node) bool {
	return slices.ContainsFunc(n.serverIPs, func(address netip.Addr) bool {
		port, _ := d.port(n, address.Is6())
		return port != nil && !n.podCIDR(address).IsValid() && neutron.PairsCover(port.AddressPairs, hostPrefix(address))
	})
}

func (d *diagnosis) missingAddressPairCause(n *node, port *neutron.Port, address netip.Addr) Finding {
	f := Finding{Reason: VisibleInAPI,
		Cause: "The node's port has no allowed address pair for the addresses of its pods, so Neutron drops their packets unless they use a tunnel.",
		Fix:   []text.Command{text.Commandf("underlay explain node %s", n.Name)}}
	cidr := rangeContaining(d.clusterCIDRs, address)
	if d.usesPodCIDRs {
		cidr = n.podCIDR(address)
	}
	if cidr.IsValid() && !slices.ContainsFunc(d.subnets, cidr.Overlaps) {
		f.Fix = []text.Command{advice.AllowAddresses(port.ID, cidr)}
	}
	return f
}

// podsUsePodCIDRs reports whether all server pods have their addresses from their nodes' pod CIDRs. One node is no proof
// that the network plugin uses them, because its own IPAM can choose such an address by chance.
func (o *observation) podsUsePodCIDRs() bool {
	return !slices.ContainsFunc(o.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.serverIPs, func(address netip.Addr) bool { return !n.podCIDR(address).IsValid() })
	})
}
