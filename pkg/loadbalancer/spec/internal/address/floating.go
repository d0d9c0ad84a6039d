package address

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// FloatingInput is what FloatingIP depends on.
type FloatingInput struct {
	Request
	Placement *Placement
	Facts     facts.Facts
	Caps      tree.Capabilities
	// Description is the description of a new floating IP.
	Description string
	// HasIngress is true if the Service has a load balancer ingress in its status. Published holds its addresses.
	HasIngress bool
	Published  map[v1.IPFamily]string
	// LastAddress is the address that the Service published last, even if it has lost it since.
	LastAddress string
	// LastRequest is the entry that RecordFloatingRequest returned at the last reconcile.
	LastRequest stored.Entry[stored.FloatingIPRequest]
	// Attached is true if the load balancer has a floating IP.
	Attached bool
	// MayBeMeantInternal is true if an unknown key may mean that the Service is internal.
	MayBeMeantInternal bool
	// InvalidSetting is the problem of an invalid annotation that selects the address. ForbiddenSubnet is that of an
	// annotation that selects the subnet although cloud.conf forbids it. Either blocks the creation of a floating IP.
	InvalidSetting, ForbiddenSubnet *problem.Problem
}

// Floating is the public IPv4 address of a Service.
type Floating struct {
	// IP is nil if the Service is internal, or has no IPv4 VIP.
	IP *tree.DesiredFloatingIP
	// ReservedAddress is the address that an external Service without an IPv4 VIP requests.
	ReservedAddress string
}

// floatingChooser computes the result of FloatingIP.
type floatingChooser struct {
	FloatingInput
	report problem.Report
}

// FloatingIP returns the desired floating IP of an external Service, and warns if the Service cannot get one.
func FloatingIP(in FloatingInput) (Floating, problem.Report) {
	switch {
	case in.Internal:
		return Floating{}, problem.Report{}
	case !slices.Contains(in.Placement.Families, v1.IPv4Protocol):
		return Floating{ReservedAddress: in.Floating.Address.Value}, problem.Report{}
	}
	c := &floatingChooser{FloatingInput: in}
	desired := &tree.DesiredFloatingIP{Address: in.Floating.Address.Value, Unreachable: in.Facts.Gateways.Refused, Description: in.Description}
	c.choose(desired)
	if c.isWithheld() {
		desired = &tree.DesiredFloatingIP{Unusable: true}
	}
	switch keepsAttached := in.Attached && desired.Address == ""; {
	case in.ForbiddenSubnet != nil && !keepsAttached:
		desired.BlockedReason = in.ForbiddenSubnet.Error()
	case in.InvalidSetting != nil:
		desired.BlockedReason = in.InvalidSetting.Error()
	}
	return Floating{IP: desired}, c.report
}

// FloatingSubnet returns the subnet ID of the VIP to which the Service's floating IP will be attached. It returns "" if
// the Service needs no floating IP, or if the subnet is unknown.
func FloatingSubnet(r Request, p *Placement, f facts.Facts) string {
	if r.Internal || !slices.Contains(p.Families, v1.IPv4Protocol) || r.Floating.isOnRequestedNetwork(f, p.IPv4SubnetID) {
		return ""
	}
	return p.IPv4SubnetID
}

// isOnRequestedNetwork reports whether a VIP in the subnet is already on the public network that the Service
// requests. If the Service requests no particular network, any external network qualifies.
func (r FloatingRequest) isOnRequestedNetwork(f facts.Facts, subnetID string) bool {
	return r.requestsSharedPublicNetwork(f, subnetID) || slices.ContainsFunc(f.ExternalNetworks, func(n neutron.Network) bool {
		wanted := cmp.Or(r.Network.Value, n.ID) == n.ID
		return wanted && n.External && slices.Contains(n.SubnetIDs, subnetID)
	})
}

