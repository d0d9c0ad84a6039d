package tree

import (
	"cmp"
	"net/netip"
	"strings"

	"underlay/internal/neutron"
)

// FloatingIP is a Neutron floating IP.
// API: https://docs.openstack.org/api-ref/network/v2/#floating-ips-floatingips
type FloatingIP struct {
	ID, Address, NetworkID string
	// PortID and FixedIP are "" while it is attached to nothing.
	PortID, FixedIP string
	Description     string
}

// SecurityGroup is a Neutron security group with its rules.
type SecurityGroup struct {
	ID, Name, Description string
	Rules                 []Rule
	// Stateless: Neutron does not track its connections, and lets no port carry both kinds.
	Stateless bool
}

// Rule is one security group rule. Two rules with equal Match are the same to
// Neutron: it refuses the second (409 SecurityGroupRuleExists).
type Rule struct {
	ID string
	RuleMatch
	Description string
	// RemoteAddressGroupID limits the rule to the addresses of an address group.
	RemoteAddressGroupID string
}

// RuleMatch is what a rule lets through.
type RuleMatch struct {
	Direction        string // ingress, egress
	EtherType        string // IPv4, IPv6
	Protocol         string // tcp, udp, sctp, … or "" for any
	PortMin, PortMax int    // 0: any
	RemotePrefix     string // canonical CIDR, or ""
	RemoteGroupID    string
}

// Compare orders rules by all their fields.
func (r RuleMatch) Compare(other RuleMatch) int {
	return cmp.Or(
		cmp.Compare(r.Direction, other.Direction), cmp.Compare(r.EtherType, other.EtherType), cmp.Compare(r.Protocol, other.Protocol),
		cmp.Compare(r.PortMin, other.PortMin), cmp.Compare(r.PortMax, other.PortMax),
		cmp.Compare(r.RemotePrefix, other.RemotePrefix), cmp.Compare(r.RemoteGroupID, other.RemoteGroupID))
}

// Port is a Neutron port.
type Port = neutron.Port

// FixedIP is one address of a port.
type FixedIP = neutron.FixedIP

// Network is a Neutron network.
type Network struct {
	ID, Name  string
	External  bool
	SubnetIDs []string
}

// Gateways are the external networks to which the routers on a subnet lead.
type Gateways struct {
	// NetworkIDs begins with that of the subnet's default gateway.
	NetworkIDs []string
	// Complete: routers exist, and none connects to another network. A router of another project may not be visible.
	Complete bool
}

// Subnet is a Neutron subnet.
type Subnet struct {
	ID, Name, NetworkID string
	// Gateway is the address of its default gateway, or "".
	Gateway string
	// CIDR is canonical. IPv6 says its family.
	CIDR string
	IPv6 bool
	// Automatic: ports derive their address from their MAC address, and cannot request one.
	Automatic bool
	// SharedPublic: another project shares the subnet, and it has public IPv4 addresses. Its network need not be external.
	SharedPublic bool
	Tags         []string
	// HostRoutes and NameServers are those that DHCP gives to its ports.
	HostRoutes  []neutron.Route
	NameServers []string
}

// Contains reports whether the address is in the subnet.
func (s *Subnet) Contains(address string) bool {
	cidr, _ := netip.ParsePrefix(s.CIDR) // an invalid one contains nothing
	at, err := netip.ParseAddr(address)
	return err == nil && cidr.Contains(at.Unmap())
}

// OutlivesBalancer reports whether a VIP port was created by a user. Octavia names the ports that it creates and deletes
// "octavia-lb-" or "ovn-lb-vip-" and the load balancer's id.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip;
// ovn_octavia_provider/helper.py, create_vip_port.
func OutlivesBalancer(p Port) bool {
	return !strings.HasPrefix(p.Name, "octavia-lb-") && !strings.HasPrefix(p.Name, OVNPort)
}
