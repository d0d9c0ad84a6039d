package readiness

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// gatedPod is one whose containers are ready.
func gatedPod(name string, ready v1.PodCondition, change func(*v1.Pod)) *v1.Pod {
	ready.Type = v1.PodReady
	p := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{"app": "web"}},
		Spec:       v1.PodSpec{ReadinessGates: []v1.PodReadinessGate{{ConditionType: Gate}}},
		Status: v1.PodStatus{
			PodIPs:     []v1.PodIP{{IP: "10.244.0.2"}},
			Conditions: []v1.PodCondition{{Type: v1.ContainersReady, Status: v1.ConditionTrue}, ready},
		},
	}
	if change != nil {
		change(p)
	}
	return p
}

func TestPodServes(t *testing.T) {
	gates := v1.PodCondition{Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"}
	opened := func(ago time.Duration) func(*v1.Pod) {
		return func(p *v1.Pod) {
			p.Status.Conditions = append(p.Status.Conditions, v1.PodCondition{Type: Gate, Status: v1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-ago))})
		}
	}
	for name, tc := range map[string]struct {
		pod           *v1.Pod
		serves, waits bool
	}{
		"it waits for the load balancer": {gatedPod("a", gates, nil), true, true},
		"without the gate":               {gatedPod("a", gates, func(p *v1.Pod) { p.Spec.ReadinessGates = nil }), false, false},
		"it is ending":                   {gatedPod("a", gates, func(p *v1.Pod) { p.DeletionTimestamp = new(metav1.Now()) }), false, false},
		"its containers are not ready":   {gatedPod("a", gates, func(p *v1.Pod) { p.Status.Conditions[0].Status = v1.ConditionFalse }), false, false},
		"another gate is closed": {gatedPod("a", gates, func(p *v1.Pod) {
			p.Spec.ReadinessGates = append(p.Spec.ReadinessGates, v1.PodReadinessGate{ConditionType: "example.com/other"})
		}), false, false},
		"the kubelet has not seen the open gate": {gatedPod("a", gates, opened(time.Second)), true, false},
		"the kubelet never sees the open gate":   {gatedPod("a", gates, opened(time.Hour)), false, false},
		"it is ready":                            {gatedPod("a", v1.PodCondition{Status: v1.ConditionTrue}, opened(time.Hour)), true, false},
		"its node is lost":                       {gatedPod("a", v1.PodCondition{Status: v1.ConditionFalse}, opened(time.Hour)), false, false},
	} {
		if p := newPod(tc.pod); p.shouldBeMember() != tc.serves || p.waitsForGate() != tc.waits {
			t.Errorf("%s: got that it serves: %t, waits: %t; want %t, %t", name, p.shouldBeMember(), p.waitsForGate(), tc.serves, tc.waits)
		}
	}
}

// TestAmend: pods that wait are ready in copies, and nothing else changes.
func TestAmend(t *testing.T) {
	endpoint := func(name, address string, ready, ending bool) discovery.Endpoint {
		return discovery.Endpoint{
			Addresses: []string{address}, TargetRef: &v1.ObjectReference{Name: name},
			Conditions: discovery.EndpointConditions{Ready: &ready, Serving: &ready, Terminating: &ending},
		}
	}
	gates := v1.PodCondition{Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"}
	client := kubetest.NewAPI(gatedPod("waits", gates, nil), gatedPod("plain", gates, func(p *v1.Pod) { p.Spec.ReadinessGates = nil }))
	web := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop"}, Spec: v1.ServiceSpec{Selector: map[string]string{"app": "web"}}}
	given := []*discovery.EndpointSlice{
		{Endpoints: []discovery.Endpoint{endpoint("ready", "10.244.0.9", true, false)}},
		{Endpoints: []discovery.Endpoint{
			endpoint("waits", "10.244.0.2", false, false), endpoint("waits", "10.244.0.3", false, false), // the address of a namesake before
			endpoint("plain", "10.244.0.2", false, false), endpoint("waits", "10.244.0.2", false, true), endpoint("gone", "10.244.0.2", false, false),
		}},
	}
	got, err := WithGatedPodsReady(t.Context(), client, web, given)
	if err != nil {
		t.Fatal(err)
	}
	var ready []bool
	for _, e := range got[1].Endpoints {
		ready = append(ready, *e.Conditions.Ready && *e.Conditions.Serving)
	}
	if want := []bool{true, false, false, false, false}; !slices.Equal(ready, want) {
		t.Errorf("ready are %v, want %v", ready, want)
	}
	if *given[1].Endpoints[0].Conditions.Ready {
		t.Error("what the informer has was changed")
	}
	client.ClearActions()
	if got, err = WithGatedPodsReady(t.Context(), client, web, given[:1]); err != nil || got[0] != given[0] || len(client.Actions()) > 0 {
		t.Errorf("all are ready: got %v, %v and calls %v", got, err, client.Actions())
	}
}
