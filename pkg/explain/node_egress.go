package explain

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/text"
)

// lacksSNAT reports whether the node's packets for the outside leave its router with a private IPv4 address.
func (f *nodeFacts) lacksSNAT() bool {
	r := f.router()
	hasFloatingIP := slices.ContainsFunc(f.node.Status.Addresses, func(a v1.NodeAddress) bool {
		return a.Type == v1.NodeExternalIP && prefixOf(a.Address).Addr().Is4()
	})
	snatOff := r != nil && r.NoSNAT
	return snatOff && !hasFloatingIP && slices.ContainsFunc(internalIPs(f.node), isPrivateIPv4)
}

func isPrivateIPv4(address string) bool {
	parsed := prefixOf(address).Addr()
	return parsed.Is4() && parsed.IsPrivate()
}

// egressHop is that of a node that lacks SNAT. A private external network may well route the nodes' subnet.
func (f *nodeFacts) egressHop() Hop {
	r := f.router()
	evidence := routerName(r) + " has enable_snat=false"
	if slices.ContainsFunc(r.GatewayIPs, func(ip neutron.FixedIP) bool { return isPrivateIPv4(ip.Address) }) {
		return unchecked(hopEgress, evidence+", so nodes and pods can reach external addresses only if the external network routes their subnet")
	}
	return broken(hopEgress, evidence,
		"With enable_snat=false, packets leave the router with the private addresses of nodes and pods. Replies are lost unless the cloud routes their subnet.",
		"# by default, only your OpenStack administrator can do this:",
		text.Commandf("openstack router set --external-gateway %s --enable-snat %s", r.GatewayNetworkID, r.ID)).asAside()
}
