package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
)

// Leftovers are routes and address pairs that a deleted cluster left behind. Neutron records no owner for either, so
// the only evidence is that their addresses are inside the cluster's pod address ranges.
type Leftovers struct {
	Router neutron.Router
	Routes []LeftoverRoute
	Pairs  []LeftoverPairs
}

// LeftoverRoute is a leftover route. DeviceID is the UUID of the server that has its next hop, or "" if no port of the
// project has that address.
type LeftoverRoute struct {
	neutron.Route
	DeviceID string
}

// LeftoverPairs are the leftover allowed address pairs of one port. CIDRs are formatted as by netip.Prefix.String.
type LeftoverPairs struct {
	PortID, DeviceID string
	CIDRs            []string
}

// FindLeftovers returns the router's routes that lie in the ranges, and the address pairs in the ranges on the ports of
// the router's subnets. If attached is empty because there is no router, it searches all ports. It never returns anything
// outside the ranges, nor a pair for a whole cluster CIDR, which a user may have added. It is pure, and its result is
// sorted.
func FindLeftovers(router neutron.Router, attached []Interface, ports []neutron.Port, ranges []netip.Prefix) Leftovers {
	found := Leftovers{Router: router}
	index, subnets := neutron.IndexPorts(ports), newRouterSubnets(attached)
	routed := map[netip.Prefix]bool{}
	for _, route := range router.Routes {
		key, ok := parseKey(route)
		if !ok || !withinAny(key.prefix, ranges) {
			continue
		}
		routed[key.prefix] = true
		leftover := LeftoverRoute{Route: route}
		for _, port := range index.ByAddress()[key.nextHop] {
			if len(attached) == 0 || subnets.portHasAddress(port, key.nextHop) {
				leftover.DeviceID = port.DeviceID
			}
		}
		found.Routes = append(found.Routes, leftover)
	}
	slices.SortFunc(found.Routes, func(a, b LeftoverRoute) int { return compareRoutes(a.Route, b.Route) })
	for i := range ports {
		if pairs := leftoverPairsOf(&ports[i], ranges, routed); len(pairs) > 0 && onRouterSubnet(&ports[i], attached) {
			found.Pairs = append(found.Pairs, LeftoverPairs{PortID: ports[i].ID, DeviceID: ports[i].DeviceID, CIDRs: pairs})
		}
	}
	slices.SortFunc(found.Pairs, func(a, b LeftoverPairs) int {
		return cmp.Or(strings.Compare(a.CIDRs[0], b.CIDRs[0]), strings.Compare(a.PortID, b.PortID))
	})
	return found
}

// leftoverPairsOf returns the CIDRs of the port's address pairs that lie in the ranges and use the port's own MAC
// address. A pair for a whole cluster CIDR is returned only if it is in routed, which has the destinations of the
// router's routes.
func leftoverPairsOf(port *neutron.Port, ranges []netip.Prefix, routed map[netip.Prefix]bool) []string {
	var pairs []string
	for _, p := range port.AddressPairs {
		prefix, ok := p.Prefix()
		if ok && p.MACAddress == "" && withinAny(prefix, ranges) && (routed[prefix] || !neutron.IsWholeRange(prefix, ranges)) {
			pairs = append(pairs, prefix.String())
		}
	}
	return sortedUnique(pairs, strings.Compare)
}

// onRouterSubnet reports whether the port is on a subnet of the router.
func onRouterSubnet(port *neutron.Port, attached []Interface) bool {
	return len(attached) == 0 || slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool {
		return slices.ContainsFunc(attached, func(i Interface) bool { return i.SubnetID == ip.SubnetID })
	})
}

// Steps returns one step that removes the routes, then one step per port that removes its pairs.
func (l Leftovers) Steps() []step.Step {
	var steps []step.Step
	if len(l.Routes) > 0 {
		remove := RemoveRoutes{RouterID: l.Router.ID}
		for _, route := range l.Routes {
			remove.Routes = append(remove.Routes, route.Route)
		}
		steps = append(steps, remove)
	}
	for _, p := range l.Pairs {
		steps = append(steps, SetPairs{PortID: p.PortID, Remove: p.CIDRs})
	}
	return steps
}

// Clear applies one step from Leftovers.Steps, with the same retries as the Controller. It succeeds if the router or the
// port no longer exists.
func Clear(ctx context.Context, routers RouterAPI, ports PortAPI, s step.Step) error {
	var err error
	switch s := s.(type) {
	case RemoveRoutes:
		err = (&routerWriter{api: routers, id: s.RouterID}).removeDirectly(ctx, routeKeysOf(neutron.Router{Routes: s.Routes}))
	case SetPairs:
		var change pairChange
		for _, cidr := range s.Remove {
			if prefix, err := neutron.ParsePrefix(cidr); err == nil {
				change.remove = append(change.remove, prefix)
			}
		}
		err = newPairWriter(ports, noPairHooks).write(ctx, s.PortID, change)
	default:
		err = errors.New("not a step that removes leftovers")
	}
	if err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return fmt.Errorf("%s: %w", s, err)
	}
	return nil
}
