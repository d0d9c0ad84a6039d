package spec

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

// newVIPs chooses the addresses of a load balancer that will be created.
func (r *resolver) newVIPs() {
	if r.vip.port.value != "" {
		r.portVIP()
		return
	}
	vip, family := &r.desired.Balancer.VIP, r.families[0]
	r.vipFamilies = []v1.IPFamily{family}
	vip.SubnetID, vip.NetworkID = r.vip.subnet.value, r.vip.network.value
	switch {
	case vip.SubnetID == "" && vip.NetworkID == "":
		vip.SubnetID = r.nodeSubnet()
	case vip.SubnetID == "" && (family == v1.IPv6Protocol || len(r.families) > 1):
		vip.SubnetID = r.subnetIn(vip.NetworkID, family)
	}
	r.assignVIPAddress(vip, family)
	if len(r.families) > 1 && r.canHaveAdditionalVIP(r.families[1]) {
		r.additionalVIP(r.families[1])
	}
}

// assignVIPAddress sets the address to request for a VIP: the one that the user chose, else the Service's current
// address unless that is a floating IP. A user-chosen address may be in another subnet of the network, unless the
// subnet is configured.
func (r *resolver) assignVIPAddress(vip *tree.VIP, family v1.IPFamily) {
	wanted := r.vip.addresses[family]
	public := family == v1.IPv4Protocol && !r.internal
	subnet := r.facts.subnet(vip.SubnetID)
	if public && r.facts.external(cmp.Or(vip.SubnetID, r.subnetIn(vip.NetworkID, family))) {
		wanted = r.floating.address
	}
	if vip.Address = wanted.value; vip.Address == "" {
		if had := r.knownAddresses[family]; !public || subnet != nil && subnet.Contains(had) {
			vip.Address, vip.Kept = had, had != ""
		}
		return
	}
	all := r.facts.subnetsIn(r.facts.networkOf(*vip), family)
	if chosen := vip.SubnetID; chosen != "" && (chosen == r.vip.subnet.value || chosen == r.vip.additionalSubnet.value) {
		all = slices.DeleteFunc(all, func(s tree.Subnet) bool { return s.ID != chosen })
	}
	advice := "use an address in one of them, or choose another subnet with " + subnetID
	if r.internal {
		advice += "; a floating IP needs a Service that is not internal"
	}
	switch at := slices.IndexFunc(all, func(s tree.Subnet) bool { return s.Contains(vip.Address) }); {
	case len(all) == 0: // no subnet is visible: Neutron decides
	case at < 0:
		r.reject(wanted.key, vip.Address, "is in none of the subnets that the load balancer can be in: "+ranges(all), advice)
	case vip.SubnetID != "":
		vip.SubnetID = all[at].ID
	}
}

