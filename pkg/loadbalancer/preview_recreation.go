package loadbalancer

import (
	"context"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// checkRecreation returns the error that a Service with a load balancer would get if it were deleted and created again
// from the same manifest. Such a Service works only because its ports already serve.
func (c *Controller) checkRecreation(ctx context.Context, state *serviceState, observed *observation) error {
	b := observed.actual.Balancer
	if isValid := observed.invalidErr == nil; b == nil || !isValid {
		return nil
	}
	next := &observation{kube: observed.kube}
	next.kube.Input = observed.kube.AsNewService(!observed.actual.Owned)
	if !observed.actual.Owned {
		next.actual = tree.Actual{Balancer: new(*b)}
		next.actual.Balancer.Pools = nil
		next.actual.Balancer.Listeners = observed.intent.ListenersOfOthers(b)
	}
	next.intent, next.invalidErr = spec.Read(next.kube.Input)
	next.actual.Certificates = observed.actual.Certificates
	_ = c.resolveDesiredState(ctx, state, next, nil) // a failure to read the cloud says nothing about the Service
	return cloud.Join(next.invalidErr, next.desired.Refusal)
}
