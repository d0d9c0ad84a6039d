package routes

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/neutron"
)

// These errors say why a pod CIDR gets no route. routeDespiteProblem checks for them, because it has its own rule for
// each.
var (
	errOutsideClusterCIDR = errors.New("it is outside the cluster CIDRs")
	errDuplicatePodCIDR   = errors.New("has the same CIDR")
)

// mayBePodCIDR reports whether the prefix may be a pod CIDR of this cluster: it is inside --cluster-cidr, or in the
// same address block (neutron.PodCIDRPool) as a pod CIDR whose route works.
func (d *Desired) mayBePodCIDR(prefix netip.Prefix) bool {
	return withinAny(prefix, d.ClusterCIDRs) || d.pools[neutron.PoolOf(prefix)]
}

// keepWorkingRoutes adjusts the result of buildDesired so that no working route is removed. The rules of buildDesired are
// meant for new routes. A route that already works keeps its next hop, and if a rule would reject it, it stays desired
// and gets a warning. keepWorkingRoutes makes no API call.
func (d *Desired) keepWorkingRoutes(actual *Actual) {
	existing := existingRoutes{actual, routeKeysOf(actual.Router)}
	for i, route := range d.Wants {
		if kept, works := existing.firstWorking(d.candidates[nodeCIDR{route.Node, route.CIDR}]); works {
			d.Wants[i] = kept
		}
	}
	d.findPools(existing)
	problems := d.Problems
	d.Problems = nil
	for _, p := range problems {
		kept, routed := d.routeDespiteProblem(p, existing)
		if !routed {
			d.Problems = append(d.Problems, p)
			continue
		}
		if errors.Is(p.Err, errDuplicatePodCIDR) {
			d.reassignPodCIDR(kept)
		}
		d.Wants = append(d.Wants, kept)
		d.warnings = append(d.warnings, Warning{Node: p.Node, CIDR: p.CIDR, Reason: cmp.Or(errors.Unwrap(p.Err), p.Err).Error()})
	}
	d.sortByNode()
}

// findPools records the address block (neutron.PodCIDRPool) of each pod CIDR that has a working route, or that has an entry in
// the ledger.
func (d *Desired) findPools(existing existingRoutes) {
	d.pools = map[neutron.PodCIDRPool]bool{}
	for _, candidates := range d.candidates {
		if slices.ContainsFunc(candidates, existing.works) {
			d.pools[neutron.PoolOf(candidates[0].Prefix)] = true
		}
	}
	for key := range existing.Written {
		if d.PodCIDRs[key.prefix] != "" {
			d.pools[neutron.PoolOf(key.prefix)] = true
		}
	}
}

// routeDespiteProblem returns the route for a pod CIDR that buildDesired has rejected, and reports whether the CIDR keeps
// or gets that route anyway.
func (d *Desired) routeDespiteProblem(p Problem, existing existingRoutes) (DesiredRoute, bool) {
	candidates := d.candidates[nodeCIDR{p.Node, p.CIDR}]
	route, works := existing.firstWorking(candidates)
	switch {
	case works && errors.Is(p.Err, errDuplicatePodCIDR):
		rival, rivalWorks := existing.firstWorking(d.candidates[nodeCIDR{d.PodCIDRs[route.Prefix], p.CIDR}])
		return route, !rivalWorks || rival.PortID == ""
	case !works && errors.Is(p.Err, errOutsideClusterCIDR):
		route = candidates[0]
		return route, d.mayBePodCIDR(route.Prefix) && !existing.hasContestedRoute(route.Prefix, d)
	}
	return route, works
}

// reassignPodCIDR gives a pod CIDR that two nodes claim to the node of the working route. The older node, which has no
// route for it, gets a Problem instead.
func (d *Desired) reassignPodCIDR(route DesiredRoute) {
	d.PodCIDRs[route.Prefix] = route.Node
	at := slices.IndexFunc(d.Wants, func(other DesiredRoute) bool { return other.Prefix == route.Prefix })
	if at < 0 {
		return
	}
	older := d.Wants[at]
	d.Wants = slices.Delete(d.Wants, at, at+1)
	d.Problems = append(d.Problems, newProblem(older.Node, older.CIDR, fmt.Errorf("node %s %w and already has a route for it", route.Node, errDuplicatePodCIDR)))
}

// existingRoutes is Actual with an index of the router's routes.
type existingRoutes struct {
	*Actual
	present map[routeKey]bool
}

// works reports whether the route and its address pair exist. A route in the ledger also counts if its port has lost the
// pair, so that the pair is restored.
func (e existingRoutes) works(route DesiredRoute) bool {
	allowed := e.allows(route.PortID, route.Prefix)
	if e.PairsOnly {
		return allowed
	}
	return e.present[route.key()] && (allowed || e.Written[route.key()])
}

// firstWorking returns the first of the candidates that works.
func (e existingRoutes) firstWorking(candidates []DesiredRoute) (DesiredRoute, bool) {
	for _, route := range candidates {
		if e.PairsOnly && route.NextHop != candidates[0].NextHop {
			// Other next hops do not count, because network plugins route to the node's first address. The port with that
			// address always needs the pair.
			break
		}
		if e.works(route) {
			return route, true
		}
	}
	return DesiredRoute{}, false
}

// hasContestedRoute reports whether the router sends the prefix to a port that belongs to no node.
func (e existingRoutes) hasContestedRoute(prefix netip.Prefix, desired *Desired) bool {
	for key := range e.present {
		if key.prefix == prefix && e.ownerOf(key, desired) == contested {
			return true
		}
	}
	return false
}
