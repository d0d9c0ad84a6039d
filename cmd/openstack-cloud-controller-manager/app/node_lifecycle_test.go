package app

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/cloud-provider/controllers/nodelifecycle"

	"underlay/internal/lists"
)

func TestNodeLifecycle_SkipsOnlyHealthyNodes(t *testing.T) {
	nodes := informers.NewSharedInformerFactory(fake.NewClientset(), 0).Core().V1().Nodes()
	for name, status := range map[string]v1.ConditionStatus{
		"ready": v1.ConditionTrue, "restarted": v1.ConditionTrue, "not ready": v1.ConditionFalse, "silent": v1.ConditionUnknown, "new": "",
	} {
		node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if status != "" {
			node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status}}
		}
		if name == "restarted" {
			node.Spec.Taints = []v1.Taint{*nodelifecycle.ShutdownTaint}
		}
		if err := nodes.Informer().GetStore().Add(node); err != nil {
			t.Fatal(err)
		}
	}
	listed, err := unhealthyNodesInformer{nodes}.Lister().List(labels.Everything())
	got := lists.Unique(lists.Map(listed, func(n *v1.Node) string { return n.Name }))
	if want := []string{"new", "not ready", "restarted", "silent"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}
