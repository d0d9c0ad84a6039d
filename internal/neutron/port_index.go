package neutron

import (
	"net/netip"
	"strings"
	"sync"
)

// PortIndex finds ports in one list without a scan. Each table is built when it is first used. The list and the results
// must not be modified. It is safe for concurrent use.
type PortIndex struct {
	All []Port

	byAddress func() map[netip.Addr][]*Port

	byID, byDevice, byGroup, byNetwork, byTrunk, byServerSubnet, byRouterSubnet func() map[string][]*Port
}

// IndexPorts returns the index of a list.
func IndexPorts(ports []Port) *PortIndex {
	return &PortIndex{
		All:            ports,
		byAddress:      portTable(ports, parsedAddresses),
		byID:           portTable(ports, func(p *Port) []string { return []string{p.ID} }),
		byDevice:       portTable(ports, func(p *Port) []string { return []string{strings.ToLower(p.DeviceID)} }),
		byGroup:        portTable(ports, func(p *Port) []string { return p.SecurityGroupIDs }),
		byNetwork:      portTable(ports, func(p *Port) []string { return []string{p.NetworkID} }),
		byTrunk:        portTable(ports, func(p *Port) []string { return []string{p.TrunkParent} }),
		byServerSubnet: portTable(ports, subnetsIf((*Port).OfServer)),
		byRouterSubnet: portTable(ports, subnetsIf((*Port).OfRouter)),
	}
}

// portTable returns a function that builds a table of the ports once. Each port is listed once under each of its keys,
// except under the zero key.
func portTable[K comparable](ports []Port, keys func(*Port) []K) func() map[K][]*Port {
	return sync.OnceValue(func() map[K][]*Port {
		var zero K
		table := map[K][]*Port{}
		for i := range ports {
			port := &ports[i]
			for _, key := range keys(port) {
				if listed := table[key]; key != zero && (len(listed) == 0 || listed[len(listed)-1] != port) {
					table[key] = append(listed, port)
				}
			}
		}
		return table
	})
}

func parsedAddresses(p *Port) (addresses []netip.Addr) {
	for _, ip := range p.FixedIPs {
		if address, err := ParseAddr(ip.Address); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// subnetsIf returns a function that lists the subnets of a port that fits.
func subnetsIf(fits func(*Port) bool) func(*Port) []string {
	return func(p *Port) (ids []string) {
		if !fits(p) {
			return nil
		}
		for _, ip := range p.FixedIPs {
			ids = append(ids, ip.SubnetID)
		}
		return ids
	}
}

// Port returns the port with the ID, or nil.
func (x *PortIndex) Port(id string) *Port {
	if found := x.byID()[id]; len(found) > 0 {
		return found[0]
	}
	return nil
}

// ByAddress returns the ports of each fixed IP address.
func (x *PortIndex) ByAddress() map[netip.Addr][]*Port { return x.byAddress() }

// WithAddress returns the ports that have a fixed IP address.
func (x *PortIndex) WithAddress(address string) []*Port {
	parsed, _ := ParseAddr(address) // no port has an invalid address
	return x.byAddress()[parsed]
}

// OnNetwork returns the ports of a network.
func (x *PortIndex) OnNetwork(id string) []*Port { return x.byNetwork()[id] }

// SubportsOf returns the subports of the trunk that has the given parent port.
func (x *PortIndex) SubportsOf(parentID string) []*Port { return x.byTrunk()[parentID] }

// WithGroup returns the ports that carry a security group.
func (x *PortIndex) WithGroup(id string) []*Port { return x.byGroup()[id] }

// HasDevice reports whether the device has a port.
func (x *PortIndex) HasDevice(id string) bool { return len(x.OfDevice(id)) > 0 }

// HasServersIn reports whether a server has an address in the subnet.
func (x *PortIndex) HasServersIn(subnetID string) bool { return len(x.byServerSubnet()[subnetID]) > 0 }

// OfDevice returns the ports of a server or a router.
func (x *PortIndex) OfDevice(id string) []*Port { return x.byDevice()[strings.ToLower(id)] }

// InterfacesOn returns the ports of routers on a subnet.
func (x *PortIndex) InterfacesOn(subnetID string) []*Port { return x.byRouterSubnet()[subnetID] }
