package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// AddressesOf returns the IP addresses and VIP port IDs that a step uses, sorted, so that the caller can lock them.
// guarded is true if another Service could take one of them first, or if the step writes any floating IP. The caller
// must then call StillRight just before it applies the step.
func AddressesOf(desired *tree.Desired, s step.Step) (addresses []string, guarded bool) {
	if create, ok := s.(CreateLoadBalancer); ok {
		for _, vip := range create.Desired.VIPs() {
			addresses = append(addresses, vip.Address, vip.PortID)
		}
	}
	address, floating := floatingIPOf(s)
	if floating && desired.FloatingIP != nil {
		// The step also depends on the requested address: the old floating IP must not be removed while another Service
		// is taking the requested one.
		addresses = append(addresses, desired.FloatingIP.Address)
	}
	addresses = lists.Filter(append(addresses, address), func(address string) bool { return address != "" })
	return lists.Unique(addresses), floating || len(addresses) > 0
}

// floatingIPOf returns the address of the floating IP that a step writes. The address is "" if the step lets Neutron
// allocate it. ok is false if the step does not write a floating IP.
func floatingIPOf(s step.Step) (address string, ok bool) {
	switch s := s.(type) {
	case CreateFloatingIP:
		return s.Intent.Address, true
	case AttachFloatingIP:
		return s.Address, true
	case MoveFloatingIP:
		return s.Address, true
	case DetachFloatingIP:
		return s.Address, true
	case DescribeFloatingIP:
		return s.Address, true
	case DeleteFloatingIP:
		return s.Address, true
	default:
		return "", false
	}
}

// StillRight reports whether a step is still valid, given that another Service may have taken one of its addresses
// since it was planned. planned is the state from which the step was computed, and now is the latest state. Call it
// only for steps that AddressesOf reports as guarded.
func StillRight(s step.Step, desired tree.Desired, planned, now tree.Actual) bool {
	if step.Is[CreateLoadBalancer](s) {
		addresses, _ := AddressesOf(&desired, s)
		return !slices.ContainsFunc(addresses, func(address string) bool { return now.Claims.To[address].Denied != "" })
	}
	if move, ok := s.(MoveFloatingIP); ok {
		return !slices.ContainsFunc(now.FloatingIPs, func(f tree.FloatingIP) bool { return f.ID == move.ID && f.PortID != move.FromPortID })
	}
	actual := planned
	actual.FloatingIPs = now.FloatingIPs
	actual.Claims = now.Claims
	actions := newPlanner(desired, actual).floatingIPActions()
	ip, _ := floatingIPOf(s)
	a := actions.Find(ip)
	if a == nil {
		return step.Is[CreateFloatingIP](s) && actions.Create
	}
	switch s.(type) {
	case AttachFloatingIP:
		return a.Action == address.Attach
	case DetachFloatingIP:
		return a.Action.RemovesAddress()
	case DeleteFloatingIP:
		return a.Action == address.Release
	case DescribeFloatingIP:
		// The step stays valid if the floating IP has moved, but it must not overwrite a newer description.
		return slices.ContainsFunc(planned.FloatingIPs, func(f tree.FloatingIP) bool { return f.ID == a.ID && f.Description == a.Description })
	default:
		return false
	}
}
