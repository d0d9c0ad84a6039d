package address

import (
	"cmp"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Input is what Place depends on.
type Input struct {
	Request
	Facts facts.Facts
	Caps  tree.Capabilities
	Nodes nodes.List
	// Ranges are the source ranges. HasSourceRanges is true if the Service itself specifies them.
	Ranges          source.Ranges
	HasSourceRanges bool
	// Published holds the address that the Service's status has for each IP family.
	Published map[v1.IPFamily]string
	// OnlyTCPToNodes is true if every port is a TCP port whose members are nodes.
	OnlyTCPToNodes bool
	// HasListeners is true if the Service has listeners on Facts.Balancer.
	HasListeners bool
	// WasGuest is true if the Service used the load balancer of another Service at the last reconcile.
	WasGuest bool
	// PreviousSubnetID is the subnet that the Service requested for its last load balancer, if it may still use it.
	PreviousSubnetID string
}

// Placement says where the VIPs of a load balancer are, or where they will be created.
type Placement struct {
	VIP            tree.VIP
	AdditionalVIPs []tree.VIP
	// Families are the IP families of the VIPs. There is at least one.
	Families []v1.IPFamily
	// Requested is Request.VIP without a default of cloud.conf that conflicts with the Service's own setting.
	Requested VIPRequest
	// IPv4SubnetID is the subnet of the IPv4 VIP, or "" if it is unknown.
	IPv4SubnetID string
	// PublicIPv4NetworkID is the public network in which the IPv4 VIP is or could be allocated, or "".
	PublicIPv4NetworkID string
	// MayBeGlobalIPv6 is true if the load balancer has or might get a global IPv6 address.
	MayBeGlobalIPv6 bool
	// OnDefaultSubnet is true if cloud.conf sets internal-lb, and no annotation moves the VIP from the default subnet.
	OnDefaultSubnet bool
}

// VIPs returns the primary VIP and the additional VIPs.
func (p *Placement) VIPs() []tree.VIP { return append([]tree.VIP{p.VIP}, p.AdditionalVIPs...) }

// SubnetID returns the subnet ID of the VIP of the IP family, or "".
func (p *Placement) SubnetID(family v1.IPFamily) string {
	for i, vip := range p.VIPs() {
		vipFamily := ips.FamilyOf(vip.Address)
		if vipFamily == "" && i < len(p.Families) {
			vipFamily = p.Families[i]
		}
		if vipFamily == family && vip.SubnetID != "" {
			return vip.SubnetID
		}
	}
	return ""
}

// InIPv4Network reports whether an address is in the network of the load balancer's IPv4 address.
func (p *Placement) InIPv4Network(f facts.Facts, address string) bool {
	vipSubnet := f.Subnet(p.IPv4SubnetID)
	return vipSubnet != nil && slices.ContainsFunc(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == vipSubnet.NetworkID && s.Contains(address) })
}

// placer computes a Placement. Its Input is a copy, from which resolveSubnetNetworkConflict may drop a default.
type placer struct {
	Input
	result Placement
	report problem.Report
}

// Place returns the VIPs of the existing load balancer, or chooses those of a new one.
func Place(in Input) (Placement, problem.Report) {
	p := &placer{Input: in}
	p.resolveSubnetNetworkConflict()
	if actual := in.Facts.Balancer; actual != nil {
		p.copyVIPs(actual)
	} else {
		p.resolveNewVIPs()
	}
	p.result.Requested, p.result.IPv4SubnetID = p.VIP, p.ipv4VIPSubnet()
	p.result.PublicIPv4NetworkID, p.result.MayBeGlobalIPv6 = p.publicIPv4Network(), p.mayHaveGlobalVIP()
	p.result.OnDefaultSubnet = p.isOnDefaultSubnet()
	p.checkVIPFamily()
	p.checkInternalVIP()
	if in.Facts.CreatesBalancer() && p.VIP.Port.Value == "" {
		p.report.Add(CheckSubnet(in.Facts, p.VIP.Subnet))
		p.report.Add(CheckSubnet(in.Facts, p.VIP.AdditionalSubnet))
	}
	return p.result, p.report
}

// copyVIPs keeps the VIPs of the existing load balancer, because they cannot change.
func (p *placer) copyVIPs(actual *tree.Balancer) {
	desiredVIP := func(vip tree.VIP) tree.VIP {
		requested := p.VIP.Addresses[ips.FamilyOf(vip.Address)].Value == vip.Address
		return tree.VIP{NetworkID: vip.NetworkID, SubnetID: vip.SubnetID, Address: vip.Address, Kept: vip.Address != "" && !requested}
	}
	p.result.VIP = desiredVIP(actual.VIP)
	p.result.VIP.PortID = p.VIP.Port.Value
	for _, vip := range actual.AdditionalVIPs {
		p.result.AdditionalVIPs = append(p.result.AdditionalVIPs, desiredVIP(vip))
	}
	p.result.Families = FamiliesOf(actual, p.Families)
	other := ips.OtherFamily(p.result.Families[0])
	if len(p.Families) > 1 && len(p.result.Families) < 2 && p.canHaveAdditionalVIP(other) {
		p.warnAboutMissingFamily(other, "the load balancer was created with one address, and a second one cannot be added later")
	}
}

// FamiliesOf returns the IP families of an existing load balancer. While it has no address, the result is the first of
// the requested families.
func FamiliesOf(actual *tree.Balancer, requested []v1.IPFamily) (families []v1.IPFamily) {
	for _, vip := range actual.VIPs() {
		if family := ips.FamilyOf(vip.Address); family != "" && !slices.Contains(families, family) {
			families = append(families, family)
		}
	}
	if len(families) == 0 {
		return requested[:1]
	}
	return families
}

func (p *placer) warnAboutMissingFamily(missing v1.IPFamily, format string, args ...any) {
	p.report.Notices = append(p.report.Notices, p.MissingFamily(missing, fmt.Sprintf(format, args...)))
}

// ipv4VIPSubnet returns the ID of the subnet that the load balancer's IPv4 VIP is in or will be created in, or "" if it
// is unknown.
func (p *placer) ipv4VIPSubnet() string {
	if p.Facts.Balancer != nil {
		return p.Facts.Balancer.Public().SubnetID
	}
	vip := p.result.VIP
	if vip.PortID == "" {
		return cmp.Or(p.result.SubnetID(v1.IPv4Protocol), p.preferredSubnet(vip.NetworkID, v1.IPv4Protocol))
	}
	if port := p.Facts.Port(vip.PortID); port != nil {
		for _, ip := range port.FixedIPs {
			if vip.Address == ip.Address || vip.Address == "" && ips.FamilyOf(ip.Address) == v1.IPv4Protocol {
				return ip.SubnetID
			}
		}
	}
	return ""
}

// CheckSubnet warns if an annotation refers to a subnet that is about to be used but is not visible to the project.
// Octavia's own error does not mention the annotation, and a wrong member subnet only puts the load balancer in ERROR.
// The Service is not rejected, because some clouds let a project use subnets that it cannot see.
func CheckSubnet(f facts.Facts, configured setting.Value[string]) (report problem.Report) {
	if id := configured.Value; configured.Key != "" && id != "" && len(f.Subnets) > 0 && f.Subnet(id) == nil && !f.IsExternalSubnet(id) {
		report.Warn(problem.SubnetNotFound, "annotation %s names subnet %s, which does not exist or is not visible to the project; correct the ID, see `openstack subnet list`", configured.Key, id)
	}
	return report
}
