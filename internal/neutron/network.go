package neutron

import "net/netip"

// Network is a Neutron network.
type Network struct {
	ID, Name  string
	External  bool
	SubnetIDs []string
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
	HostRoutes  []Route
	NameServers []string
}

// Contains reports whether the address is in the subnet.
func (s *Subnet) Contains(address string) bool {
	cidr, _ := netip.ParsePrefix(s.CIDR) // A parse error yields a prefix that contains no address.
	at, err := netip.ParseAddr(address)
	return err == nil && cidr.Contains(at.Unmap())
}
