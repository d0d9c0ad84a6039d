package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// Needs says which lists in Facts are required to resolve an Intent. Each bool stands for the list of the same name.
type Needs struct {
	ExternalNetworks, UsableNetworks, Subnets, Ports bool
	// Port is the ID of a Neutron port that Facts.Ports must include, or "".
	Port string
}

// Needs returns which Neutron resources the caller must list before calling Resolve.
func (intent Intent) Needs() Needs {
	public := !intent.internal && slices.Contains(intent.families, v1.IPv4Protocol)
	searchesNetwork := public && intent.floating.network.Value == ""
	requestsVIP := len(intent.vip.addresses) > 0 && intent.vip.port.Value == ""
	selectsSubnet := public && intent.floating.address.Value == "" && intent.floating.subnets != subnetSelector{}
	hasSubnetAnnotation := intent.vip.subnet.Key != "" || intent.vip.memberSubnetSetting.Key != ""
	forFloatingIP := searchesNetwork || selectsSubnet
	forVIP := requestsVIP || hasSubnetAnnotation || slices.Contains(intent.families, v1.IPv6Protocol)
	forMembers := intent.needsSubnetToChooseNodeAddress() || intent.config.ManageSecurityGroups
	return Needs{
		ExternalNetworks: searchesNetwork || intent.needsInternalVIPCheck(),
		Subnets:          forFloatingIP || forVIP || forMembers,
		Ports:            intent.needsNeutronPorts() || intent.config.InternalLB && intent.needsInternalVIPCheck(),
		Port:             intent.vip.port.Value,
	}
}

// needsNeutronPorts reports whether the nodes' Neutron ports or a user-created VIP port have to be looked up.
func (intent Intent) needsNeutronPorts() bool {
	placed := intent.vip.subnet.Value != "" || intent.vip.network.Value != "" // else the VIP is in the subnet of a node
	return !intent.hasConfiguredMemberSubnet() || !placed || intent.config.ManageSecurityGroups || intent.needsVIPSubnetSearch() || intent.vip.port.Value != ""
}

func (intent Intent) hasConfiguredMemberSubnet() bool {
	return intent.vip.memberSubnet != "" || intent.vip.subnet.Value != ""
}

// needsVIPSubnetSearch reports whether the VIP's network has to be searched for a subnet of a particular IP family.
func (intent Intent) needsVIPSubnetSearch() bool {
	if intent.vip.port.Value != "" {
		return false
	}
	byNetwork := intent.vip.subnet.Value == "" && intent.vip.network.Value != ""
	return len(intent.families) > 1 || byNetwork && intent.families[0] == v1.IPv6Protocol
}

// needsSubnetToChooseNodeAddress reports whether a node has several addresses of the Service's first IP family, and a
// member subnet is configured. The subnet's CIDR is then needed to choose the member address.
func (intent Intent) needsSubnetToChooseNodeAddress() bool {
	return intent.hasConfiguredMemberSubnet() && slices.ContainsFunc(intent.nodes, func(n node) bool { return len(n.addressesOf(intent.families[0])) > 1 })
}
