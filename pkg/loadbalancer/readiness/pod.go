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

// gatesNotReady is the reason that the kubelet sets on the Ready condition if the containers are ready but a readiness
// gate is not. Checking for it excludes a pod that is unready because its node is lost, which has a different reason.
// Source: https://github.com/kubernetes/kubernetes/blob/v1.34.0/pkg/kubelet/status/generate.go
const gatesNotReady = "ReadinessGatesNotReady"

// kubeletTimeout is how long to wait for the kubelet to mark a pod as ready after the pod's gate has opened. After
// that, the kubelet and its pods are assumed to be down.
const kubeletTimeout = time.Minute

// pod is the subset of a v1.Pod that the informer caches. For a pod without the gate, it has only identifying metadata.
type pod struct {
	metav1.ObjectMeta
	addresses []string
	// readyIgnoringGate is true if the pod meets all readiness conditions other than Gate.
	readyIgnoringGate bool
	// containersReadyAt is when the pod's containers became ready.
	containersReadyAt time.Time
	// gateOpenedAt is when the gate's condition became True. It is zero while the gate is closed.
	gateOpenedAt time.Time
	// ready is the readiness that the kubelet reports.
	ready bool
}

func newPod(p *v1.Pod) *pod {
	cached := &pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name, UID: p.UID, ResourceVersion: p.ResourceVersion}}
	if !hasGate(p) {
		return cached
	}
	cached.Labels = p.Labels
	cached.addresses = lists.Map(p.Status.PodIPs, func(ip v1.PodIP) string { return ip.IP })
	if c := conditionOf(p, Gate); c.Status == v1.ConditionTrue {
		cached.gateOpenedAt = cmp.Or(c.LastTransitionTime.Time, time.Unix(0, 0))
	}
	containers, ready := conditionOf(p, v1.ContainersReady), conditionOf(p, v1.PodReady)
	if p.DeletionTimestamp != nil || ready.Type == "" || containers.Status != v1.ConditionTrue {
		return cached
	}
	cached.containersReadyAt = containers.LastTransitionTime.Time
	cached.ready = ready.Status == v1.ConditionTrue
	cached.readyIgnoringGate = cached.ready || ready.Reason == gatesNotReady && !slices.ContainsFunc(p.Spec.ReadinessGates, func(g v1.PodReadinessGate) bool {
		return g.ConditionType != Gate && conditionOf(p, g.ConditionType).Status != v1.ConditionTrue
	})
	return cached
}

func hasGate(p *v1.Pod) bool {
	return slices.Contains(p.Spec.ReadinessGates, v1.PodReadinessGate{ConditionType: Gate})
}

func conditionOf(p *v1.Pod, kind v1.PodConditionType) v1.PodCondition {
	return ptr.Deref(lists.First(p.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == kind }), v1.PodCondition{})
}

// waitsForGate reports whether the closed readiness gate is all that keeps the pod from being ready.
func (p *pod) waitsForGate() bool { return p.readyIgnoringGate && p.gateOpenedAt.IsZero() }

// shouldBeMember reports whether the pod should be a member although its EndpointSlices list it as unready. That is the
// case if it waits only for the gate, or if the gate is open and the EndpointSlices have not caught up.
func (p *pod) shouldBeMember() bool {
	return p.readyIgnoringGate && (p.ready || p.gateOpenedAt.IsZero() || time.Since(p.gateOpenedAt) < kubeletTimeout)
}

func (p *pod) selectedBy(service *v1.Service) bool {
	return service.Namespace == p.Namespace && len(service.Spec.Selector) > 0 && labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(p.Labels))
}
