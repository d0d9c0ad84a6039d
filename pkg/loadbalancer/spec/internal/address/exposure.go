package address

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// checkInternalVIP rejects a new load balancer on an external network if cloud.conf sets internal-lb. It warns if the
// source ranges of an internal Service on such a network allow the internet. Package clients restricts a Service
// without source ranges.
func (p *placer) checkInternalVIP() {
	if !p.needsInternalVIPCheck() {
		return
	}
	b, rejects := &p.result, p.Defaults.InternalLB && p.Facts.Balancer == nil
	if rejects && b.VIP.PortID != "" && p.Facts.Port(b.VIP.PortID) == nil {
		p.report.Reject(p.VIP.Port.Key, b.VIP.PortID, "is not a port of the project, so internal-lb in cloud.conf cannot be enforced", "correct the ID, or remove it")
	}
	for i, vip := range b.VIPs() {
		key := p.VIP.placementKey()
		if i > 0 && p.VIP.AdditionalSubnet.Value != "" {
			key = p.VIP.AdditionalSubnet.Key
		} else if i > 0 && p.Defaults.InternalLB {
			continue // the additional VIP is in the same network as the first VIP
		}
		switch network := p.publicNetworkOf(vip); {
		case !p.Facts.IsExternalNetwork(network), key == "" && p.Defaults.InternalLB:
		case rejects:
			p.report.Reject(key, "", "puts the load balancer on external network "+network+", but internal-lb in cloud.conf makes all Services internal", "choose a private network, or remove it")
		case p.HasSourceRanges && !p.Ranges.BlocksSomeClients(p.result.Families...):
			p.report.Advise(problem.OnExternalNetwork, "the Service is internal, but %s allows all clients, who can reach its load balancer on external network %s without a floating IP; "+
				"if that is not intended, narrow the ranges, or recreate the Service with the %s of a private network", p.Ranges.Key, network, setting.SubnetID)
		}
	}
}

// publicNetworkOf returns the ID of the public network in which the VIP is or could be allocated, or "". With
// internal-lb in cloud.conf, it ignores the subnets that a Service gets without annotations, because the operator chose
// those.
func (p *placer) publicNetworkOf(vip tree.VIP) string {
	subnets := []string{vip.SubnetID}
	if port := p.Facts.Port(vip.PortID); port != nil && vip.SubnetID == "" {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	for _, n := range p.Facts.PublicNetworks() {
		forbidden := func(id string) bool {
			possible := slices.Contains(subnets, id) || vip.SubnetID == "" && vip.NetworkID == n.ID
			return possible && (!p.Defaults.InternalLB || !p.isDefaultVIPSubnet(n.ID, id))
		}
		if slices.ContainsFunc(n.SubnetIDs, forbidden) {
			return n.ID
		}
	}
	return ""
}

// publicIPv4Network returns the ID of the public network in which the IPv4 VIP is or could be allocated, or "".
func (p *placer) publicIPv4Network() string {
	for _, vip := range p.result.VIPs() {
		subnet := p.Facts.Subnet(vip.SubnetID)
		if ips.FamilyOf(vip.Address) == v1.IPv6Protocol || subnet != nil && subnet.IPv6 {
			continue
		}
		if network := p.publicNetworkOf(vip); network != "" {
			return network
		}
		if subnet != nil && neutron.PublicIPv4(neutron.ParseRange(subnet.CIDR)) {
			return subnet.NetworkID
		}
	}
	return ""
}

// mayHaveGlobalVIP reports whether the load balancer has or might get a global IPv6 address.
func (p *placer) mayHaveGlobalVIP() bool {
	if !slices.Contains(p.result.Families, v1.IPv6Protocol) {
		return false
	}
	var known []netip.Prefix
	for _, vip := range p.result.VIPs() {
		known = append(known, neutron.ParseRange(vip.Address))
		if subnet := p.Facts.Subnet(vip.SubnetID); subnet != nil {
			known = append(known, neutron.ParseRange(subnet.CIDR))
		} else if port := p.Facts.Port(vip.PortID); port != nil && vip.Address == "" {
			known = append(known, lists.Map(port.Addresses(), neutron.ParseRange)...)
		}
	}
	known = ips.PrefixesOfFamily(known, v1.IPv6Protocol)
	return len(known) == 0 || slices.ContainsFunc(known, ips.GlobalIPv6)
}

// isDefaultVIPSubnet reports whether a Service without annotations could get its VIP in the subnet.
func (p *placer) isDefaultVIPSubnet(network, subnet string) bool {
	if p.Defaults.SubnetID != "" || p.Defaults.NetworkID != "" {
		return subnet == p.Defaults.SubnetID || network == p.Defaults.NetworkID
	}
	return slices.ContainsFunc(p.Nodes.All, func(n nodes.Node) bool { return p.subnetOfNode(n) == subnet })
}

// isOnDefaultSubnet returns the value of Placement.OnDefaultSubnet.
func (p *placer) isOnDefaultSubnet() bool {
	if !p.Defaults.InternalLB {
		return false
	}
	subnet := p.Facts.Subnet(p.result.IPv4SubnetID)
	return p.VIP.placementKey() == "" || subnet != nil && p.isDefaultVIPSubnet(subnet.NetworkID, subnet.ID)
}
