package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// AddressesOf returns the IP addresses and VIP port IDs that a step uses, sorted, so that the caller can lock them.
// guarded is true if the caller must call StillRight just before it applies the step. That applies to a step that
// writes a floating IP, or that requests an address or port that another Service could take first.
func AddressesOf(desired *tree.Desired, s step.Step) (addresses []string, guarded bool) {
	if create, ok := s.(CreateLoadBalancer); ok {
		for _, vip := range create.Desired.VIPs() {
			addresses = append(addresses, vip.Address, vip.PortID)
		}
	}
	address, floating := floatingIPOf(s)
	if floating && desired.FloatingIP != nil {
		// Lock the floating IP that the Service requests, even if the step writes a different one. Otherwise the
		// Service could give up its old floating IP just as another Service takes the requested one.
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

// StillRight reports whether a step is still valid. It is not if, for example, another Service has taken one of its
// addresses since it was planned. planned is the state from which the step was computed, and now is the latest state.
// Call it only for steps that AddressesOf reports as guarded.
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
	actions := newPlanner(desired, actual).decideFloatingIPActions()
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
		// The step is valid only if nobody has changed the description since the plan was computed. It does not matter
		// whether the floating IP has moved to another port.
		return slices.ContainsFunc(planned.FloatingIPs, func(f tree.FloatingIP) bool { return f.ID == a.ID && f.Description == a.Description })
	default:
		return false
	}
}
