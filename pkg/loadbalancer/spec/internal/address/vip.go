package address

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolveNewVIPs chooses the addresses of a load balancer that will be created.
func (p *placer) resolveNewVIPs() {
	if p.VIP.Port.Value != "" {
		p.resolveVIPOnPort()
		return
	}
	vip, family := p.choosePrimaryVIP()
	p.assignVIPAddress(&vip, family)
	p.result.VIP = vip
	p.result.Families = []v1.IPFamily{family}
	if len(p.Families) > 1 && p.canHaveAdditionalVIP(ips.OtherFamily(family)) {
		p.resolveAdditionalVIP(ips.OtherFamily(family))
	}
}

// assignVIPAddress sets the address to request for a VIP: the user's choice, or else the Service's previous VIP. If no
// subnet is configured, the user can choose an address from any subnet of the network.
func (p *placer) assignVIPAddress(vip *tree.VIP, family v1.IPFamily) {
	requested := p.VIP.Addresses[family]
	public := family == v1.IPv4Protocol && !p.Internal
	subnet := p.Facts.Subnet(vip.SubnetID)
	if public && p.Floating.isOnRequestedNetwork(p.Facts, cmp.Or(vip.SubnetID, p.preferredSubnet(vip.NetworkID, family))) {
		requested = p.Floating.Address
	}
	if vip.Address = requested.Value; vip.Address == "" {
		published := p.Published[family]
		inChosenSubnet := subnet != nil && subnet.Contains(published)
		inSharedNetwork := vip.SubnetID == "" && slices.ContainsFunc(p.Facts.SubnetsIn(vip.NetworkID, family), func(s neutron.Subnet) bool {
			return s.Contains(published) && p.Facts.IsSharedPublicSubnet(s.ID)
		})
		if !public || inChosenSubnet || inSharedNetwork {
			vip.Address, vip.Kept = published, published != ""
		}
		return
	}
	all := p.Facts.SubnetsIn(p.Facts.NetworkOf(*vip), family)
	if chosen := vip.SubnetID; chosen != "" && (chosen == p.VIP.Subnet.Value || chosen == p.VIP.AdditionalSubnet.Value) {
		all = slices.DeleteFunc(all, func(s neutron.Subnet) bool { return s.ID != chosen })
	}
	advice := "use an address in one of them, or choose another subnet with " + setting.SubnetID
	if p.Internal {
		advice += "; an internal Service cannot have a floating IP"
	}
	switch at := slices.IndexFunc(all, func(s neutron.Subnet) bool { return s.Contains(vip.Address) }); {
	case len(all) == 0: // no subnet is visible to the project, so Neutron validates the address
	case at < 0:
		p.report.Reject(requested.Key, vip.Address, "is not in any subnet that the load balancer can use: "+formatCIDRs(all), advice)
	case vip.SubnetID != "":
		vip.SubnetID = all[at].ID
	}
}

func formatCIDRs(subnets []neutron.Subnet) string {
	return strings.Join(lists.Unique(lists.Map(subnets, func(s neutron.Subnet) string { return s.CIDR })), ", ")
}

// resolveVIPOnPort places the VIP on a user-created Neutron port. If the port has several addresses, Octavia does not
// choose one. Unless the Service requests an address, this function therefore picks the port's first address in the
// Service's preferred IP family. If the project cannot see the port, the VIP is assumed to have that family.
// Source: octavia/api/v2/controllers/load_balancer.py, _validate_port_and_fill_or_validate_subnet.
func (p *placer) resolveVIPOnPort() {
	family := p.Families[0]
	vip := tree.VIP{PortID: p.VIP.Port.Value, Address: p.VIP.Addresses[family].Value}
	if port := p.Facts.Port(vip.PortID); port != nil && vip.Address == "" {
		if len(port.FixedIPs) == 1 {
			family = ips.FamilyOf(port.FixedIPs[0].Address)
		} else if ip := lists.First(port.FixedIPs, func(ip neutron.FixedIP) bool { return ips.FamilyOf(ip.Address) == family }); ip != nil {
			vip.Address = ip.Address
		}
	}
	p.result.VIP, p.result.Families = vip, []v1.IPFamily{family}
}

