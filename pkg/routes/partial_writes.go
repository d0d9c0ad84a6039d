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

// writeInParts writes pairs in one call. If the cloud refuses that, it finds out with few calls which of them are
// accepted. One invalid pair never fails the others.
func (r *routerBatch) writeInParts(ctx context.Context, routes []routeKey, intent routeIntent) {
	if len(routes) == 0 {
		return
	}
	if r.calls == 0 {
		r.fail(routes, fmt.Errorf("write %s: too many were refused in this batch: %w", step.Count(len(routes), "route"), cloud.ErrUnavailable))
		return
	}
	r.calls--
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

// isolateInvalid finds the pairs that the cloud rejects as invalid. Neutron validates all routes that would be on the
// router and rejects the call if one is invalid (neutron/db/extraroute_db.py, _validate_routes). A removal is therefore
// rejected because of a route that stays, and a smaller batch cannot help.
func (r *routerBatch) isolateInvalid(ctx context.Context, routes []routeKey, intent routeIntent, err error) {
	if intent == desiredAbsent {
		r.fail(routes, err)
		return
	}
	if !r.nextHopsChecked {
		r.nextHopsChecked = true
		attached, unseen := r.table.hooks.attached(ctx)
		if unseen != nil {
			klog.FromContext(ctx).Error(unseen, "Cannot determine which next hops the router reaches; retrying the routes in smaller batches")
		} else if rest := r.dropUnreachable(routes, attached, err); len(rest) < len(routes) {
			r.writeInParts(ctx, rest, intent)
			return
		} else if why := r.blockedByRoute(ctx, attached); why != nil {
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

// backOff starts the backoff of pairs that the cloud refuses.
func (r *routerBatch) backOff(routes []routeKey, err error) {
	r.fail(routes, err)
	for _, key := range routes {
		recordError(&r.table.backoff, key, err)
	}
}

// blockedByRoute returns an error where Neutron refuses every change of the router: the router has
// a route whose next hop is on none of its subnets any more. It tests that with a write that
// changes nothing.
func (r *routerBatch) blockedByRoute(ctx context.Context, attached attachment) error {
	router, _ := r.table.seen(ctx) // a router that cannot be read has no routes here
	var strays []string
	for _, route := range router.Routes {
		if key, ok := route.parseKey(); ok && !attached.reaches(key.nextHop) {
			strays = append(strays, route.Destination+" via "+route.NextHop)
		}
	}
	if len(strays) == 0 {
		return nil
	}
	var same step.Step = AddRoutes{RouterID: router.ID, Routes: router.Routes[:1]}
	if !r.atomic {
		same = ReplaceRoutes{RouterID: router.ID, Revision: router.Revision, Routes: router.Routes}
	}
	r.calls = max(r.calls-1, 0)
	err := r.table.apply(ctx, same)
	if !errors.Is(err, cloud.ErrInvalid) {
		return nil
	}
	return fmt.Errorf("the router rejects all changes because Neutron considers one of its existing routes invalid; remove "+
		"that route first. These routes have a next hop outside the router's subnets: %s: %w", strings.Join(lists.Abridged(strays, 5), ", "), err)
}

// dropUnreachable drops the pairs whose next hop the router does not reach any more,
// which is the usual reason.
func (r *routerBatch) dropUnreachable(routes []routeKey, attached attachment, refused error) []routeKey {
	return slices.DeleteFunc(slices.Clone(routes), func(key routeKey) bool {
		if attached.reaches(key.nextHop) {
			return false
		}
		r.failed[key] = fmt.Errorf("next hop %s is not on any subnet of the router, which is attached to %s: %w", key.nextHop, attached, refused)
		return true
	})
}

// addWithinLimit adds as many routes as the router has room for: by the limit if the cloud reports it, otherwise by
// bisection. A removal is rejected if more routes would remain than a lowered limit allows; removing fewer cannot help.
func (r *routerBatch) addWithinLimit(ctx context.Context, routes []routeKey, err error) {
	router, readErr := r.table.read(ctx)
	if readErr != nil {
		r.fail(routes, cloud.Join(err, readErr))
		return
	}
	n := len(routes) / 2
	limit, known := parseLimit(err)
	if room := max(limit-len(router.Routes), 0); known && room < len(routes) {
		n = room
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

// noteOverLimit records pairs beyond the router's limit.
func (r *routerBatch) noteOverLimit(routes []routeKey, err error) {
	r.overLimit = append(r.overLimit, routes...)
	r.limit = err
	r.table.mu.Lock()
	present := len(r.table.router.Routes)
	r.table.mu.Unlock()
	r.table.limit.reached(present, err)
}
