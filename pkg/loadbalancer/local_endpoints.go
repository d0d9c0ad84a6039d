package loadbalancer

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// localEndpointsReader returns the EndpointSlices of a Service whose pools follow its pods.
type localEndpointsReader func(context.Context) spec.LocalEndpoints

// newLocalEndpointsReader returns a reader that reads the Service's EndpointSlices at its first call, and repeats that
// result afterwards. Only the cloud's state shows whether a Service needs them, and most clusters never do.
func (c *Controller) newLocalEndpointsReader(service *v1.Service) localEndpointsReader {
	var known spec.LocalEndpoints
	read := c.options.LocalEndpoints
	return func(ctx context.Context) spec.LocalEndpoints {
		if read != nil {
			known.Slices, known.Err = read(ctx, service)
			known.Forbidden, read = errors.Is(known.Err, endpoints.ErrForbidden), nil
		}
		return known
	}
}

// addLocalEndpoints sets facts.LocalEndpoints if the Service's members depend on them.
func (observed *observation) addLocalEndpoints(ctx context.Context, facts *spec.Facts) {
	if observed.intent.NeedsLocalEndpoints(*facts) {
		facts.LocalEndpoints = observed.kube.localEndpoints(ctx)
	}
}

// followsPods reports whether the nodes of any desired pool depend on where the pods run.
func (observed *observation) followsPods() bool {
	return observed.desired.Selection.WatchesPods ||
		slices.ContainsFunc(observed.desired.Balancer.Listeners, func(l tree.Listener) bool { return l.Pool != nil && l.Pool.FollowsPods })
}