// ranges lists subnets by their CIDRs.
func ranges(subnets []tree.Subnet) string {
	var all []string
	for _, s := range subnets {
		all = append(all, s.CIDR)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// portVIP sets the VIP on a user-created port. A load balancer uses one of the port's addresses: the requested one; else
// the port's only one; else, since Octavia refuses to choose, the first of the Service's preferred family. Nothing is
// known about a port that is not visible.
// Source: octavia/api/v2/controllers/load_balancer.py, _validate_port_and_fill_or_validate_subnet.
func (r *resolver) portVIP() {
	family := r.families[0]
	vip := tree.VIP{PortID: r.vip.port.value, Address: r.vip.addresses[family].value}
	if port := r.facts.port(vip.PortID); port != nil && vip.Address == "" {
		if len(port.FixedIPs) == 1 {
			family = familyOfText(port.FixedIPs[0].Address)
		} else if ip := first(port.FixedIPs, func(ip tree.FixedIP) bool { return familyOfText(ip.Address) == family }); ip != nil {
			vip.Address = ip.Address
		}
	}
	r.desired.Balancer.VIP, r.vipFamilies = vip, []v1.IPFamily{family}
}

// nodeSubnet is the subnet of the first node, by name, that has a port: of a
// member if there is one.
func (r *resolver) nodeSubnet() string {
	for _, n := range slices.Concat(r.nodes, r.allNodes) {
		if subnet := r.subnetOf(n); subnet != "" {
			return subnet
		}
	}
	why := "no port has a node's address"
	if len(r.allNodes) == 0 {
		why = r.whyNoNodes
	}
	r.reject("subnet-id", "", "is not set, and cannot be derived from a node, because "+why, "set subnet-id in cloud.conf, in a class or in an annotation, or wait for nodes")
	return ""
}

// subnetOf is the subnet of a node's first address, or "".
func (r *resolver) subnetOf(n node) string {
	return r.nodePorts.portOf(n, n.address(r.families[0], nil)).subnet
}

// subnetIn is a subnet of the network in the family: one that nodes are in if
// there is one, else the first by id; "" if none is seen.
func (r *resolver) subnetIn(networkID string, family v1.IPFamily) string {
	all := r.facts.subnetsIn(networkID, family)
	if len(all) == 0 {
		return ""
	}
	return cmp.Or(first(all, r.hasNodes), &all[0]).ID
}

func (r *resolver) hasNodes(subnet tree.Subnet) bool {
	return slices.ContainsFunc(r.facts.Ports, func(p tree.Port) bool {
		return p.OfServer() && slices.ContainsFunc(p.FixedIPs, func(ip tree.FixedIP) bool { return ip.SubnetID == subnet.ID })
	})
}

// additionalVIP adds the address of the second family, or a notice why there is none.
func (r *resolver) additionalVIP(family v1.IPFamily) {
	b := &r.desired.Balancer
	vip := tree.VIP{SubnetID: cmp.Or(r.vip.additionalSubnet.value, r.subnetIn(r.facts.networkOf(b.VIP), family))}
	if vip.SubnetID == "" {
		r.notice(SingleStack, "there is no %s address: the VIP's network has no subnet of that family", family)
		return
	}
	r.assignVIPAddress(&vip, family)
	b.AdditionalVIPs = []tree.VIP{vip}
	r.vipFamilies = append(r.vipFamilies, family)
}

// canHaveAdditionalVIP reports whether this Octavia gives a second address, and adds a notice if not.
func (r *resolver) canHaveAdditionalVIP(family v1.IPFamily) bool {
	if !r.caps.Has(tree.AdditionalVIPs) {
		r.notice(SingleStack, "there is no %s address: it needs %s, but this is %s", family, needs(additionalID), r.describeOctavia())
	}
	return r.caps.Has(tree.AdditionalVIPs)
}

// FloatingSubnet is the subnet of the address that the Service's floating IP will map to; "" where it wants none, or
// where that is not known.
func (intent Intent) FloatingSubnet(f Facts) string {
	r := intent.resolver(f)
	r.balancer()
	if !r.public() || f.external(r.floatingSubnet()) {
		return ""
	}
	return r.floatingSubnet()
}

// public reports whether the Service wants a floating IP and has an IPv4 VIP for it.
func (r *resolver) public() bool {
	return !r.internal && slices.Contains(r.vipFamilies, v1.IPv4Protocol)
}

// floatingSubnet is the subnet of the load balancer's IPv4 address, or "".
func (r *resolver) floatingSubnet() string {
	if r.facts.Balancer != nil {
		return r.facts.Balancer.Public().SubnetID
	}
	vip := r.desired.Balancer.VIP
	if vip.PortID == "" {
		return cmp.Or(r.vipSubnet(v1.IPv4Protocol), r.subnetIn(vip.NetworkID, v1.IPv4Protocol))
	}
	if p := r.facts.port(vip.PortID); p != nil {
		for _, ip := range p.FixedIPs {
			if vip.Address == ip.Address || vip.Address == "" && familyOfText(ip.Address) == v1.IPv4Protocol {
				return ip.SubnetID
			}
		}
	}
	return ""
}

// floatingIP sets the desired floating IP if there is an IPv4 VIP for it.
func (r *resolver) floatingIP() {
	if !r.public() {
		return
	}
	intent := &tree.DesiredFloatingIP{
		Address: r.floating.address.value, Unreachable: r.facts.Gateways.Refused,
		Description: r.cluster.FloatingIPDescription(r.service),
	}
	r.desired.FloatingIP = intent
	if r.floatingIPIsUnusable(intent) {
		return
	}
	if r.inVIPNetwork(intent.Address) {
		r.rejectFloatingIP(intent, Problem{r.floating.address.key, intent.Address, "is in the load balancer's network, which has no floating IPs",
			"make the Service internal with " + internalLB + ", or use the address of a floating IP"})
	}
	networks := r.facts.floatingNetworks()
	intent.NetworkID = r.floatingNetwork(networks)
	switch {
	case intent.NetworkID != "":
		r.floatingSubnets(intent)
	case len(networks) == 0:
		r.notice(NoFloatingNetwork, "no external network with an IPv4 subnet is visible to the project, so no floating IP can be created; set floating-network-id")
	default:
		intent.Unusable = true
		r.notice(NoFloatingNetwork, "no router connects subnet %s to an external network, so there is no floating IP, and the Service shows its address in that subnet; "+
			"to get one, connect the subnet to a router with an external gateway", r.floatingSubnet())
	}
}

// inVIPNetwork reports whether an address is in the network of the load balancer's IPv4 address.
func (r *resolver) inVIPNetwork(address string) bool {
	own := r.facts.subnet(r.floatingSubnet())
	return own != nil && slices.ContainsFunc(r.facts.Subnets, func(s tree.Subnet) bool { return s.NetworkID == own.NetworkID && s.Contains(address) })
}

// floatingNetwork is the network that the floating IP comes from: the configured one, else the one that has the wanted
// address or the chosen subnet, else the first to which a router leads from the load balancer.
func (r *resolver) floatingNetwork(networks []string) string {
	if r.floating.network.value != "" {
		return r.floating.network.value
	}
	for _, s := range r.facts.Subnets {
		asked := r.floating.address.value != "" && s.Contains(r.floating.address.value) || s.ID == r.floating.subnets.id
		if asked && slices.Contains(networks, s.NetworkID) {
			return s.NetworkID
		}
	}
	reachable := r.facts.Gateways.reachable(networks)
	if len(reachable) == 0 && r.floating.address.value != "" {
		reachable = networks // let Neutron report why it fails
	}
	return cmp.Or(reachable...)
}

// floatingIPIsUnusable reports whether no floating IP can lead to the load balancer: it is on an external
// network itself, or on a port where its provider ignores them.
func (r *resolver) floatingIPIsUnusable(intent *tree.DesiredFloatingIP) bool {
	vip := cmp.Or(r.facts.Balancer, &r.desired.Balancer).VIP
	if r.facts.external(r.floatingSubnet()) || r.floating.network.value != "" && vip.NetworkID == r.floating.network.value {
		if b := r.facts.Balancer; b != nil && intent.Address != "" && intent.Address != b.Public().Address {
			r.notice(SettingIsFixed, "%s asks for address %s, but the load balancer has %s, which can only be chosen at creation", r.floating.address.key, intent.Address, b.Public().Address)
		}
		intent.Unusable, intent.Address = true, ""
		return true
	}
	if r.caps.Provider != tree.OVN || r.vip.port.value == "" || vip.PortID != r.vip.port.value {
		return false
	}
	if p := r.facts.port(vip.PortID); p != nil && strings.HasPrefix(p.Name, tree.OVNPort) {
		return false
	}
	intent.Unusable = true
	const why = "names a user-created port, on which the provider ovn ignores floating IPs"
	if intent.Address != "" {
		r.rejectFloatingIP(intent, Problem{r.vip.port.key, "", why, "remove it, or make the Service internal"})
	} else {
		r.notice(SettingNotSupported, "%s %s, so none is attached; remove it to get one", r.vip.port.key, why)
	}
	return true
}

// floatingSubnets chooses the subnets of the network that the floating IP may come from.
func (r *resolver) floatingSubnets(intent *tree.DesiredFloatingIP) {
	choice, network := r.floating.subnets, intent.NetworkID
	switch {
	case choice.id != "":
		intent.SubnetIDs = []string{choice.id}
		if s := r.facts.subnet(choice.id); s != nil && s.NetworkID != network {
			r.rejectFloatingIP(intent, Problem{floatSubnetID, choice.id, "is not a subnet of network " + network, "choose a subnet of that network, or set floating-network-id"})
		}
	case choice.matches() && intent.Address == "":
		if intent.SubnetIDs = choice.match(r.facts.subnetsIn(network, v1.IPv4Protocol)); len(intent.SubnetIDs) == 0 {
			r.rejectFloatingIP(intent, Problem{choice.from(), "", "no IPv4 subnet of network " + network + " has " + choice.String(), "correct the subnet selection in the class, the annotations or cloud.conf"})
		}
	}
}

// rejectFloatingIP records why no floating IP can be created. That is a problem only while
// the Service shows no address.
func (r *resolver) rejectFloatingIP(intent *tree.DesiredFloatingIP, p Problem) {
	if intent.BlockedReason = p.Error(); !r.served {
		r.problems = append(r.problems, p)
	}
}
