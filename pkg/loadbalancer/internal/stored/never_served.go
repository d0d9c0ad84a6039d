package stored

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// ConditionPortsNotServed is the type of the Service condition that lists the ports that have not served since they were
// added, or since the Service last had no pods.
const ConditionPortsNotServed = "LoadBalancerPortsNotServedYet"

const (
	notServedPrefix    = "These ports have not served since they were added, or since the Service last had no pods: "
	notServedSeparator = ", "
)

// IsPortNotServed reports whether the Service's condition ConditionPortsNotServed lists the port.
func IsPortNotServed(service *v1.Service, port tree.Key) bool {
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionPortsNotServed)
	if condition == nil {
		return false
	}
	_, ports, _ := strings.Cut(condition.Message, ": ")
	return slices.Contains(strings.Split(ports, notServedSeparator), port.String())
}

// PortsNotServedCondition encodes the ports as a Service condition. It returns nil if there are none.
func PortsNotServedCondition(ports []tree.Key) *metav1.Condition {
	if len(ports) == 0 {
		return nil
	}
	names := lists.Map(slices.SortedFunc(slices.Values(ports), tree.Key.Compare), tree.Key.String)
	return &metav1.Condition{
		Type: ConditionPortsNotServed, Status: metav1.ConditionTrue, Reason: "WaitingForBackends",
		Message: notServedPrefix + strings.Join(names, notServedSeparator),
	}
}