// choose sets the network and the subnets of the floating IP, or marks it as unusable.
func (c *floatingChooser) choose(desired *tree.DesiredFloatingIP) {
	if c.markIfFloatingIPUnusable(desired) {
		return
	}
	if c.keepsPublishedVIP() {
		desired.Unusable = true
		return
	}
	if c.Placement.InIPv4Network(c.Facts, desired.Address) {
		c.rejectFloatingIP(desired, problem.Problem{
			Key: c.Floating.Address.Key, Value: desired.Address, Message: "is in the load balancer's network, which has no floating IPs",
			Advice: "make the Service internal with " + setting.InternalLB + ", or use the address of a floating IP",
		})
	}
	networks := c.Facts.PossibleFloatingNetworkIDs()
	desired.NetworkID = c.chooseFloatingNetwork(networks)
	desired.Optional = desired.Address == "" && len(c.Facts.Gateways.NetworkIDs) == 0 && c.Facts.IsSharedPublicSubnet(c.Placement.IPv4SubnetID)
	switch {
	case desired.Optional && (desired.NetworkID == "" || slices.Contains(desired.Unreachable, desired.NetworkID)):
		desired.Unusable, desired.NetworkID = true, ""
	case desired.NetworkID != "":
		c.resolveFloatingSubnets(desired)
	case len(networks) == 0:
		c.report.Warn(problem.NoFloatingNetwork, "no external network with an IPv4 subnet is visible to the project, so no floating IP can be created; set floating-network-id")
	default:
		desired.Unusable = true
		c.report.Warn(problem.NoFloatingNetwork, "no router connects subnet %s to an external network, so there is no floating IP, and the Service publishes its private address; "+
			"to get one, connect the subnet to a router with an external gateway", c.Placement.IPv4SubnetID)
	}
}

// chooseFloatingNetwork returns the ID of the network to allocate the floating IP from, or "". networks lists the
// external networks to choose from. In order of preference, the result is the configured network, the network of the
// requested address or subnet, or the first network that a router connects to the VIP.
func (c *floatingChooser) chooseFloatingNetwork(networks []string) string {
	if c.Floating.Network.Value != "" {
		return c.Floating.Network.Value
	}
	for _, s := range c.Facts.Subnets {
		requested := c.Floating.Address.Value != "" && s.Contains(c.Floating.Address.Value) || s.ID == c.Floating.Subnets.ID
		if requested && slices.Contains(networks, s.NetworkID) {
			return s.NetworkID
		}
	}
	reachable := c.Facts.Gateways.ReachableNetworks(networks)
	if len(reachable) == 0 && c.Floating.Address.Value != "" {
		reachable = networks // let Neutron report why it fails
	}
	return cmp.Or(reachable...)
}

// markIfFloatingIPUnusable sets desired.Unusable and returns true if a floating IP cannot work. There are two cases:
//   - The VIP is itself on the network that the floating IP would come from.
//   - The provider is ovn and the VIP port was created by the user. ovn ignores floating IPs on such a port.
func (c *floatingChooser) markIfFloatingIPUnusable(desired *tree.DesiredFloatingIP) bool {
	vip := c.Placement.VIP
	if b := c.Facts.Balancer; b != nil {
		vip = b.VIP
	}
	configured := c.Floating.Network
	inConfiguredNetwork := configured.Value != "" && c.Facts.NetworkOf(vip) == configured.Value
	isPublic := c.Facts.IsExternalNetwork(configured.Value) || c.Facts.IsSharedPublicSubnet(c.Placement.IPv4SubnetID)
	if inConfiguredNetwork && len(c.Facts.ExternalNetworks) > 0 && !isPublic {
		c.report.Warn(problem.NoFloatingNetwork, "%s names the load balancer's own network %s, which is not external, so there is no floating IP, and the Service publishes its private address; "+
			"specify an external network, or make the Service internal", configured.DescribeSource(setting.FloatNetworkID), configured.Value)
	}
	if inConfiguredNetwork || c.Floating.isOnRequestedNetwork(c.Facts, c.Placement.IPv4SubnetID) {
		if b := c.Facts.Balancer; b != nil && desired.Address != "" && desired.Address != b.Public().Address {
			c.report.Warn(problem.SettingIsFixed, "%s requests address %s, but the load balancer has %s, which cannot be changed after creation", c.Floating.Address.Key, desired.Address, b.Public().Address)
		}
		desired.Unusable, desired.Address = true, ""
		return true
	}
	if c.Caps.Provider != tree.OVN || c.VIP.Port.Value == "" || vip.PortID != c.VIP.Port.Value {
		return false
	}
	if p := c.Facts.Port(vip.PortID); p != nil && strings.HasPrefix(p.Name, tree.OVNPort) {
		return false
	}
	desired.Unusable = true
	const why = "names a user-created port, on which the provider ovn ignores floating IPs"
	if desired.Address != "" {
		c.rejectFloatingIP(desired, problem.Problem{Key: c.VIP.Port.Key, Message: why, Advice: "remove it, or make the Service internal"})
	}
	if desired.Address == "" || c.HasIngress {
		c.report.Warn(problem.SettingNotSupported, "%s %s, so none is attached; remove it to get one", c.VIP.Port.Key, why)
	}
	return true
}

