package routes

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/podcidr"
)

// The reasons of a Problem that keepWorking tells apart.
var (
	errOutside = errors.New("it is outside the cluster CIDRs")
	errClaimed = errors.New("has the same CIDR")
)

// manages reports whether the prefix may be a pod CIDR of this cluster: by --cluster-cidr, or by the routes that nodes have.
func (d *Desired) manages(prefix netip.Prefix) bool {
	return withinAny(prefix, d.ClusterCIDRs) || d.pools[podcidr.PoolOf(prefix)]
}

// keepWorking corrects the result of spec by what the cloud has. The rules of spec are for new routes: one that works
// keeps its next hop, and is wanted with a warning where a rule would refuse it. It reads nothing but its arguments.
func (d *Desired) keepWorking(actual *Actual) {
	existing := existingRoutes{actual, routeKeysOf(actual.Router)}
	for i, w := range d.Wants {
		if route, works := existing.working(d.candidates[nodeCIDR{w.Node, w.CIDR}]); works {
			d.Wants[i] = route
		}
	}
	d.findPools(existing)
	problems := d.Problems
	d.Problems = nil
	for _, p := range problems {
		route, routed := d.routeDespite(p, existing)
		if !routed {
			d.Problems = append(d.Problems, p)
			continue
		}
		if errors.Is(p.Err, errClaimed) {
			d.reassign(route)
		}
		d.Wants = append(d.Wants, route)
		d.warnings = append(d.warnings, Warning{Node: p.Node, CIDR: p.CIDR, Reason: cmp.Or(errors.Unwrap(p.Err), p.Err).Error()})
	}
	d.sortByNode()
}

// findPools notes the pools of the pod CIDRs that work, or did so according to the ledger.
func (d *Desired) findPools(existing existingRoutes) {
	d.pools = map[podcidr.Pool]bool{}
	for _, candidates := range d.candidates {
		if slices.ContainsFunc(candidates, existing.works) {
			d.pools[podcidr.PoolOf(candidates[0].Prefix)] = true
		}
	}
	for key := range existing.Written {
		if d.PodCIDRs[key.prefix] != "" {
			d.pools[podcidr.PoolOf(key.prefix)] = true
		}
	}
}

// routeDespite returns the route that a pod CIDR keeps or gets although spec has refused it.
func (d *Desired) routeDespite(p Problem, existing existingRoutes) (DesiredRoute, bool) {
	candidates := d.candidates[nodeCIDR{p.Node, p.CIDR}]
	route, works := existing.working(candidates)
	switch {
	case works && errors.Is(p.Err, errClaimed):
		rival, rivalWorks := existing.working(d.candidates[nodeCIDR{d.PodCIDRs[route.Prefix], p.CIDR}])
		return route, !rivalWorks || rival.PortID == ""
	case !works && errors.Is(p.Err, errOutside):
		route = candidates[0]
		return route, d.manages(route.Prefix) && !existing.leadToOthers(route.Prefix, d)
	}
	return route, works
}

// reassign takes a pod CIDR from an older node that has no route for it.
func (d *Desired) reassign(route DesiredRoute) {
	d.PodCIDRs[route.Prefix] = route.Node
	at := slices.IndexFunc(d.Wants, func(w DesiredRoute) bool { return w.Prefix == route.Prefix })
	if at < 0 {
		return
	}
	older := d.Wants[at]
	d.Wants = slices.Delete(d.Wants, at, at+1)
	d.Problems = append(d.Problems, newProblem(older.Node, older.CIDR, fmt.Errorf("node %s %w and already has a route for it", route.Node, errClaimed)))
}

// existingRoutes is Actual with an index of the router's routes.
type existingRoutes struct {
	*Actual
	present map[routeKey]bool
}

// works reports whether the route and its pair exist. A recorded route whose port has lost the pair counts too, and so
// gets the pair back.
func (e existingRoutes) works(route DesiredRoute) bool {
	allowed := e.allows(route.PortID, route.Prefix)
	if e.PairsOnly {
		return allowed
	}
	return e.present[route.key()] && (allowed || e.Written[route.key()])
}

// working returns the first of the candidates that works.
func (e existingRoutes) working(candidates []DesiredRoute) (DesiredRoute, bool) {
	for _, route := range candidates {
		if e.PairsOnly && route.NextHop != candidates[0].NextHop {
			break // network plugins route to the node's first address, so its port always needs the pair
		}
		if e.works(route) {
			return route, true
		}
	}
	return DesiredRoute{}, false
}

// leadToOthers reports whether the router sends the prefix to a port that belongs to no node.
func (e existingRoutes) leadToOthers(prefix netip.Prefix, desired *Desired) bool {
	for key := range e.present {
		if key.prefix == prefix && e.ownerOf(key, desired) == contested {
			return true
		}
	}
	return false
}
