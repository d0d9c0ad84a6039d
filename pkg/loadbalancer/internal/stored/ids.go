package stored

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionReplaced is the type of the Service condition that stores the current and previous load balancer IDs. The
// IDs determine which load balancer a Service uses, so applying a manifest must not be able to change them. That is why
// they are in the status and not in an annotation.
const ConditionReplaced = "LoadBalancerReplaced"

const idsSeparator = " replaces "

// BalancerIDs holds the ID of a Service's load balancer, and the IDs of those that it replaced, oldest first.
type BalancerIDs struct {
	Current string
	Former  []string
}

// BalancerIDsOf reads the Service's LoadBalancerReplaced condition. It returns the zero value if there is none.
func BalancerIDsOf(service *v1.Service) BalancerIDs {
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionReplaced)
	if condition == nil {
		return BalancerIDs{}
	}
	current, former, _ := strings.Cut(condition.Message, idsSeparator)
	return BalancerIDs{Current: current, Former: List(former).Items()}
}

// CurrentIDFor maps the ID of a replaced load balancer to the current ID, and returns any other ID unchanged.
func (ids BalancerIDs) CurrentIDFor(id string) string {
	if slices.Contains(ids.Former, id) {
		return ids.Current
	}
	return id
}

// Condition encodes the IDs as a Service condition. It returns nil if the load balancer was never replaced.
func (ids BalancerIDs) Condition() *metav1.Condition {
	if len(ids.Former) == 0 {
		return nil
	}
	return &metav1.Condition{
		Type: ConditionReplaced, Status: metav1.ConditionTrue, Reason: "IDChanged",
		Message: ids.Current + idsSeparator + strings.Join(ids.Former, ", "),
	}
}
