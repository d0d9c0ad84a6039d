package routes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
)

// writeInParts adds or removes the routes in one call. If the cloud rejects the call, it splits the routes to find those
// that the cloud accepts, in as few calls as it can. So one invalid route does not fail the others.
func (r *routerBatch) writeInParts(ctx context.Context, routes []routeKey, intent routeIntent) {
	if len(routes) == 0 {
		return
	}
	if r.callsLeft == 0 {
		r.fail(routes, fmt.Errorf("write %s: too many were refused in this batch: %w", step.Count(len(routes), "route"), cloud.ErrUnavailable))
		return
	}
	r.callsLeft--
	var err error
	if intent == desiredPresent {
		err = r.send(ctx, routes, nil)
	} else {
		err = r.send(ctx, nil, routes)
	}
	switch {
	case err == nil:
	case errors.Is(err, cloud.ErrQuota) && intent == desiredPresent:
		r.addWithinLimit(ctx, routes, err)
	case errors.Is(err, cloud.ErrInvalid):
		r.isolateInvalid(ctx, routes, intent, err)
	default:
		r.fail(routes, err)
	}
}

// isolateInvalid finds the routes that the cloud rejects as invalid, and writes the others. Neutron validates all routes
// that would be on the router, and rejects the call if one is invalid (neutron/db/extraroute_db.py, _validate_routes). A
// removal is therefore rejected because of a route that stays, and a smaller batch cannot help.
func (r *routerBatch) isolateInvalid(ctx context.Context, routes []routeKey, intent routeIntent, err error) {
	if intent == desiredAbsent {
		r.fail(routes, err)
		return
	}
	if !r.nextHopsChecked {
		r.nextHopsChecked = true
		attached, readErr := r.writer.hooks.refreshSubnets(ctx)
		if readErr != nil {
			klog.FromContext(ctx).Error(readErr, "Cannot determine which next hops the router reaches; retrying the routes in smaller batches")
		} else if rest := r.dropUnreachable(routes, attached, err); len(rest) < len(routes) {
			r.writeInParts(ctx, rest, intent)
			return
		} else if why := r.checkBlockingRoute(ctx, attached); why != nil {
			r.backOff(routes, why)
			return
		}
	}
	if len(routes) == 1 {
		r.backOff(routes, err)
		return
	}
	half := len(routes) / 2
	r.writeInParts(ctx, routes[:half], intent)
	r.writeInParts(ctx, routes[half:], intent)
}

// backOff fails the routes with the cloud's error, and starts their backoff.
func (r *routerBatch) backOff(routes []routeKey, err error) {
	r.fail(routes, err)
	for _, key := range routes {
		backOffIfPermanent(&r.writer.backoff, key, err)
	}
}

// checkBlockingRoute returns an error if Neutron rejects every change to the router, because an existing route has a
// next hop that is no longer on any of the router's subnets. It confirms this cause with a write that changes nothing.
func (r *routerBatch) checkBlockingRoute(ctx context.Context, attached routerSubnets) error {
	// The error can be ignored: router is then empty, so this function returns nil.
	router, _ := r.writer.cachedRouter(ctx)
	var unreachable []string
	for _, route := range router.Routes {
		if key, ok := parseKey(route); ok && !attached.reachesNextHop(key.nextHop) {
			unreachable = append(unreachable, route.Destination+" via "+route.NextHop)
		}
	}
	if len(unreachable) == 0 {
		return nil
	}
	var same step.Step = AddRoutes{RouterID: router.ID, Routes: router.Routes[:1]}
	if !r.atomic {
		same = ReplaceRoutes{RouterID: router.ID, Revision: router.Revision, Routes: router.Routes}
	}
	r.callsLeft = max(r.callsLeft-1, 0)
	err := r.writer.apply(ctx, same)
	if !errors.Is(err, cloud.ErrInvalid) {
		return nil
	}
	return fmt.Errorf("the router rejects all changes because Neutron considers one of its existing routes invalid; remove "+
		"that route first. These routes have a next hop outside the router's subnets: %s: %w", strings.Join(lists.Abridged(unreachable, 5), ", "), err)
}

// dropUnreachable fails the routes whose next hop is no longer on a subnet of the router, which is the usual reason for a
// rejection. It returns the other routes.
func (r *routerBatch) dropUnreachable(routes []routeKey, attached routerSubnets, refused error) []routeKey {
	return slices.DeleteFunc(slices.Clone(routes), func(key routeKey) bool {
		if attached.reachesNextHop(key.nextHop) {
			return false
		}
		r.failed[key] = fmt.Errorf("next hop %s is not on any subnet of the router, which is attached to %s: %w", key.nextHop, attached, refused)
		return true
	})
}

// addWithinLimit adds as many of the routes as fit on the router. If Neutron's error states the limit, the function
// computes how many routes fit. Otherwise it finds that number by bisection. Removals are not split in this way:
// Neutron rejects a removal if more routes would remain than a lowered limit allows, so removing fewer cannot help.
func (r *routerBatch) addWithinLimit(ctx context.Context, routes []routeKey, err error) {
	router, readErr := r.writer.read(ctx)
	if readErr != nil {
		r.fail(routes, cloud.Join(err, readErr))
		return
	}
	n := len(routes) / 2
	limit, known := parseLimit(err)
	if free := max(limit-len(router.Routes), 0); known && free < len(routes) {
		n = free
	} else {
		known = false
	}
	refused := len(r.overLimit)
	r.writeInParts(ctx, routes[:n], desiredPresent)
	if known || n == 0 || len(r.overLimit) > refused {
		r.noteOverLimit(routes[n:], err)
		return
	}
	r.writeInParts(ctx, routes[n:], desiredPresent)
}

// noteOverLimit records the routes that did not fit, and remembers that the router is at its limit.
func (r *routerBatch) noteOverLimit(routes []routeKey, err error) {
	r.overLimit = append(r.overLimit, routes...)
	r.limitErr = err
	r.writer.mu.Lock()
	present := len(r.writer.router.Routes)
	r.writer.mu.Unlock()
	r.writer.limit.recordRefusal(present, err)
}
