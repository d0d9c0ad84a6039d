package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// recordExemptions stores a condition that lists the Service's exemptions: resources that cloud.conf restricts, but
// that the Service may keep because its load balancer already uses them. It must run before any step that could delete
// the load balancer.
func (c *Controller) recordExemptions(ctx context.Context, state *serviceState, observed *observation) {
	var patch servicePatch
	patch.storeCondition(state.service.Status.Conditions, spec.ConditionExempt, observed.intent.Exemptions(observed.assigned.ExemptAddresses))
	c.tryPatchService(ctx, state, &patch)
}
