package spec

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
func (r *resolver) resolveNewVIPs() {
	if r.vip.port.Value != "" {
		r.resolveVIPOnPort()
		return
	}
	vip, family := r.choosePrimaryVIP()
	r.assignVIPAddress(&vip, family)
	r.desired.Balancer.VIP = vip
	r.vipFamilies = []v1.IPFamily{family}
	if len(r.families) > 1 && r.canHaveAdditionalVIP(ips.OtherFamily(family)) {
		r.resolveAdditionalVIP(ips.OtherFamily(family))
	}
}

// assignVIPAddress sets the address to request for a VIP: the user's choice, or else the Service's previous VIP. If no
// subnet is configured, the user can choose an address from any subnet of the network.
func (r *resolver) assignVIPAddress(vip *tree.VIP, family v1.IPFamily) {
	requested := r.vip.addresses[family]
	public := family == v1.IPv4Protocol && !r.internal
	subnet := r.facts.Subnet(vip.SubnetID)
	if public && r.isOnRequestedPublicNetwork(cmp.Or(vip.SubnetID, r.preferredSubnet(vip.NetworkID, family))) {
		requested = r.floating.address
	}
	if vip.Address = requested.Value; vip.Address == "" {
		published := r.publishedAddresses[family]
		inChosenSubnet := subnet != nil && subnet.Contains(published)
		inSharedNetwork := vip.SubnetID == "" && slices.ContainsFunc(r.facts.SubnetsIn(vip.NetworkID, family), func(s neutron.Subnet) bool {
			return s.Contains(published) && r.facts.IsSharedPublicSubnet(s.ID)
		})
		if !public || inChosenSubnet || inSharedNetwork {
			vip.Address, vip.Kept = published, published != ""
		}
		return
	}
	all := r.facts.SubnetsIn(r.facts.NetworkOf(*vip), family)
	if chosen := vip.SubnetID; chosen != "" && (chosen == r.vip.subnet.Value || chosen == r.vip.additionalSubnet.Value) {
		all = slices.DeleteFunc(all, func(s neutron.Subnet) bool { return s.ID != chosen })
	}
	advice := "use an address in one of them, or choose another subnet with " + setting.SubnetID
	if r.internal {
		advice += "; an internal Service cannot have a floating IP"
	}
	switch at := slices.IndexFunc(all, func(s neutron.Subnet) bool { return s.Contains(vip.Address) }); {
	case len(all) == 0: // no subnet is visible to the project, so Neutron validates the address
	case at < 0:
		r.report.Reject(requested.Key, vip.Address, "is not in any subnet that the load balancer can use: "+formatCIDRs(all), advice)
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
func (r *resolver) resolveVIPOnPort() {
	family := r.families[0]
	vip := tree.VIP{PortID: r.vip.port.Value, Address: r.vip.addresses[family].Value}
	if port := r.facts.Port(vip.PortID); port != nil && vip.Address == "" {
		if len(port.FixedIPs) == 1 {
			family = ips.FamilyOf(port.FixedIPs[0].Address)
		} else if ip := lists.First(port.FixedIPs, func(ip neutron.FixedIP) bool { return ips.FamilyOf(ip.Address) == family }); ip != nil {
			vip.Address = ip.Address
		}
	}
	r.desired.Balancer.VIP, r.vipFamilies = vip, []v1.IPFamily{family}
}

// chooseSubnetFromNodes returns the subnet of the first node, by name, whose Neutron port is known. It prefers nodes
// that become members, and records a problem if it finds no subnet.
func (r *resolver) chooseSubnetFromNodes() string {
	for _, n := range slices.Concat(r.nodes, r.allNodes) {
		if subnet := r.subnetOfNode(n); subnet != "" {
			return subnet
		}
	}
	if r.isWaitingForFirstNode() {
		r.report.Problems = append(r.report.Problems, noNodesProblem)
		return ""
	}
	why := "no port has a node's address"
	if len(r.allNodes) == 0 {
		why = r.noNodesReason
	}
	r.report.Reject("subnet-id", "", "is not set, and cannot be derived from a node, because "+why, "set subnet-id in cloud.conf, in a class or in an annotation, or wait for nodes")
	return ""
}

// subnetOfNode returns the subnet ID of the node's first address in the Service's preferred IP family, or "".
func (r *resolver) subnetOfNode(n node) string {
	return n.neutronPort(r.facts.PortIndex, n.preferredAddress(r.families[0], nil)).subnet
}

// preferredSubnet returns the ID of a subnet with the given network and IP family, or "" if none is visible. It prefers
// a subnet that contains servers, and then the lowest ID.
func (r *resolver) preferredSubnet(networkID string, family v1.IPFamily) string {
	all := r.facts.SubnetsIn(networkID, family)
	if len(all) == 0 {
		return ""
	}
	return cmp.Or(lists.First(all, r.subnetHasServers), &all[0]).ID
}

func (r *resolver) subnetHasServers(subnet neutron.Subnet) bool {
	return r.facts.PortIndex.HasServersIn(subnet.ID)
}

// resolveAdditionalVIP adds the VIP of the second IP family, or a warning if the network has no subnet for it.
func (r *resolver) resolveAdditionalVIP(family v1.IPFamily) {
	b := &r.desired.Balancer
	vip := tree.VIP{SubnetID: cmp.Or(r.vip.additionalSubnet.Value, r.preferredSubnet(r.facts.NetworkOf(b.VIP), family))}
	if vip.SubnetID == "" {
		r.warnAboutMissingIPFamily(family, "there is no %s address: the VIP's network has no subnet of that family", family)
		return
	}
	if subnet := r.facts.Subnet(vip.SubnetID); subnet != nil && ips.FamilyOfSubnet(subnet) != family {
		r.report.Reject(r.vip.additionalSubnet.Key, subnet.ID, "has the same IP family as the subnet of the first address", "specify an "+string(family)+" subnet, or remove it")
	}
	r.assignVIPAddress(&vip, family)
	b.AdditionalVIPs = []tree.VIP{vip}
	r.vipFamilies = append(r.vipFamilies, family)
}

// canHaveAdditionalVIP reports whether Octavia and the provider support additional VIPs, and warns if not.
func (r *resolver) canHaveAdditionalVIP(family v1.IPFamily) bool {
	if !r.caps.Has(tree.AdditionalVIPs) {
		r.warnAboutMissingIPFamily(family, "there is no %s address: it needs %s, but this is %s", family, setting.Requirement(setting.AdditionalSubnetID), problem.DescribeOctavia(r.caps))
	}
	return r.caps.Has(tree.AdditionalVIPs)
}

// placementAnnotationKey returns the key of the annotation that selects the VIP's port, subnet or network, or "".
func (v *vipIntent) placementAnnotationKey() string {
	for _, s := range []setting.Value[string]{v.port, v.subnet, v.network} {
		if s.Key != "" && s.Value != "" {
			return s.Key
		}
	}
	if v.placedByClass {
		return setting.Prefix + setting.Class
	}
	return ""
}

// needsInternalVIPCheck reports whether the Service is internal and its VIP could unintentionally be on a public
// network. If cloud.conf sets internal-lb, the operator's default network is trusted, so the result is true only if the
// Service selects its own port, subnet or network.
func (intent Intent) needsInternalVIPCheck() bool {
	return intent.internal && (!intent.config.InternalLB || intent.vip.placementAnnotationKey() != "" || intent.vip.additionalSubnet.Value != "")
}

// checkInternalVIP rejects a new load balancer on an external network if cloud.conf sets internal-lb. It warns if the
// source ranges of an internal Service on such a network allow the internet. See restrictIPv4Access and restrictIPv6Access
// for a Service without source ranges.
func (r *resolver) checkInternalVIP() {
	if !r.needsInternalVIPCheck() {
		return
	}
	b, rejects := &r.desired.Balancer, r.config.InternalLB && r.facts.Balancer == nil
	if rejects && b.VIP.PortID != "" && r.facts.Port(b.VIP.PortID) == nil {
		r.report.Reject(r.vip.port.Key, b.VIP.PortID, "is not a port of the project, so internal-lb in cloud.conf cannot be enforced", "correct the ID, or remove it")
	}
	for i, vip := range b.VIPs() {
		key := r.vip.placementAnnotationKey()
		if i > 0 && r.vip.additionalSubnet.Value != "" {
			key = r.vip.additionalSubnet.Key
		} else if i > 0 && r.config.InternalLB {
			continue // the additional VIP is in the same network as the first VIP
		}
		switch network := r.publicNetworkOf(vip); {
		case !r.facts.IsExternalNetwork(network), key == "" && r.config.InternalLB:
		case rejects:
			r.report.Reject(key, "", "puts the load balancer on external network "+network+", but internal-lb in cloud.conf makes all Services internal", "choose a private network, or remove it")
		case r.hasSourceRanges && !r.ranges.BlocksSomeClients(r.vipFamilies...):
			r.report.Advise(problem.OnExternalNetwork, "the Service is internal, but %s allows all clients, who can reach its load balancer on external network %s without a floating IP; "+
				"if that is not intended, narrow the ranges, or recreate the Service with the %s of a private network", r.ranges.Key, network, setting.SubnetID)
		}
	}
}

// publicNetworkOf returns the ID of the public network in which the VIP is or could be allocated, or "". With
// internal-lb in cloud.conf, it ignores the subnets that a Service gets without annotations, because the operator chose
// those.
func (r *resolver) publicNetworkOf(vip tree.VIP) string {
	subnets := []string{vip.SubnetID}
	if port := r.facts.Port(vip.PortID); port != nil && vip.SubnetID == "" {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	for _, n := range r.facts.PublicNetworks() {
		forbidden := func(id string) bool {
			possible := slices.Contains(subnets, id) || vip.SubnetID == "" && vip.NetworkID == n.ID
			return possible && (!r.config.InternalLB || !r.isDefaultVIPSubnet(n.ID, id))
		}
		if slices.ContainsFunc(n.SubnetIDs, forbidden) {
			return n.ID
		}
	}
	return ""
}

// isDefaultVIPSubnet reports whether a Service without annotations could get its VIP in the subnet.
func (r *resolver) isDefaultVIPSubnet(network, subnet string) bool {
	if r.config.SubnetID != "" || r.config.NetworkID != "" {
		return subnet == r.config.SubnetID || network == r.config.NetworkID
	}
	return slices.ContainsFunc(r.allNodes, func(n node) bool { return r.subnetOfNode(n) == subnet })
}

// warnAboutUnknownSubnets warns if an annotation refers to a subnet that is about to be used but is not visible to the
// project. Octavia's own error does not mention the annotation, and a wrong member subnet only puts the load balancer
// in ERROR. The Service is not rejected, because some clouds let a project use subnets that it cannot see.
func (r *resolver) warnAboutUnknownSubnets() {
	creates := r.facts.Balancer == nil || r.facts.Balancer.Provisioning == tree.Failed
	check := func(configured setting.Value[string]) {
		if id := configured.Value; configured.Key != "" && id != "" && len(r.facts.Subnets) > 0 && r.facts.Subnet(id) == nil && !r.facts.IsExternalSubnet(id) {
			r.report.Warn(problem.SubnetNotFound, "annotation %s names subnet %s, which does not exist or is not visible to the project; correct the ID, see `openstack subnet list`", configured.Key, id)
		}
	}
	if creates && r.vip.port.Value == "" {
		check(r.vip.subnet)
		check(r.vip.additionalSubnet)
	}
	if creates || r.memberSubnetChanged() {
		check(r.vip.memberSubnetSetting)
	}
}
