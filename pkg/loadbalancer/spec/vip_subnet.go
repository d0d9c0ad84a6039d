package spec

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolveSubnetNetworkConflict handles a subnet-id that is not in the network of network-id, which Octavia rejects. If
// only one of the two is a default from the [LoadBalancer] section of cloud.conf, that default is dropped in favor of
// the setting of the Service or its class. Otherwise a new load balancer is rejected.
func (r *resolver) resolveSubnetNetworkConflict() {
	subnet := r.facts.Subnet(r.vip.subnet.Value)
	if subnet == nil || r.vip.network.Value == "" || subnet.NetworkID == r.vip.network.Value {
		return
	}
	defaultSubnet := r.vip.subnet == setting.Value[string]{Value: r.config.SubnetID}
	defaultNetwork := r.vip.network == setting.Value[string]{Value: r.config.NetworkID}
	switch {
	case defaultSubnet && !defaultNetwork:
		r.vip.subnet = setting.Value[string]{}
	case defaultNetwork && !defaultSubnet:
		r.vip.network = setting.Value[string]{}
	case r.facts.Balancer == nil && r.vip.port.Value == "":
		r.report.Reject(cmp.Or(r.vip.subnet.Key, setting.SubnetID), subnet.ID, "is not in the network of "+r.vip.network.DescribeSource(setting.NetworkID), "correct one of the two, or remove it")
	}
}

// choosePrimaryVIP returns the subnet or network for the primary VIP of a new load balancer, and the VIP's IP family.
// If the subnet is visible, it determines the family.
func (r *resolver) choosePrimaryVIP() (tree.VIP, v1.IPFamily) {
	if previous := r.previousVIPSubnet(); previous != nil {
		return tree.VIP{SubnetID: previous.ID}, ips.FamilyOfSubnet(previous)
	}
	vip := tree.VIP{SubnetID: r.vip.subnet.Value, NetworkID: r.vip.network.Value}
	family := r.families[0]
	switch {
	case vip.SubnetID != "":
	case vip.NetworkID == "":
		vip.SubnetID = r.chooseSubnetFromNodes()
	case r.preferredSubnet(vip.NetworkID, family) == "":
		vip.SubnetID = r.preferredSubnet(vip.NetworkID, ips.OtherFamily(family))
	case slices.Contains(r.families, v1.IPv6Protocol): // given only a network, Octavia would choose an IPv4 subnet
		vip.SubnetID = r.preferredSubnet(vip.NetworkID, family)
	}

	subnet := r.facts.Subnet(vip.SubnetID)
	if subnet == nil {
		return vip, family
	}
	actual := ips.FamilyOfSubnet(subnet)
	sibling := r.preferredSubnet(subnet.NetworkID, family)
	switch {
	case slices.Contains(r.families, actual), r.canForwardAcrossIPFamilies() && r.wantsVIPOfFamily(actual):
	case sibling != "":
		vip.SubnetID = sibling
		return vip, family
	case !r.canForwardAcrossIPFamilies():
		r.report.Reject(cmp.Or(r.vip.placementAnnotationKey(), setting.SubnetID), "", "selects a network without an "+string(family)+" subnet, and only a TCP proxy can forward between IP families",
			"choose a subnet of a family in spec.ipFamilies")
	}
	return vip, actual
}

// previousVIPSubnet returns the subnet of the VIP in the Service's status, or nil if the normal choice of subnet
// applies. It lets a recreated load balancer keep its address even if cloud.conf or the first node has changed.
func (r *resolver) previousVIPSubnet() *neutron.Subnet {
	chooses := r.vip.placementAnnotationKey() != "" || len(r.vip.addresses) > 0
	if chooses || r.lastApplied.SharedWith.HasValue() {
		return nil
	}
	found := lists.Filter(r.facts.Subnets, func(s neutron.Subnet) bool {
		if !s.Contains(r.publishedAddresses[r.families[0]]) || r.facts.IsExternalSubnet(s.ID) {
			return false
		}
		return r.lastApplied.SubnetID.Is(s.ID) && r.exemptions.Allow(&r.config, setting.SubnetID, s.ID) || r.subnetHasNodeAddress(s)
	})
	if len(found) != 1 || found[0].ID == r.vip.subnet.Value {
		return nil
	}
	return &found[0]
}

