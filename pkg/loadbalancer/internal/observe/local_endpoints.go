package observe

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
func (o *Observer) newLocalEndpointsReader(service *v1.Service) localEndpointsReader {
	var known spec.LocalEndpoints
	read := o.options.LocalEndpoints
	return func(ctx context.Context) spec.LocalEndpoints {
		if read != nil {
			known.Slices, known.Err = read(ctx, service)
			known.Forbidden, read = errors.Is(known.Err, endpoints.ErrForbidden), nil
		}
		return known
	}
}

// addLocalEndpoints sets facts.LocalEndpoints if the Service's members depend on them.
func (observed *Observation) addLocalEndpoints(ctx context.Context, facts *spec.Facts) {
	if observed.Intent.NeedsLocalEndpoints(*facts) {
		facts.LocalEndpoints = observed.Kube.localEndpoints(ctx)
	}
}

// FollowsPods reports whether the nodes of any desired pool depend on where the pods run.
func (observed *Observation) FollowsPods() bool {
	return observed.Desired.Selection.WatchesPods ||
		slices.ContainsFunc(observed.Desired.Balancer.Listeners, func(l tree.Listener) bool { return l.Pool != nil && l.Pool.FollowsPods })
}
