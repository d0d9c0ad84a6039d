package app

import (
	"runtime/debug"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestTrim_KeepsAllButManagedFieldsAndImages(t *testing.T) {
	want := &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "a", Annotations: map[string]string{"k": "v"}},
		Status:     v1.NodeStatus{VolumesInUse: []v1.UniqueVolumeName{"volume"}},
	}
	node := want.DeepCopy()
	node.ManagedFields, node.Status.Images = []metav1.ManagedFieldsEntry{{Manager: "kubelet"}}, []v1.ContainerImage{{SizeBytes: 1}}
	got, err := trim(node)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("got %v, and (-want +got):\n%s", err, diff)
	}
}

func TestTrim_KeepsManagedFieldsOfLoadBalancers(t *testing.T) {
	for serviceType, want := range map[v1.ServiceType]int{v1.ServiceTypeLoadBalancer: 1, v1.ServiceTypeClusterIP: 0} {
		service := &v1.Service{Spec: v1.ServiceSpec{Type: serviceType}}
		service.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "helm"}}
		if _, err := trim(service); err != nil || len(service.ManagedFields) != want {
			t.Errorf("%s: got %v and %v, want %d entries", serviceType, err, service.ManagedFields, want)
		}
	}
}

func TestTuneCollector_EnvironmentWins(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(200))
	for value, want := range map[string]int{"": gcPercent, "200": 200} {
		t.Setenv("GOGC", value)
		tuneCollector()
		if got := debug.SetGCPercent(200); got != want {
			t.Errorf("GOGC=%s: got %d, want %d", value, got, want)
		}
	}
}
