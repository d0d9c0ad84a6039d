// Package neutron has the objects of Neutron that several features read from one shared list, and the one
// evaluator of security groups and routes.
package neutron

import "strings"

// Port is a Neutron port.
type Port struct {
	ID, Name, NetworkID string
	// DeviceID is the Nova server's UUID for a server's port, and also for a subport of its trunk.
	DeviceID, DeviceOwner string
	// TrunkParent is the id of the parent port when this is a trunk's subport, else "". Only a list
	// shows it.
	TrunkParent string
	Active      bool // status == ACTIVE
	FixedIPs    []FixedIP
	// AddressPairs are the allowed_address_pairs.
	AddressPairs     []AddressPair
	SecurityGroupIDs []string
	// PortSecurity false means that Neutron filters nothing: it refuses address pairs and security
	// groups on the port, and none are needed.
	PortSecurity bool
	Description  string
	Revision     int
}

// FixedIP is one address of a port.
type FixedIP struct{ SubnetID, Address string }

// AddressPair is one entry of a port's allowed_address_pairs.
type AddressPair struct {
	IPAddress string // an address or a CIDR, in Neutron's spelling
	// MACAddress is "" where it is the port's own.
	MACAddress string
}

// OfServer reports whether the port is a server's own, or a subport of a server's trunk.
func (p *Port) OfServer() bool {
	return strings.HasPrefix(p.DeviceOwner, "compute:") || p.DeviceOwner == "trunk:subport"
}

// Addresses returns the fixed IP addresses of the port.
func (p *Port) Addresses() []string {
	addresses := make([]string, 0, len(p.FixedIPs))
	for _, ip := range p.FixedIPs {
		addresses = append(addresses, ip.Address)
	}
	return addresses
}
