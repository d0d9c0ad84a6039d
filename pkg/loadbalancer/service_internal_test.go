package loadbalancer

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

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
