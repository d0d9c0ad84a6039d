package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// patchExemptCondition writes the condition spec.ConditionExempt. The condition lists the resources that cloud.conf
// forbids, but that the Service is allowed to keep because it already uses them.
//
// Call it before any step that can delete the load balancer. Until the condition is written, the load balancer is the
// only proof that the Service uses those resources.
func (c *Controller) patchExemptCondition(ctx context.Context, state *serviceState, observed *observation) {
	var patch servicePatch
	patch.setOrRemoveCondition(state.service.Status.Conditions, spec.ConditionExempt, observed.intent.Exemptions(observed.assigned.ExemptAddresses))
	c.tryPatchService(ctx, state, &patch)
}
