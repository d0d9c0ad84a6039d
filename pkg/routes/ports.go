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

// routerSubnets describes the subnets that the router is attached to. Neutron accepts a next hop only on these subnets
// (validate_routes in neutron/db/extraroute_db.py). Without a router, or during its discovery, subnets is nil and every
// subnet is accepted.
type routerSubnets struct {
	subnets         map[string]netip.Prefix
	routerAddresses map[netip.Addr]bool // the router's own addresses, never next hops
	external        externalNetwork
}

func newRouterSubnets(interfaces []Interface) routerSubnets {
	s := routerSubnets{subnets: map[string]netip.Prefix{}, routerAddresses: map[netip.Addr]bool{}}
	for _, i := range interfaces {
		if prefix, err := neutron.ParsePrefix(i.CIDR); err == nil {
			s.subnets[i.SubnetID] = prefix
		}
		if addr, err := neutron.ParseAddr(i.Address); err == nil {
			s.routerAddresses[addr] = true
		}
	}
	return s
}

// includesSubnet reports whether next hops may be on the subnet.
func (s routerSubnets) includesSubnet(subnetID string) bool {
	_, attached := s.subnets[subnetID]
	return attached || s.subnets == nil
}

// reachesNextHop reports whether Neutron accepts the address as a next hop. The address must be on a subnet of the
// router, and must not be the router's own.
func (s routerSubnets) reachesNextHop(hop netip.Addr) bool {
	if s.routerAddresses[hop] {
		return false
	}
	for _, prefix := range s.subnets {
		if prefix.Contains(hop) {
			return true
		}
	}
	return false
}

// findSubnetOrPortIn looks for a subnet of the router, or a port on such a subnet, whose addresses lie in the prefix.
// It returns "subnet ID" or "port ID", or "" if there is none. Neutron would accept a route for such a prefix, and the
// route would make those addresses unreachable (https://docs.openstack.org/api-ref/network/v2/#extra-routes). A pod
// CIDR may be an unused part of a larger subnet, because its route is more specific than the subnet's, and both work.
func (s routerSubnets) findSubnetOrPortIn(prefix netip.Prefix, ports *portIndex) string {
	found, within := "", false
	for id, subnet := range s.subnets {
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
	return s.findPortIn(prefix, ports)
}

// findPortIn looks for a port that has an address in the prefix on a subnet of the router. It returns "port ID", or ""
// if there is none.
func (s routerSubnets) findPortIn(prefix netip.Prefix, ports *portIndex) string {
	found := ""
	for addr, there := range ports.byAddress {
		if !prefix.Contains(addr) {
			continue
		}
		for _, port := range there {
			if s.portHasAddress(port, addr) && (found == "" || "port "+port.ID < found) {
				found = "port " + port.ID
			}
		}
	}
	return found
}

// portHasAddress reports whether the port has the address on a subnet of the router, including its gateway's subnet. On
// any other subnet, the same address belongs to an unrelated machine.
func (s routerSubnets) portHasAddress(p *Port, addr netip.Addr) bool {
	for _, fixed := range p.FixedIPs {
		if !s.includesSubnet(fixed.SubnetID) && !s.external.hasGatewayOn(fixed.SubnetID) {
			continue
		}
		if got, err := neutron.ParseAddr(fixed.Address); err == nil && got == addr {
			return true
		}
	}
	return false
}

// String lists the subnets for a message: "10.0.0.0/24 (subnet-id), …".
func (s routerSubnets) String() string {
	if len(s.subnets) == 0 {
		return "none"
	}
	var texts []string
	for id, prefix := range s.subnets {
		texts = append(texts, prefix.String()+" ("+id+")")
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
}
