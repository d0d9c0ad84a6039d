package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// patchExemptCondition writes the condition spec.ConditionExempt. It lists the resources that cloud.conf forbids, but
// that the Service may keep because it already uses them. Call it before any step that can delete the load balancer:
// until the condition is written, the load balancer is what shows that the Service uses those resources.
func (c *Controller) patchExemptCondition(ctx context.Context, state *serviceState, observed *observation) {
	var patch servicePatch
	patch.storeCondition(state.service.Status.Conditions, spec.ConditionExempt, observed.intent.Exemptions(observed.assigned.ExemptAddresses))
	c.tryPatchService(ctx, state, &patch)
}
