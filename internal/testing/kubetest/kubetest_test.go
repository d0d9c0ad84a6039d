package kubetest_test

import (
	"errors"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
)

// Several controllers write to a Node right after it is created, and each of their writes can cause a conflict.
func TestUpdate_RetriesThroughBurstOfWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const burst = 20
		client := kubetest.NewAPI(kubetest.NewNode("a"))
		conflicts := map[string]int{} // by subresource
		client.PrependReactor("update", "nodes", func(action clienttesting.Action) (bool, runtime.Object, error) {
			conflicts[action.GetSubresource()]++
			return conflicts[action.GetSubresource()] <= burst, nil, apierrors.NewConflict(v1.Resource("nodes"), "a", errors.New("modified"))
		})
		kubetest.Update(t, client.CoreV1().Nodes(), "a", func(n *v1.Node) {
			n.Spec.Unschedulable = true
			n.Status.NodeInfo.BootID = "second"
		})
		if got := kubetest.Get(t, client.CoreV1().Nodes(), "a"); !got.Spec.Unschedulable || got.Status.NodeInfo.BootID != "second" {
			t.Errorf("got unschedulable %t and the boot ID %q, want both changes", got.Spec.Unschedulable, got.Status.NodeInfo.BootID)
		}
	})
}