// resolveAdditionalVIP adds the VIP of the second IP family, or a warning if the network has no subnet for it.
func (p *placer) resolveAdditionalVIP(family v1.IPFamily) {
	b := &p.result
	vip := tree.VIP{SubnetID: cmp.Or(p.VIP.AdditionalSubnet.Value, p.preferredSubnet(p.Facts.NetworkOf(b.VIP), family))}
	if vip.SubnetID == "" {
		p.warnAboutMissingFamily(family, "there is no %s address: the VIP's network has no subnet of that family", family)
		return
	}
	if subnet := p.Facts.Subnet(vip.SubnetID); subnet != nil && ips.FamilyOfSubnet(subnet) != family {
		p.report.Reject(p.VIP.AdditionalSubnet.Key, subnet.ID, "has the same IP family as the subnet of the first address", "specify an "+string(family)+" subnet, or remove it")
	}
	p.assignVIPAddress(&vip, family)
	b.AdditionalVIPs = []tree.VIP{vip}
	p.result.Families = append(p.result.Families, family)
}

// canHaveAdditionalVIP reports whether Octavia and the provider support additional VIPs, and warns if not.
func (p *placer) canHaveAdditionalVIP(family v1.IPFamily) bool {
	if !p.Caps.Has(tree.AdditionalVIPs) {
		p.warnAboutMissingFamily(family, "there is no %s address: it needs %s, but this is %s", family, setting.Requirement(setting.AdditionalSubnetID), problem.DescribeOctavia(p.Caps))
	}
	return p.Caps.Has(tree.AdditionalVIPs)
}

// checkVIPFamily warns if the load balancer has no VIP in any IP family of the Service, unless the Service's settings
// suggest that this is intended. It rejects the Service instead if the Service is about to start sharing that load
// balancer and canForwardAcrossIPFamilies is false.
func (p *placer) checkVIPFamily() {
	actual := p.result.Families[0]
	familyMatches := len(p.result.Families) > 1 || slices.Contains(p.Families, actual)
	translated := p.canForwardAcrossIPFamilies() && p.settingsSuggestIPFamily(actual)
	if familyMatches || translated {
		return
	}
	if p.Facts.Shared && !p.canForwardAcrossIPFamilies() && !p.HasListeners {
		p.report.Reject(setting.LoadBalancerID, "", "names a load balancer without an "+string(p.Families[0])+" address, and only a TCP proxy with nodes as members can forward between IP families",
			"specify another load balancer, or remove it")
		return
	}
	p.report.Warn(problem.SingleStack, "there is no %s address: the load balancer is in an %s subnet; recreate the Service with the %s of an %s subnet", p.Families[0], actual, setting.SubnetID, p.Families[0])
}

// canForwardAcrossIPFamilies reports whether every port can forward clients of one IP family to members of the other.
// That requires TCP ports and a provider that proxies connections, which ovn does not. The members must also be nodes:
// an amphora needs an address in the members' family, and pods have no Neutron subnet in which it could get one.
func (in *Input) canForwardAcrossIPFamilies() bool {
	return in.Caps.Provider != tree.OVN && in.OnlyTCPToNodes
}

// wantsVIPOfFamily reports whether the Service should get a VIP of an IP family that spec.ipFamilies does not
// list. It should if all addresses in its status have that family, or if its settings suggest so (see
// settingsSuggestIPFamily).
func (in *Input) wantsVIPOfFamily(family v1.IPFamily) bool {
	published := in.Published[family] != "" && in.Published[ips.OtherFamily(family)] == ""
	return published || in.settingsSuggestIPFamily(family)
}

// settingsSuggestIPFamily reports whether the Service's settings suggest that the user wants a VIP of the IP family,
// for example because all source ranges have that family.
func (in *Input) settingsSuggestIPFamily(family v1.IPFamily) bool {
	chosen := family == v1.IPv6Protocol && in.VIP.placementKey() != ""
	return chosen || len(in.Ranges.ForFamilies(ips.OtherFamily(family))) == 0
}
