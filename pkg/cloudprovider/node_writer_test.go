package cloudprovider

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/testing/kubetest"
)

// Taints are written only to the Node as it was read.
func TestSetTaints(t *testing.T) {
	for name, taints := range map[string][]v1.Taint{
		"one more": append(kubetest.NewNode("n1").Spec.Taints, v1.Taint{Key: "b", Effect: v1.TaintEffectNoExecute}),
		"none":     nil,
	} {
		t.Run(name, func(t *testing.T) {
			cluster := kubetest.NewAPI(kubetest.NewNode("n1"))
			nodes := cluster.CoreV1().Nodes()
			read := kubetest.Get(t, nodes, "n1")
			cluster.ClearActions()
			if err := (nodeWriter{nodes}).SetTaints(t.Context(), read, taints); err != nil || len(cluster.Actions()) != 1 {
				t.Fatalf("got %v and the calls %v, want one call", err, cluster.Actions())
			}
			if diff := cmp.Diff(taints, kubetest.Get(t, nodes, "n1").Spec.Taints); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if err := (nodeWriter{nodes}).SetTaints(t.Context(), read, nil); !apierrors.IsConflict(err) {
				t.Errorf("the Node has changed: got %v, want a conflict", err)
			}
		})
	}
}

// An empty value removes a label. Other labels stay, also those that were set meanwhile. A Node that was created again gets none.
func TestSetLabels(t *testing.T) {
	nodes := kubetest.NewAPI(kubetest.NewNode("n1")).CoreV1().Nodes()
	read := kubetest.Get(t, nodes, "n1")
	kubetest.Update(t, nodes, "n1", func(n *v1.Node) { n.Labels = map[string]string{"a": "1", "old": "0"} })
	if err := (nodeWriter{nodes}).SetLabels(t.Context(), read, map[string]string{"b": "2", "old": ""}); err != nil {
		t.Fatal(err)
	}
	kubetest.Recreate(t, nodes, "n1", func(n *v1.Node) { n.UID = "" })
	if err := (nodeWriter{nodes}).SetLabels(t.Context(), read, map[string]string{"c": "3"}); err == nil {
		t.Error("the successor of the Node took its labels")
	}
	if diff := cmp.Diff(map[string]string{"a": "1", "b": "2"}, kubetest.Get(t, nodes, "n1").Labels); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
