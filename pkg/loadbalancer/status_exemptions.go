package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// patchExemptCondition lists, in a Service condition, the resources that cloud.conf forbids but that the Service may keep
// because it already uses them. It must run before the load balancer, which proves that use, can be deleted.
func (c *Controller) patchExemptCondition(ctx context.Context, state *serviceState, observed *observation) {
	var patch servicePatch
	patch.storeCondition(state.service.Status.Conditions, spec.ConditionExempt, observed.intent.Exemptions(observed.assigned.ExemptAddresses))
	c.tryPatchService(ctx, state, &patch)
}
