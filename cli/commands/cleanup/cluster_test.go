package cleanup

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes/fake"
)

func TestKubeCluster_WitnessesServersAndServices(t *testing.T) {
	const joined, uninitialized = "3f1c8a52-90ab-4c0d-8e11-0123456789ab", "7d2e9b63-01bc-4d1e-9f22-ba9876543210"
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }
	c := readKubeCluster(t.Context(), fake.NewClientset(
		&v1.Node{ObjectMeta: named("joined"), Spec: v1.NodeSpec{ProviderID: "openstack:///" + joined}},
		&v1.Node{ObjectMeta: named("uninitialized"), Status: v1.NodeStatus{NodeInfo: v1.NodeSystemInfo{SystemUUID: uninitialized}}},
		&v1.Service{ObjectMeta: named("web"), Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}},
		&v1.Service{ObjectMeta: named("db"), Spec: v1.ServiceSpec{Type: v1.ServiceTypeClusterIP}},
	), blue.UID)
	// A port without a device must not pass for that of a node.
	hasServers := func(ids sets.Set[string]) bool { return ids.HasAll(joined, uninitialized) && !ids.Has("") }
	if got := c.Witness(); !hasServers(got.Nodes) || len(got.OtherNodes)+len(got.OtherServices) > 0 {
		t.Errorf("the selected cluster: got %+v", got)
	}
	c.Protected = true
	if got := c.Witness(); !hasServers(got.OtherNodes) || len(got.Nodes) > 0 || len(got.OtherServices) != 1 {
		t.Errorf("a cluster that stays: got %+v", got)
	}
}
