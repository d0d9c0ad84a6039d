package alerts

import (
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// podState changes a running pod, and returns the conditions of its endpoint, or nil if it has none.
type podState func(*v1.Pod) *discovery.EndpointConditions

func readyPod(*v1.Pod) *discovery.EndpointConditions { return &discovery.EndpointConditions{} }

func crashingPod(*v1.Pod) *discovery.EndpointConditions {
	return &discovery.EndpointConditions{Ready: new(false), Serving: new(false)}
}

func pendingPod(p *v1.Pod) *discovery.EndpointConditions {
	p.Status.Phase = v1.PodPending
	return nil
}

func completedPod(p *v1.Pod) *discovery.EndpointConditions {
	p.Status.Phase = v1.PodSucceeded
	return nil
}

// endingPod is deleted, and has a grace period of 15 minutes.
func endingPod(p *v1.Pod) *discovery.EndpointConditions {
	p.Spec.NodeName, p.Spec.TerminationGracePeriodSeconds, p.DeletionTimestamp = "node-0", new(int64(15*60)), new(metav1.Now())
	return &discovery.EndpointConditions{Ready: new(false), Serving: new(false), Terminating: new(true)}
}

// stuckPod is still terminating after its grace period, as on a node that is down.
func stuckPod(p *v1.Pod) *discovery.EndpointConditions {
	conditions := endingPod(p)
	p.Spec.TerminationGracePeriodSeconds = new(int64(1))
	return conditions
}

// evictedPod is ending because of a drain. A StatefulSet replaces it only when it is gone.
func evictedPod(p *v1.Pod) *discovery.EndpointConditions {
	p.Status.Conditions = []v1.PodCondition{{Type: v1.DisruptionTarget, Status: v1.ConditionTrue}}
	return endingPod(p)
}

// phase is a time in which a Service has one pod in this state, or no pod if the state is nil.
type phase struct {
	state   podState
	minutes int
}

// runPods gives the Service shop/NAME a selector, and takes its pod through the phases. The last one stays.
func (c *cluster) runPods(name string, phases ...phase) {
	selector := map[string]string{"app": name}
	c.editService(name, func(s *v1.Service) { s.Spec.Selector = selector })
	pods, endpointSlices := c.api.CoreV1().Pods("shop"), c.api.DiscoveryV1().EndpointSlices("shop")
	for _, p := range phases {
		_ = pods.Delete(c.t.Context(), name, *metav1.NewDeleteOptions(0)) // neither exists before the first phase
		_ = endpointSlices.Delete(c.t.Context(), name, metav1.DeleteOptions{})
		slice := &discovery.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{discovery.LabelServiceName: name}}}
		if p.state != nil {
			pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: selector}, Status: v1.PodStatus{Phase: v1.PodRunning}}
			if conditions := p.state(pod); conditions != nil {
				slice.Endpoints = []discovery.Endpoint{{Addresses: []string{"10.244.0.5"}, Conditions: *conditions}}
			}
			kubetest.Create(c.t, pods, pod)
		}
		kubetest.Create(c.t, endpointSlices, slice)
		sleep(p.minutes)
	}
}

// podsFail takes the pod of shop/web through the phases, and ends with a ready one.
func podsFail(phases ...phase) cause {
	return func(c *cluster) func() {
		c.runPods("web", phases...)
		return func() { c.runPods("web", phase{state: readyPod}) }
	}
}
