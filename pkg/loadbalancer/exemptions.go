package loadbalancer

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/spec"
)

// recordExemptions stores in the Service's status what it may use only because its load balancer has it. It comes before
// any step that could delete the load balancer.
func (c *Controller) recordExemptions(ctx context.Context, rec *record, seen *observation) {
	var patch servicePatch
	patch.setExemptions(rec.service.Status.Conditions, seen.intent.Exemptions(seen.grant.ExemptAddresses))
	c.publish(ctx, rec, &patch)
}

// setExemptions adds the condition spec.ConditionExempt to the patch if it differs from the one in conditions. nil removes it.
func (p *servicePatch) setExemptions(conditions []metav1.Condition, want *metav1.Condition) {
	switch have := meta.FindStatusCondition(conditions, spec.ConditionExempt); {
	case want == nil && have != nil:
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: spec.ConditionExempt, Directive: "delete"})
	case want != nil && (have == nil || have.Message != want.Message):
		want.LastTransitionTime = metav1.Now()
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: spec.ConditionExempt, Condition: want})
	}
}
