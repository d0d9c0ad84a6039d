package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// recordExemptions stores in the Service's status what it may use only because its load balancer has it. It comes before
// any step that could delete the load balancer.
func (c *Controller) recordExemptions(ctx context.Context, state *serviceState, observed *observation) {
	var patch servicePatch
	patch.storeCondition(state.service.Status.Conditions, spec.ConditionExempt, observed.intent.Exemptions(observed.assigned.ExemptAddresses))
	c.publish(ctx, state, &patch)
}
