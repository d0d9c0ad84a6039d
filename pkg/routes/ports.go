package routes

import (
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/neutron"
)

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
func (s routerSubnets) findSubnetOrPortIn(prefix netip.Prefix, ports *neutron.PortIndex) string {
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
func (s routerSubnets) findPortIn(prefix netip.Prefix, ports *neutron.PortIndex) string {
	found := ""
	for addr, there := range ports.ByAddress() {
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

// isOnRouter reports whether the subnet is one of the router, including its gateway's subnet.
func (s routerSubnets) isOnRouter(subnetID string) bool {
	return s.includesSubnet(subnetID) || s.external.hasGatewayOn(subnetID)
}

// portHasAddress reports whether the port has the address on a subnet of the router.
func (s routerSubnets) portHasAddress(p *neutron.Port, addr netip.Addr) bool {
	return hasAddressOn(p, addr, s.isOnRouter)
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
