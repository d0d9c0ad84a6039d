package contract

import (
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/testing/kubetest"
)

// patchNode patches the Node of the case, which is named like its namespace.
func (c *Cluster) patchNode(patch string, want int32, subresource ...string) *v1.Node {
	c.Helper()
	node, err := c.client.CoreV1().Nodes().Patch(c.Context(), c.namespace, types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresource...)
	c.answers(fmt.Sprintf("patch %v %s", subresource, patch), err, want)
	return node
}

func nodeStatus(c *Cluster) {
	node := kubetest.NewNode(c.namespace)
	node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.0.0.1"}}
	created, err := c.client.CoreV1().Nodes().Create(c.Context(), node, metav1.CreateOptions{})
	c.answers("create", err, ok)
	same(c, "addresses of a new Node", created.Status.Addresses, node.Status.Addresses)
	same(c, "addresses through the object", c.patchNode(`{"status":{"addresses":null}}`, ok).Status.Addresses, node.Status.Addresses)
	node = c.patchNode(`{"metadata":{"labels":{"a":"1"}},"spec":{"unschedulable":true},"status":{"addresses":null}}`, ok, "status")
	same(c, "labels through the status", node.Labels["a"], "1")
	same(c, "spec through the status", node.Spec.Unschedulable, false)
	same(c, "addresses", node.Status.Addresses, nil)
	c.patchNode(`{"status":{"addresses":[{"type":"Hostname","address":"a"},{"type":"Hostname","address":"a"}]}}`, invalid, "status")
	c.patchNode(`{"metadata":{"uid":"`+otherUID+`"}}`, invalid, "status")
}

func nodeSpec(c *Cluster) {
	node := kubetest.NewNode(c.namespace)
	node.Spec.PodCIDR = "10.244.200.0/24"
	same(c, "pod CIDRs", kubetest.Create(c, c.client.CoreV1().Nodes(), node).Spec.PodCIDRs, []string{"10.244.200.0/24"})
	c.patchNode(`{"spec":{"podCIDR":"10.244.201.0/24"}}`, invalid)
	c.patchNode(`{"spec":{"providerID":"openstack:///a"}}`, ok)
	c.patchNode(`{"spec":{"providerID":"openstack:///b"}}`, invalid)
	c.patchNode(`{"spec":{"providerID":null}}`, invalid)
}

// pod creates a pod that claims to run, on a node or on none.
func (c *Cluster) pod(name, node string) *v1.Pod {
	c.Helper()
	// Admission wants the pod's ServiceAccount.
	kubetest.Create(c, c.client.CoreV1().ServiceAccounts(c.namespace), &v1.ServiceAccount{ObjectMeta: named(name)})
	pod, err := c.client.CoreV1().Pods(c.namespace).Create(c.Context(), &v1.Pod{
		ObjectMeta: named(name),
		Spec:       v1.PodSpec{NodeName: node, ServiceAccountName: name, Containers: []v1.Container{{Name: "web", Image: "web"}}},
		Status:     v1.PodStatus{Phase: v1.PodRunning},
	}, metav1.CreateOptions{})
	c.answers("create", err, ok)
	return pod
}

func podStatus(c *Cluster) {
	same(c, "phase of a new pod", c.pod("web", "").Status.Phase, v1.PodPending)
	patch := func(patch string, want int32, subresource ...string) *v1.Pod {
		c.Helper()
		pod, err := c.client.CoreV1().Pods(c.namespace).Patch(c.Context(), "web", types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, subresource...)
		c.answers(patch, err, want)
		return pod
	}
	same(c, "phase through the object", patch(`{"status":{"phase":"Running"}}`, ok).Status.Phase, v1.PodPending)
	patch(`{"status":{"conditions":[{"type":"Ready","status":"False"}]}}`, ok, "status")
	pod := patch(`{"spec":{"activeDeadlineSeconds":5},"status":{"conditions":[{"type":"example.org/gate","status":"True"}]}}`, ok, "status")
	same(c, "conditions", len(pod.Status.Conditions), 2)
	same(c, "spec through the status", pod.Spec.ActiveDeadlineSeconds, nil)
	_, err := c.client.CoreV1().Pods(c.namespace).Patch(c.Context(), "web", types.StrategicMergePatchType, []byte(`{"metadata":{"uid":"`+otherUID+`"}}`), metav1.PatchOptions{}, "status")
	c.answers("patch with another UID", err, invalid)
	cause, _ := apierrors.StatusCause(err, metav1.CauseTypeFieldValueInvalid)
	same(c, "invalid field", cause.Field, "metadata.uid")
}

func podDeletion(c *Cluster) {
	pods := c.client.CoreV1().Pods(c.namespace)
	remove := func(name string, options metav1.DeleteOptions, then int32) *v1.Pod {
		c.Helper()
		c.answers("delete "+name, pods.Delete(c.Context(), name, options), ok)
		pod, err := pods.Get(c.Context(), name, metav1.GetOptions{})
		c.answers("get "+name, err, then)
		return pod
	}
	c.pod("pending", "")
	remove("pending", metav1.DeleteOptions{}, notFound)
	kubetest.Create(c, c.client.CoreV1().Nodes(), kubetest.NewNode(c.namespace))
	created := c.pod("running", c.namespace).CreationTimestamp
	if at := remove("running", metav1.DeleteOptions{}, ok).DeletionTimestamp; at == nil || at.Sub(created.Time) < 30*time.Second {
		c.Errorf("a pod of %v is deleted at %v, want the end of its grace period", created, at)
	}
	remove("running", metav1.DeleteOptions{}, ok)
	remove("running", *metav1.NewDeleteOptions(0), notFound)
}
