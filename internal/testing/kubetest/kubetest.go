// Package kubetest has a fake API server for tests, makes Kubernetes objects, and reads and changes them on the fake
// server as well as on a real one.
//
//	client := kubetest.NewAPI()
//	node := kubetest.Create(t, client.CoreV1().Nodes(), kubetest.Node(server, "10.244.1.0/24"))
//	kubetest.Update(t, client.CoreV1().Nodes(), "node-1", func(n *v1.Node) { n.Spec.Unschedulable = true })
package kubetest

import (
	"context"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	cloudproviderapi "k8s.io/cloud-provider/api"

	simulator "underlay/sandbox/openstack"
)

// Object is a pointer to an object of Kubernetes, such as *v1.Node.
type Object interface {
	metav1.Object
	runtime.Object
}

// Client is the client of one kind of object, such as CoreV1().Nodes().
type Client[T Object] interface {
	Create(ctx context.Context, object T, options metav1.CreateOptions) (T, error)
	Get(ctx context.Context, name string, options metav1.GetOptions) (T, error)
	Update(ctx context.Context, object T, options metav1.UpdateOptions) (T, error)
	Delete(ctx context.Context, name string, options metav1.DeleteOptions) error
}

// statusClient is the client of a kind with the status subresource.
type statusClient[T Object] interface {
	UpdateStatus(ctx context.Context, object T, options metav1.UpdateOptions) (T, error)
}

// Create adds an object. The API server drops the status and the DeletionTimestamp of a new object: they follow as
// in [Update], and a running controller may see the object without them.
func Create[T Object](t testing.TB, client Client[T], object T) T {
	t.Helper()
	created, err := client.Create(t.Context(), object, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if status := part(object, "Status"); status.IsValid() && !status.IsZero() && !samePart(object, created, "Status") {
		created = Update(t, client, created.GetName(), func(o T) { copyPart(o, object, "Status") })
	}
	if at := object.GetDeletionTimestamp(); at != nil {
		created = Update(t, client, created.GetName(), func(o T) { o.SetDeletionTimestamp(at) })
	}
	return created
}

// Get reads an object.
func Get[T Object](t testing.TB, client Client[T], name string) T {
	t.Helper()
	object, err := client.Get(t.Context(), name, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// conflictBackoff retries for at least five seconds. Several controllers write to a new Node within a fraction of a
// second, which can use up the five attempts of retry.DefaultRetry.
var conflictBackoff = wait.Backoff{Steps: 500, Duration: 10 * time.Millisecond, Jitter: 1}

// Update changes an object, and again after a conflict. Each part of the change takes the request that the API server
// has for it: an update, then an update of the status, then a deletion if the change sets DeletionTimestamp.
func Update[T Object](t testing.TB, client Client[T], name string, change func(T)) T {
	t.Helper()
	var old, wanted, updated T
	err := retry.RetryOnConflict(conflictBackoff, func() (err error) {
		if old, err = client.Get(t.Context(), name, metav1.GetOptions{}); err != nil {
			return err
		}
		wanted = old.DeepCopyObject().(T)
		change(wanted)
		sent := wanted.DeepCopyObject().(T)
		sent.SetDeletionTimestamp(old.GetDeletionTimestamp())
		updated, err = client.Update(t.Context(), sent, metav1.UpdateOptions{})
		return err
	})
	if status, has := client.(statusClient[T]); err == nil && has && !samePart(old, wanted, "Status") {
		err = retry.RetryOnConflict(conflictBackoff, func() (err error) {
			if updated, err = client.Get(t.Context(), name, metav1.GetOptions{}); err != nil {
				return err
			}
			copyPart(updated, wanted, "Status")
			updated, err = status.UpdateStatus(t.Context(), updated, metav1.UpdateOptions{})
			return err
		})
	}
	if err == nil && old.GetDeletionTimestamp() == nil && wanted.GetDeletionTimestamp() != nil {
		err = client.Delete(t.Context(), name, metav1.DeleteOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return updated
}

// Recreate deletes an object that has no finalizer and creates it again, for a change that the API server refuses,
// such as of a Node's provider ID.
func Recreate[T Object](t testing.TB, client Client[T], name string, change func(T)) T {
	t.Helper()
	object := Get(t, client, name)
	if err := client.Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	object.SetResourceVersion("")
	change(object)
	return Create(t, client, object)
}

// NewNode is what a kubelet registers: a Node that waits for the controller manager.
func NewNode(name string, podCIDRs ...string) *v1.Node {
	node := &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid-of-" + name), CreationTimestamp: metav1.Now()},
		Spec: v1.NodeSpec{
			PodCIDRs: podCIDRs,
			Taints:   []v1.Taint{{Key: cloudproviderapi.TaintExternalCloudProvider, Value: "true", Effect: v1.TaintEffectNoSchedule}},
		},
		Status: v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}},
	}
	if len(podCIDRs) > 0 {
		node.Spec.PodCIDR = podCIDRs[0]
	}
	return node
}

// Node is the Node of a server once the controller manager has initialized it.
func Node(server simulator.Server, podCIDRs ...string) *v1.Node {
	node := NewNode(server.Name, podCIDRs...)
	node.Spec.ProviderID, node.Spec.Taints = "openstack:///"+server.ID, nil
	node.Status.NodeInfo.SystemUUID = strings.ToUpper(server.ID)
	for _, address := range server.Addresses {
		node.Status.Addresses = append(node.Status.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: address})
	}
	return node
}

// Condition is the status of a Node's condition, "" without one.
func Condition(node *v1.Node, kind v1.NodeConditionType) v1.ConditionStatus {
	for _, condition := range node.Status.Conditions {
		if condition.Type == kind {
			return condition.Status
		}
	}
	return ""
}
