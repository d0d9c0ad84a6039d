package routes

import (
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/neutron"
)

// portIndex finds ports by address and by server. It is built from one port list and is read-only afterwards.
type portIndex struct {
	byID      map[string]*Port
	byDevice  map[string][]*Port
	byAddress map[netip.Addr][]*Port
}

func indexPorts(ports []Port) *portIndex {
	x := &portIndex{
		byID:      make(map[string]*Port, len(ports)),
		byDevice:  make(map[string][]*Port, len(ports)),
		byAddress: make(map[netip.Addr][]*Port, len(ports)),
	}
	for i := range ports {
		p := &ports[i]
		x.byID[p.ID] = p
		if p.DeviceID != "" {
			device := strings.ToLower(p.DeviceID)
			x.byDevice[device] = append(x.byDevice[device], p)
		}
		for _, fixed := range p.FixedIPs {
			if addr, err := neutron.ParseAddr(fixed.Address); err == nil && !slices.Contains(x.byAddress[addr], p) {
				x.byAddress[addr] = append(x.byAddress[addr], p)
			}
		}
	}
	return x
}

// attachment is what the router can reach directly: the only places where Neutron accepts a next hop (validate_routes
// in neutron/db/extraroute_db.py). Without a router, or during its discovery, subnets is nil and any subnet counts.
type attachment struct {
	subnets  map[string]netip.Prefix
	own      map[netip.Addr]bool // the router's own addresses, never next hops
	external externalNetwork
}

func attach(interfaces []Interface) attachment {
	a := attachment{subnets: map[string]netip.Prefix{}, own: map[netip.Addr]bool{}}
	for _, i := range interfaces {
		if prefix, err := neutron.ParsePrefix(i.CIDR); err == nil {
			a.subnets[i.SubnetID] = prefix
		}
		if addr, err := neutron.ParseAddr(i.Address); err == nil {
			a.own[addr] = true
		}
	}
	return a
}

// includes reports whether next hops may be on the subnet.
func (a attachment) includes(subnetID string) bool {
	_, attached := a.subnets[subnetID]
	return attached || a.subnets == nil
}

// reaches reports whether an address may be a next hop.
func (a attachment) reaches(hop netip.Addr) bool {
	if a.own[hop] {
		return false
	}
	for _, prefix := range a.subnets {
		if prefix.Contains(hop) {
			return true
		}
	}
	return false
}

// inUse finds what has addresses in the prefix on a subnet of the router: a whole subnet, or a port; "" if there is
// nothing. Neutron accepts a route for the prefix anyway, which cuts off those addresses
// (https://docs.openstack.org/api-ref/network/v2/#extra-routes). A pod CIDR may be an empty part of a larger subnet:
// the route for it is the more specific one, and both work.
func (a attachment) inUse(prefix netip.Prefix, ports *portIndex) string {
	found, within := "", false
	for id, subnet := range a.subnets {
		switch {
		case !subnet.Overlaps(prefix):
		case subnet.Bits() < prefix.Bits():
			within = true
		case found == "" || "subnet "+id < found:
			found = "subnet " + id
		}
	}
	if found != "" || !within {
		return found
	}
	return a.portWithin(prefix, ports)
}

// portWithin finds a port with an address in the prefix, on a subnet of the router.
func (a attachment) portWithin(prefix netip.Prefix, ports *portIndex) string {
	found := ""
	for addr, there := range ports.byAddress {
		if !prefix.Contains(addr) {
			continue
		}
		for _, port := range there {
			if a.holds(port, addr) && (found == "" || "port "+port.ID < found) {
				found = "port " + port.ID
			}
		}
	}
	return found
}

// holds reports whether the port has the address on a subnet of the router.
// Elsewhere the same address is another machine's.
func (a attachment) holds(p *Port, addr netip.Addr) bool {
	for _, fixed := range p.FixedIPs {
		if !a.includes(fixed.SubnetID) && !a.external.hasGatewayOn(fixed.SubnetID) {
			continue
		}
		if got, err := neutron.ParseAddr(fixed.Address); err == nil && got == addr {
			return true
		}
	}
	return false
}

// String lists the subnets for a message: "10.0.0.0/24 (subnet-id), …".
func (a attachment) String() string {
	if len(a.subnets) == 0 {
		return "none"
	}
	var texts []string
	for id, prefix := range a.subnets {
		texts = append(texts, prefix.String()+" ("+id+")")
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
}
