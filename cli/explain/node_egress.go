package explain

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
)

// lacksSNAT reports whether the node's packets leave its router with a private IPv4 source address.
func (f *nodeFacts) lacksSNAT() bool {
	r := f.router()
	hasFloatingIP := slices.ContainsFunc(f.node.Status.Addresses, func(a v1.NodeAddress) bool {
		return a.Type == v1.NodeExternalIP && parsePrefix(a.Address).Addr().Is4()
	})
	snatOff := r != nil && r.NoSNAT
	return snatOff && !hasFloatingIP && slices.ContainsFunc(internalIPs(f.node), isPrivateIPv4)
}

func isPrivateIPv4(address string) bool {
	parsed := parsePrefix(address).Addr()
	return parsed.Is4() && parsed.IsPrivate()
}

// egressHop returns the hop for a node without SNAT. It is only unchecked if the external network is private, because
// such a network may route the nodes' subnet.
func (f *nodeFacts) egressHop() Hop {
	r := f.router()
	evidence := routerName(r) + " has enable_snat=false"
	if slices.ContainsFunc(r.GatewayIPs, func(ip neutron.FixedIP) bool { return isPrivateIPv4(ip.Address) }) {
		return unchecked(hopEgress, evidence+", so nodes and pods can reach external addresses only if the external network routes their subnet")
	}
	return broken(hopEgress, evidence,
		"With enable_snat=false, packets leave the router with the private addresses of nodes and pods. Replies are lost unless the cloud routes their subnet.",
		seeManual(manualEgress)).asWarning()
}
