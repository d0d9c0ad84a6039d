package stored

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionReplaced is the type of the condition that stores IDs. They decide which load balancer a Service uses, so they
// are in its status, which a manifest can neither set nor remove.
const ConditionReplaced = "LoadBalancerReplaced"

const idsSeparator = " replaces "

// IDs are the ID of a Service's load balancer and those of its predecessors, the oldest first.
type IDs struct {
	Current string
	Former  []string
}

// IDsOf returns the zero value for a Service whose load balancer has no predecessor.
func IDsOf(service *v1.Service) IDs {
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionReplaced)
	if condition == nil {
		return IDs{}
	}
	current, former, _ := strings.Cut(condition.Message, idsSeparator)
	return IDs{Current: current, Former: List(former).Items()}
}

// Resolve returns the current ID for a former one, and any other ID unchanged.
func (ids IDs) Resolve(id string) string {
	if slices.Contains(ids.Former, id) {
		return ids.Current
	}
	return id
}

// Condition returns the stored form, or nil if there is no former ID.
func (ids IDs) Condition() *metav1.Condition {
	if len(ids.Former) == 0 {
		return nil
	}
	return &metav1.Condition{
		Type: ConditionReplaced, Status: metav1.ConditionTrue, Reason: "IDChanged",
		Message: ids.Current + idsSeparator + strings.Join(ids.Former, ", "),
	}
}
