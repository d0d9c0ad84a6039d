package routes

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/neutron"
	"underlay/internal/step"
)

// Actual is the state of the cloud that matters for routes.
type Actual struct {
	Router neutron.Router
	// PairsOnly is true if the network plugin routes between the nodes. Every route then counts as existing, and only the
	// nodes' ports are checked.
	PairsOnly bool
	// FilterPorts is true if Neutron has the allowed-address-pairs extension, so that ports drop the packets that their
	// address pairs do not allow.
	FilterPorts bool
	// Written are the routes that this cluster wrote, according to the ledger.
	Written map[routeKey]bool

	attached      routerSubnets
	ports         *neutron.PortIndex
	nextHops      nextHopLookup
	pastConflicts conflictHistory
	// atomicRoutes is true if Neutron has the extraroute-atomic extension, which `openstack router remove route` needs.
	atomicRoutes bool
}

// enforcesPairs reports whether the port drops the packets that its address pairs do not allow. port may be nil.
func (a *Actual) enforcesPairs(port *neutron.Port) bool {
	return port != nil && a.FilterPorts && port.PortSecurity
}

// allows reports whether the port lets the prefix's packets through: either it does not enforce address pairs, or a pair
// with its own MAC address covers the prefix. An existing pair for the whole cluster CIDR is enough. A port that is not
// visible is assumed to allow the prefix.
func (a *Actual) allows(portID string, prefix netip.Prefix) bool {
	port := a.ports.Port(portID)
	return !a.enforcesPairs(port) || CoveredBy(port.AddressPairs, prefix)
}

// plan returns the steps that lead from the actual to the desired state. Removals come before additions, so that a full
// router has capacity for the new routes, and a destination never has an outdated next hop beside the right one. plan is
// pure. An empty plan means that everything is in sync.
func plan(desired *Desired, actual *Actual) []step.Step {
	return assess(desired, actual).steps(desired, actual)
}

// steps converts the assessment into the steps of a plan.
func (a *assessment) steps(desired *Desired, actual *Actual) []step.Step {
	var remove, add []neutron.Route
	ports := map[string]*SetPairs{}
	port := func(id string) *SetPairs {
		if ports[id] == nil {
			ports[id] = &SetPairs{PortID: id}
		}
		return ports[id]
	}
	for _, l := range a.leftovers {
		remove = append(remove, l.routes...)
		for _, id := range l.ports {
			port(id).Remove = append(port(id).Remove, l.prefix.String())
		}
	}
	for i, route := range desired.Wants {
		if !a.states[i].onRouter {
			add = append(add, route.key().route())
		}
		if !a.states[i].allowedOnPort {
			s := port(route.PortID)
			s.Node = route.Node
			s.Add = append(s.Add, route.Prefix.String())
		}
	}
	var steps []step.Step
	if len(remove) > 0 {
		steps = append(steps, RemoveRoutes{RouterID: actual.Router.ID, Routes: sortedUnique(remove, compareRoutes)})
	}
	if len(add) > 0 {
		steps = append(steps, AddRoutes{RouterID: actual.Router.ID, Routes: sortedUnique(add, compareRoutes)})
	}
	return append(steps, portSteps(ports)...)
}

func portSteps(ports map[string]*SetPairs) []step.Step {
	var steps []step.Step
	for _, s := range slices.SortedFunc(maps.Values(ports), func(x, y *SetPairs) int {
		return cmp.Or(cmp.Compare(x.Node, y.Node), cmp.Compare(x.PortID, y.PortID))
	}) {
		s.Add, s.Remove = sortedUnique(s.Add, strings.Compare), sortedUnique(s.Remove, strings.Compare)
		steps = append(steps, *s)
	}
	return steps
}

// sortedUnique sorts in place and drops duplicates.
func sortedUnique[T comparable](items []T, compare func(T, T) int) []T {
	slices.SortFunc(items, compare)
	return slices.Compact(items)
}

func compareRoutes(x, y neutron.Route) int {
	return cmp.Or(strings.Compare(x.Destination, y.Destination), strings.Compare(x.NextHop, y.NextHop))
}
