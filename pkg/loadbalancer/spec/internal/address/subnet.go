package address

import (
	"cmp"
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

// NoNodes is the problem of a Service whose VIP belongs in the subnet of a node while no node is initialized yet.
var NoNodes = problem.Problem{Key: "nodes", Message: "none is initialized yet", Advice: "the load balancer is created in the subnet of the first node"}

// resolveSubnetNetworkConflict handles a subnet-id that is not in the network of network-id, which Octavia rejects. If
// only one of the two is a default from the [LoadBalancer] section of cloud.conf, that default is dropped in favor of
// the setting of the Service or its class. Otherwise a new load balancer is rejected.
func (p *placer) resolveSubnetNetworkConflict() {
	subnet := p.Facts.Subnet(p.VIP.Subnet.Value)
	if subnet == nil || p.VIP.Network.Value == "" || subnet.NetworkID == p.VIP.Network.Value {
		return
	}
	defaultSubnet := p.VIP.Subnet == setting.Value[string]{Value: p.Defaults.SubnetID}
	defaultNetwork := p.VIP.Network == setting.Value[string]{Value: p.Defaults.NetworkID}
	switch {
	case defaultSubnet && !defaultNetwork:
		p.VIP.Subnet = setting.Value[string]{}
	case defaultNetwork && !defaultSubnet:
		p.VIP.Network = setting.Value[string]{}
	case p.Facts.Balancer == nil && p.VIP.Port.Value == "":
		p.report.Reject(cmp.Or(p.VIP.Subnet.Key, setting.SubnetID), subnet.ID, "is not in the network of "+p.VIP.Network.DescribeSource(setting.NetworkID), "correct one of the two, or remove it")
	}
}

// choosePrimaryVIP returns the subnet or network for the primary VIP of a new load balancer, and the VIP's IP family.
// If the subnet is visible, it determines the family.
func (p *placer) choosePrimaryVIP() (tree.VIP, v1.IPFamily) {
	if previous := p.previousVIPSubnet(); previous != nil {
		return tree.VIP{SubnetID: previous.ID}, ips.FamilyOfSubnet(previous)
	}
	vip := tree.VIP{SubnetID: p.VIP.Subnet.Value, NetworkID: p.VIP.Network.Value}
	family := p.Families[0]
	switch {
	case vip.SubnetID != "":
	case vip.NetworkID == "":
		vip.SubnetID = p.chooseSubnetFromNodes()
	case p.preferredSubnet(vip.NetworkID, family) == "":
		vip.SubnetID = p.preferredSubnet(vip.NetworkID, ips.OtherFamily(family))
	case slices.Contains(p.Families, v1.IPv6Protocol): // given only a network, Octavia would choose an IPv4 subnet
		vip.SubnetID = p.preferredSubnet(vip.NetworkID, family)
	}

	subnet := p.Facts.Subnet(vip.SubnetID)
	if subnet == nil {
		return vip, family
	}
	actual := ips.FamilyOfSubnet(subnet)
	sibling := p.preferredSubnet(subnet.NetworkID, family)
	switch {
	case slices.Contains(p.Families, actual), p.canForwardAcrossIPFamilies() && p.wantsVIPOfFamily(actual):
	case sibling != "":
		vip.SubnetID = sibling
		return vip, family
	case !p.canForwardAcrossIPFamilies():
		p.report.Reject(cmp.Or(p.VIP.placementKey(), setting.SubnetID), "", "selects a network without an "+string(family)+" subnet, and only a TCP proxy can forward between IP families",
			"choose a subnet of a family in spec.ipFamilies")
	}
	return vip, actual
}

// previousVIPSubnet returns the subnet of the VIP in the Service's status, or nil if the normal choice of subnet
// applies. It lets a recreated load balancer keep its address even if cloud.conf or the first node has changed.
func (p *placer) previousVIPSubnet() *neutron.Subnet {
	chooses := p.VIP.placementKey() != "" || len(p.VIP.Addresses) > 0
	if chooses || p.WasGuest {
		return nil
	}
	found := lists.Filter(p.Facts.Subnets, func(s neutron.Subnet) bool {
		if !s.Contains(p.Published[p.Families[0]]) || p.Facts.IsExternalSubnet(s.ID) {
			return false
		}
		return s.ID == p.PreviousSubnetID || p.Nodes.HasAddressIn(s)
	})
	if len(found) != 1 || found[0].ID == p.VIP.Subnet.Value {
		return nil
	}
	return &found[0]
}

// chooseSubnetFromNodes returns the subnet of the first node, by name, whose Neutron port is known. It prefers nodes
// that become members, and records a problem if it finds no subnet.
func (p *placer) chooseSubnetFromNodes() string {
	for _, n := range slices.Concat(p.Nodes.Selected, p.Nodes.All) {
		if subnet := p.subnetOfNode(n); subnet != "" {
			return subnet
		}
	}
	if p.Nodes.AwaitsFirst() {
		p.report.Problems = append(p.report.Problems, NoNodes)
		return ""
	}
	why := "no port has a node's address"
	if len(p.Nodes.All) == 0 {
		why = p.Nodes.NoneReason
	}
	p.report.Reject("subnet-id", "", "is not set, and cannot be derived from a node, because "+why, "set subnet-id in cloud.conf, in a class or in an annotation, or wait for nodes")
	return ""
}

// subnetOfNode returns the subnet ID of the node's first address in the Service's preferred IP family, or "".
func (p *placer) subnetOfNode(n nodes.Node) string {
	return n.NeutronPort(p.Facts.PortIndex, n.PreferredAddress(p.Families[0], nil)).SubnetID
}

// preferredSubnet returns the ID of a subnet with the given network and IP family, or "" if none is visible. It prefers
// a subnet that contains servers, and then the lowest ID.
func (p *placer) preferredSubnet(networkID string, family v1.IPFamily) string {
	all := p.Facts.SubnetsIn(networkID, family)
	if len(all) == 0 {
		return ""
	}
	return cmp.Or(lists.First(all, p.subnetHasServers), &all[0]).ID
}

func (p *placer) subnetHasServers(subnet neutron.Subnet) bool {
	return p.Facts.PortIndex.HasServersIn(subnet.ID)
}