func (r *resolver) subnetHasNodeAddress(s neutron.Subnet) bool {
	return slices.ContainsFunc(r.allNodes, func(n node) bool { return slices.ContainsFunc(n.addresses, s.Contains) })
}

// canForwardAcrossIPFamilies reports whether every port can forward clients of one IP family to members of the other.
// That requires TCP ports and a provider that proxies connections, which ovn does not. The members must also be nodes:
// an amphora needs an address in the members' family, and pods have no Neutron subnet in which it could get one.
func (r *resolver) canForwardAcrossIPFamilies() bool {
	return r.caps.Provider != tree.OVN && !slices.ContainsFunc(r.ports, func(p port.Port) bool { return p.Key.Transport != tree.TCP || p.UsesPodMembers })
}

// wantsVIPOfFamily reports whether the Service should get a VIP of an IP family that spec.ipFamilies does not
// list. It should if all addresses in its status have that family, or if its settings suggest so (see
// settingsSuggestIPFamily).
func (r *resolver) wantsVIPOfFamily(family v1.IPFamily) bool {
	published := r.publishedAddresses[family] != "" && r.publishedAddresses[ips.OtherFamily(family)] == ""
	return published || r.settingsSuggestIPFamily(family)
}

// settingsSuggestIPFamily reports whether the Service's settings suggest that the user wants a VIP of the IP family,
// for example because all source ranges have that family.
func (r *resolver) settingsSuggestIPFamily(family v1.IPFamily) bool {
	chosen := family == v1.IPv6Protocol && r.vip.placementAnnotationKey() != ""
	return chosen || len(r.ranges.ForFamilies(ips.OtherFamily(family))) == 0
}

// checkVIPFamily warns if the load balancer has no VIP in any IP family of the Service, unless the Service's settings
// suggest that this is intended. It rejects the Service instead if the Service is about to start sharing that load
// balancer and canForwardAcrossIPFamilies is false.
func (r *resolver) checkVIPFamily() {
	actual := r.vipFamilies[0]
	familyMatches := len(r.vipFamilies) > 1 || slices.Contains(r.families, actual)
	translated := r.canForwardAcrossIPFamilies() && r.settingsSuggestIPFamily(actual)
	if familyMatches || translated {
		return
	}
	if r.facts.Shared && !r.canForwardAcrossIPFamilies() && len(r.ownListeners()) == 0 {
		r.report.Reject(setting.LoadBalancerID, "", "names a load balancer without an "+string(r.families[0])+" address, and only a TCP proxy with nodes as members can forward between IP families",
			"specify another load balancer, or remove it")
		return
	}
	r.report.Warn(problem.SingleStack, "there is no %s address: the load balancer is in an %s subnet; recreate the Service with the %s of an %s subnet", r.families[0], actual, setting.SubnetID, r.families[0])
}

// satisfiesSubnetSetting reports whether the load balancer satisfies subnet-id although its primary VIP is in another
// subnet. It does in either of these cases:
//   - An additional VIP is in the requested subnet.
//   - The requested subnet is in the VIP's network, but has an IP family that the load balancer neither has nor needs.
func (r *resolver) satisfiesSubnetSetting(actual *tree.Balancer) bool {
	if slices.ContainsFunc(actual.AdditionalVIPs, func(vip tree.VIP) bool { return vip.SubnetID == r.vip.subnet.Value }) {
		return true
	}
	subnet := r.facts.Subnet(r.vip.subnet.Value)
	if subnet == nil || subnet.NetworkID != r.facts.NetworkOf(actual.VIP) {
		return false
	}
	family := ips.FamilyOfSubnet(subnet)
	return !slices.Contains(r.vipFamilies, family) && !r.settingsSuggestIPFamily(family)
}
