package migrate_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	sandbox "underlay/sandbox/cluster"
)

// The images, by what their containers do.
const (
	oldManager = "registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.36.0"
	newManager = "registry.test/ours:v1"
	broken     = "registry.test/broken:v1"
)

// kubelets run the Pods of all nodes, and bind them as the scheduler does: the containers of the
// controller manager are processes of the real binary, as the Pod's account and with its arguments. Those
// of the broken image end at once; all others only say that they are ready.
type kubelets struct {
	t       *testing.T
	cluster *sandbox.Cluster
	running map[types.UID]*sandbox.Controller
	started int
}

// work runs Pods until the context ends.
func (k *kubelets) work(ctx context.Context, ended *sync.WaitGroup) {
	k.running = map[types.UID]*sandbox.Controller{}
	ended.Go(func() {
		for ctx.Err() == nil {
			pods, err := k.cluster.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
			if err == nil {
				for i := range pods.Items {
					k.sync(ctx, &pods.Items[i])
				}
			}
			select {
			case <-ctx.Done():
			case <-time.After(200 * time.Millisecond):
			}
		}
	})
}

// sync takes one Pod a step further; what fails is tried again.
func (k *kubelets) sync(ctx context.Context, pod *v1.Pod) {
	pods := k.cluster.Client.CoreV1().Pods(pod.Namespace)
	switch {
	case pod.DeletionTimestamp != nil:
		if process := k.running[pod.UID]; process != nil {
			if err := process.Stop(sandbox.StopGrace); err != nil {
				k.t.Error(err)
			}
			delete(k.running, pod.UID)
		}
		now := int64(0)
		_ = pods.Delete(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: &now, Preconditions: &metav1.Preconditions{UID: &pod.UID}})
	case pod.Spec.NodeName == "":
		_ = pods.Bind(ctx, &v1.Binding{ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, Target: v1.ObjectReference{Kind: "Node", Name: nodeFor(pod)}}, metav1.CreateOptions{})
	case pod.Status.Phase == v1.PodPending:
		container := &pod.Spec.Containers[0]
		if container.Name == "occm" && container.Image != broken {
			k.start(ctx, pod)
		}
		pod.Status = statusOf(pod)
		_, _ = pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	}
}

// nodeFor is the node that a DaemonSet wants; node-1 for others.
func nodeFor(pod *v1.Pod) string {
	if affinity := pod.Spec.Affinity; affinity != nil && affinity.NodeAffinity != nil {
		for _, term := range affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
			for _, field := range term.MatchFields {
				return field.Values[0]
			}
		}
	}
	return "node-1"
}

func statusOf(pod *v1.Pod) v1.PodStatus {
	status := v1.PodStatus{Phase: v1.PodRunning, Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}}
	for _, c := range pod.Spec.Containers {
		one := v1.ContainerStatus{Name: c.Name, Image: c.Image, Ready: true, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}
		if c.Image == broken {
			status.Conditions[0].Status = v1.ConditionFalse
			one.Ready, one.RestartCount = false, 3
			one.State = v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
			one.LastTerminationState = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 2}}
		}
		status.ContainerStatuses = append(status.ContainerStatuses, one)
	}
	return status
}

// start runs the controller manager of a Pod. The old image is played by the same program, with all rights.
func (k *kubelets) start(ctx context.Context, pod *v1.Pod) {
	if k.running[pod.UID] != nil {
		return
	}
	k.started++
	spec := sandbox.ControllerSpec{Name: fmt.Sprintf("%s-%d", pod.Name, k.started)}
	container := &pod.Spec.Containers[0]
	for _, arg := range append(container.Command, container.Args...) {
		if strings.HasPrefix(arg, "--") && !strings.HasPrefix(arg, "--cloud-config") && arg != "--experimental=1" {
			spec.Args = append(spec.Args, arg)
		}
	}
	if container.Image != oldManager {
		user := "system:serviceaccount:" + pod.Namespace + ":" + pod.Spec.ServiceAccountName
		kubeconfig, err := k.cluster.ControlPlane().KubeconfigFor(user, "system:serviceaccounts", "system:serviceaccounts:"+pod.Namespace, "system:authenticated")
		if err != nil {
			k.t.Error(err)
			return
		}
		spec.Kubeconfig = kubeconfig
	}
	process, err := k.cluster.StartController(ctx, spec)
	if err != nil {
		k.t.Error(err)
		return
	}
	k.running[pod.UID] = process
}
