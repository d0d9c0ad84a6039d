package readiness

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
)

// Gate is the type of the readiness gate, and of the condition that opens it.
const Gate v1.PodConditionType = "loadbalancer.openstack.org/member"

// gatesNotReady is the reason of the condition Ready that the kubelet gives where containers are
// ready and a gate is not. A pod whose node is lost has another one.
// Source: https://github.com/kubernetes/kubernetes/blob/v1.34.0/pkg/kubelet/status/generate.go
const gatesNotReady = "ReadinessGatesNotReady"

// kubeletTimeout is how long a kubelet may take to see that a gate is open. One that takes longer is
// gone, and so are its pods.
const kubeletTimeout = time.Minute

// pod is the cached data of a pod; only the name if it has no gate.
type pod struct {
	metav1.ObjectMeta
	addresses []string
	// complete: the pod is ready except possibly for the gate. The time is when that began.
	complete bool
	since    time.Time
	// openedAt is when the gate was opened, zero while it is closed; ready is the readiness that the kubelet reports.
	openedAt time.Time
	ready    bool
}

// newPod reads a pod.
func newPod(p *v1.Pod) *pod {
	few := &pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name, UID: p.UID, ResourceVersion: p.ResourceVersion}}
	if !slices.ContainsFunc(p.Spec.ReadinessGates, func(g v1.PodReadinessGate) bool { return g.ConditionType == Gate }) {
		return few
	}
	few.Labels = p.Labels
	few.addresses = lists.Map(p.Status.PodIPs, func(ip v1.PodIP) string { return ip.IP })
	if c := conditionOf(p, Gate); c.Status == v1.ConditionTrue {
		few.openedAt = cmp.Or(c.LastTransitionTime.Time, time.Unix(0, 0))
	}
	containers, ready := conditionOf(p, v1.ContainersReady), conditionOf(p, v1.PodReady)
	if p.DeletionTimestamp != nil || ready.Type == "" || containers.Status != v1.ConditionTrue {
		return few
	}
	few.since = containers.LastTransitionTime.Time
	few.ready = ready.Status == v1.ConditionTrue
	few.complete = few.ready || ready.Reason == gatesNotReady && !slices.ContainsFunc(p.Spec.ReadinessGates, func(g v1.PodReadinessGate) bool {
		return g.ConditionType != Gate && conditionOf(p, g.ConditionType).Status != v1.ConditionTrue
	})
	return few
}

// conditionOf returns a condition of the pod, or the zero value.
func conditionOf(p *v1.Pod, kind v1.PodConditionType) v1.PodCondition {
	return ptr.Deref(lists.First(p.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == kind }), v1.PodCondition{})
}

// waits reports whether the pod waits only for its load balancers.
func (p *pod) waits() bool { return p.complete && p.openedAt.IsZero() }

// serves reports whether the pod is to be a member although its EndpointSlices do not have it as
// ready: nothing but the gate is missing, or it is open and they do not show that yet.
func (p *pod) serves() bool {
	return p.complete && (p.ready || p.openedAt.IsZero() || time.Since(p.openedAt) < kubeletTimeout)
}

// selectedBy reports whether the Service selects the pod.
func (p *pod) selectedBy(service *v1.Service) bool {
	return service.Namespace == p.Namespace && len(service.Spec.Selector) > 0 && labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(p.Labels))
}
