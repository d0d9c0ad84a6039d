package loadbalancer

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
)

func TestGetLoadBalancer_Exists(t *testing.T) {
	finalizer := metav1.ObjectMeta{Finalizers: []string{helpers.LoadBalancerCleanupFinalizer}}
	settings := metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerSettings: "{}"}}
	otherClass := v1.ServiceSpec{LoadBalancerClass: new("other")}
	for name, tt := range map[string]struct {
		service v1.Service
		want    bool
	}{
		"never served":                    {v1.Service{}, false},
		"finalizer":                       {v1.Service{ObjectMeta: finalizer}, true},
		"finalizer of another controller": {v1.Service{ObjectMeta: finalizer, Spec: otherClass}, false},
		"moved to another controller":     {v1.Service{ObjectMeta: settings, Spec: otherClass}, true},
	} {
		if _, got, err := new(Controller).GetLoadBalancer(t.Context(), "", &tt.service); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v, want %t", name, got, err, tt.want)
		}
	}
}

func TestSetStatusAndAnnotations_RecordsOnlyWhatApplies(t *testing.T) {
	type written struct{ id, settings bool }
	sharedCases[written]{
		"valid":                         {nil, written{id: true, settings: true}},
		"refused another load balancer": {func(f *sharedFixture) { f.owner.assigned.Refused = errTest }, written{settings: true}},
		"invalid":                       {func(f *sharedFixture) { f.owner.invalidErr = errTest }, written{id: true}},
	}.run(t, func(f *sharedFixture) written {
		f.owner.intent, _ = spec.Read(f.owner.kube.Input)
		var patch servicePatch
		patch.setStatusAndAnnotations(f.reconcile.state, f.owner, nil)
		annotations := patch.Metadata.Annotations
		return written{annotations[spec.LoadBalancerID] != nil, annotations[spec.LoadBalancerSettings] != nil}
	})
}

func TestRemoveConditionsAndAnnotations_KeepsID(t *testing.T) {
	sharedCases[bool]{
		"owner":                             {nil, false},
		"guest":                             {func(f *sharedFixture) { f.owner.actual.Owned = false }, true},
		"recreated, and the cache is stale": {func(f *sharedFixture) { f.owner.kube.Service.UID = "previous" }, true},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		f.owner.kube.Service.Annotations = map[string]string{spec.LoadBalancerID: testBalancerID, spec.LoadBalancerAddress: testFloatingIP}
		current := f.owner.kube.Service.DeepCopy()
		current.UID = "web"
		c.kubernetes = kubetest.NewAPI(current)
		c.queue.entries["shop/web"] = &queueEntry{current: &request{}}
		if err := c.removeConditionsAndAnnotations(t.Context(), f.reconcile.state, f.owner); err != nil {
			t.Fatal(err)
		}
		current, err := c.kubernetes.CoreV1().Services("shop").Get(t.Context(), "web", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return current.Annotations[spec.LoadBalancerID] != ""
	})
}