// resolveFloatingSubnets chooses the subnets of the network that the floating IP is allowed to come from.
func (c *floatingChooser) resolveFloatingSubnets(desired *tree.DesiredFloatingIP) {
	choice, network := c.Floating.Subnets, desired.NetworkID
	switch {
	case choice.ID != "":
		desired.SubnetIDs = []string{choice.ID}
		if s := c.Facts.Subnet(choice.ID); s != nil && s.NetworkID != network && desired.Address == "" {
			c.rejectSubnetSelector(desired, problem.Problem{Key: setting.FloatSubnetID, Value: choice.ID, Message: "is not a subnet of network " + network, Advice: "choose a subnet of that network, or set floating-network-id"})
		}
	case choice != SubnetSelector{} && desired.Address == "":
		if desired.SubnetIDs = choice.matchingSubnetIDs(c.Facts.SubnetsIn(network, v1.IPv4Protocol)); len(desired.SubnetIDs) == 0 {
			c.rejectSubnetSelector(desired, problem.Problem{Key: choice.settingName(), Message: "no IPv4 subnet of network " + network + " has " + choice.String(), Advice: "correct the subnet selection in the class, the annotations or cloud.conf"})
		}
	}
	for _, id := range desired.SubnetIDs {
		if s := c.Facts.Subnet(id); s != nil {
			desired.CIDRs = append(desired.CIDRs, s.CIDR)
		}
	}
}

// rejectSubnetSelector records why the floating subnet settings match no subnet. It normally records p. If the
// floating-network-id annotation names a network that is not external, it reports that annotation instead, because it
// is the real cause.
func (c *floatingChooser) rejectSubnetSelector(desired *tree.DesiredFloatingIP, p problem.Problem) {
	if configured := c.Floating.Network; configured.Key != "" && len(c.Facts.ExternalNetworks) > 0 && !c.Facts.IsExternalNetwork(desired.NetworkID) {
		p = problem.Problem{Key: configured.Key, Value: desired.NetworkID, Message: "is not an external network", Advice: "choose one from `openstack network list --external`"}
	}
	c.rejectFloatingIP(desired, p)
}

// rejectFloatingIP records why no floating IP can be created. This makes the Service invalid only if it has no
// published address yet.
func (c *floatingChooser) rejectFloatingIP(desired *tree.DesiredFloatingIP, p problem.Problem) {
	if desired.BlockedReason = p.Error(); !c.HasIngress {
		c.report.Problems = append(c.report.Problems, p)
	}
}

// isWithheld reports whether the Service must not get its first floating IP, because an unknown key may mean that it is
// internal. A Service that has published a floating IP gets another one if it loses that.
func (c *floatingChooser) isWithheld() bool {
	if !c.MayBeMeantInternal || c.Attached {
		return false
	}
	last, b := c.LastAddress, c.Facts.Balancer
	wasAtVIP := b != nil && b.Public().Address == last || ips.FamilyOf(last) == v1.IPv4Protocol && c.Placement.InIPv4Network(c.Facts, last)
	return wasAtVIP || b != nil && last == ""
}
