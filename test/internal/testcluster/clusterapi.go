package testcluster

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// The methods in this file do to a Node what Cluster API's Machine controller does (core/reconcilers/machine).

const (
	machineUninitialized = "node.cluster.x-k8s.io/uninitialized"
	machineOutdated      = "node.cluster.x-k8s.io/outdated-revision"
)

// CreateMachine boots a worker whose Node has Cluster API's startup taint and no provider ID.
func (w *World) CreateMachine(name string) {
	w.t.Helper()
	if _, err := w.Join(w.t.Context(), name); err != nil {
		w.t.Fatal(err)
	}
	w.addTaint(name, machineUninitialized, corev1.TaintEffectNoSchedule)
}

// AwaitMachine waits for the provider ID by which Cluster API finds the Node, and only then removes the startup taint.
func (w *World) AwaitMachine(within time.Duration, name string) {
	w.t.Helper()
	nodes, id := w.Client.CoreV1().Nodes(), "openstack:///"+w.Member(name).ServerID
	w.Until(within, name+" has the provider ID "+id, func(ctx context.Context) bool {
		node, err := nodes.Get(ctx, name, metav1.GetOptions{})
		return err == nil && node.Spec.ProviderID == id
	})
	kubetest.Update(w.t, nodes, name, func(n *corev1.Node) {
		n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == machineUninitialized })
	})
}

// OutdateMachines starts a rolling update, which taints all old Nodes at once.
func (w *World) OutdateMachines(names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.addTaint(name, machineOutdated, corev1.TaintEffectPreferNoSchedule)
	}
}

// DeleteMachine cordons the Node, calls drain, deletes the server, and deletes the Node last.
func (w *World) DeleteMachine(name string, drain func()) {
	w.t.Helper()
	nodes := w.Client.CoreV1().Nodes()
	kubetest.Update(w.t, nodes, name, func(n *corev1.Node) { n.Spec.Unschedulable = true })
	drain()
	w.Remove(name)
	if err := nodes.Delete(w.t.Context(), name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		w.t.Fatal(err)
	}
}

func (w *World) addTaint(name, key string, effect corev1.TaintEffect) {
	w.t.Helper()
	kubetest.Update(w.t, w.Client.CoreV1().Nodes(), name, func(n *corev1.Node) {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Effect: effect})
	})
}
