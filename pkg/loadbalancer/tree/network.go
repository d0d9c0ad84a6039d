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
	// PortID and FixedIP are empty if the floating IP is unattached.
	PortID, FixedIP string
	Description     string
}

// SecurityGroup is a Neutron security group with its rules.
type SecurityGroup struct {
	ID, Name, Description string
	Rules                 []Rule
	// Stateless is true if Neutron does not track connections for the group. A port cannot have both stateful and
	// stateless groups.
	Stateless bool
}

// Rule is one security group rule. Neutron treats two rules with an equal RuleMatch as duplicates, and rejects the
// second (409 SecurityGroupRuleExists).
type Rule struct {
	ID string
	RuleMatch
	Description string
	// RemoteAddressGroupID limits the rule to the addresses of an address group.
	RemoteAddressGroupID string
	// CreatedWithGroup is true if the rule has the same creation time as its group.
	CreatedWithGroup bool
}

// RuleMatch describes the traffic that a security group rule allows.
type RuleMatch struct {
	Direction        string // ingress, egress
	EtherType        string // IPv4, IPv6
	Protocol         string // tcp, udp, sctp, … or "" for any
	PortMin, PortMax int    // 0 for any port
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

// Gateways lists the external networks that the routers on a subnet are connected to.
type Gateways struct {
	// NetworkIDs are the IDs of the external networks. The network behind the subnet's default gateway comes first.
	NetworkIDs []string
	// Complete is true if the subnet has routers and NetworkIDs is known to list all their external networks. It is
	// false, for example, if one of the routers belongs to another project and cannot be read.
	Complete bool
}

// Subnet is a Neutron subnet.
type Subnet struct {
	ID, Name, NetworkID string
	// Gateway is the address of the subnet's default gateway, or "" if it has none.
	Gateway string
	// CIDR is the address range in canonical form.
	CIDR string
	IPv6 bool
	// Automatic is true if ports derive their IP address from their MAC address, and cannot request a specific address.
	Automatic bool
	// SharedPublic is true if the subnet is shared by another project and has public IPv4 addresses. Its network need
	// not be external.
	SharedPublic bool
	Tags         []string
	// HostRoutes and NameServers are announced to the subnet's ports by DHCP.
	HostRoutes  []neutron.Route
	NameServers []string
}

// Contains reports whether the address is in the subnet.
func (s *Subnet) Contains(address string) bool {
	cidr, _ := netip.ParsePrefix(s.CIDR) // A parse error yields a prefix that contains no address.
	at, err := netip.ParseAddr(address)
	return err == nil && cidr.Contains(at.Unmap())
}

// OutlivesBalancer reports whether a VIP port was created by a user, and so is not deleted with the load balancer. The
// ports that Octavia creates are named "octavia-lb-" or "ovn-lb-vip-", followed by the load balancer's ID.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip;
// ovn_octavia_provider/helper.py, create_vip_port.
func OutlivesBalancer(p Port) bool {
	return !strings.HasPrefix(p.Name, "octavia-lb-") && !strings.HasPrefix(p.Name, OVNPort)
}
