package loadbalancer

import (
	"context"

	"underlay/pkg/loadbalancer/spec"
)

// recordExemptions stores in the Service's status what it may use only because its load balancer has it. It comes before
// any step that could delete the load balancer.
func (c *Controller) recordExemptions(ctx context.Context, rec *record, seen *observation) {
	var patch servicePatch
	patch.storeCondition(rec.service.Status.Conditions, spec.ConditionExempt, seen.intent.Exemptions(seen.grant.ExemptAddresses))
	c.publish(ctx, rec, &patch)
}
