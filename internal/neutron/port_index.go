package neutron

import "sync"

// PortIndex finds ports in one list without a scan. Each table is built when it is first used. The list and the results
// must not be modified. It is safe for concurrent use.
type PortIndex struct {
	All []Port

	byID, byAddress, byDevice, byGroup, byServerSubnet, byRouterSubnet func() map[string][]*Port
}

// IndexPorts returns the index of a list.
func IndexPorts(ports []Port) *PortIndex {
	table := func(keys func(*Port) []string) func() map[string][]*Port {
		return sync.OnceValue(func() map[string][]*Port {
			found := map[string][]*Port{}
			for i := range ports {
				for _, key := range keys(&ports[i]) {
					found[key] = append(found[key], &ports[i])
				}
			}
			return found
		})
	}
	return &PortIndex{
		All:            ports,
		byID:           table(func(p *Port) []string { return []string{p.ID} }),
		byAddress:      table((*Port).Addresses),
		byDevice:       table(func(p *Port) []string { return []string{p.DeviceID} }),
		byGroup:        table(func(p *Port) []string { return p.SecurityGroupIDs }),
		byServerSubnet: table(subnetsIf((*Port).OfServer)),
		byRouterSubnet: table(subnetsIf((*Port).OfRouter)),
	}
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

// WithAddress returns the ports that have a fixed address, which is canonical.
func (x *PortIndex) WithAddress(address string) []*Port { return x.byAddress()[address] }

// WithGroup returns the ports that carry a security group.
func (x *PortIndex) WithGroup(id string) []*Port { return x.byGroup()[id] }

// HasDevice reports whether the device has a port.
func (x *PortIndex) HasDevice(id string) bool { return len(x.byDevice()[id]) > 0 }

// HasServersIn reports whether a server has an address in the subnet.
func (x *PortIndex) HasServersIn(subnetID string) bool { return len(x.byServerSubnet()[subnetID]) > 0 }

// OfDevice returns the ports of a server or a router.
func (x *PortIndex) OfDevice(id string) []*Port { return x.byDevice()[id] }

// InterfacesOn returns the ports of routers on a subnet.
func (x *PortIndex) InterfacesOn(subnetID string) []*Port { return x.byRouterSubnet()[subnetID] }
