package verify

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/probe"
	"underlay/pkg/volumes/block"
)

const (
	goodImage    = "underlay:new"
	foreignImage = "other:1"
	missingImage = "typo:1"
	// cloudTime is how long the cloud takes to create or delete something.
	cloudTime = 10 * time.Second
)

// cluster is an API server with what acts on it: kubelets, a scheduler, a controller manager
// and a provisioner. It runs in a synctest bubble.
type cluster struct {
	t *testing.T
	*fake.Clientset
	network
	nodes int
	// noBalancers and noVolumes stop their controllers. corrupt changes the data of volumes, and lossy drops every
	// third request at load balancers.
	noBalancers, noVolumes, corrupt, lossy bool
	// hostPodsHang are the nodes on which a pod on the host network never starts.
	hostPodsHang []int
	// outward is what the pods of a node see of names and of Keystone; nil for probes that do not know these checks.
	outward func(node int) probe.Outward
	// snapshots is nil in a cluster without the snapshot API.
	snapshots *snapshotter

	// pods are all that have started.
	pods     []v1.Pod
	arrivals map[int][]probe.Arrival
	requests int
}

func newCluster(t *testing.T, nodes int, objects ...runtime.Object) *cluster {
	for i := range nodes {
		objects = append(objects, routedNode(i))
	}
	objects = append(objects, &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "keep"}, Provisioner: block.DriverName, ReclaimPolicy: new(v1.PersistentVolumeReclaimRetain),
	})
	return &cluster{t: t, Clientset: kubetest.NewAPI(objects...), nodes: nodes, arrivals: map[int][]probe.Arrival{}}
}

func options() Options {
	return Options{Images: []Image{{Name: goodImage, Program: "/bin/x"}}, PodTimeout: time.Minute, Timeout: 5 * time.Minute}
}

func (c *cluster) verifier() Verifier {
	v := Verifier{
		Kubernetes: c.Clientset,
		connect: func(context.Context, string, time.Duration) (probe.Failure, netip.AddrPort) {
			return probe.Timeout, netip.AddrPort{}
		},
		greet: func(ctx context.Context, _ string) (probe.Greeting, error) {
			if c.requests++; c.lossy && c.requests%3 == 0 {
				return probe.Greeting{}, errors.New("connection reset")
			}
			services, err := c.CoreV1().Services("").List(ctx, metav1.ListOptions{LabelSelector: managedByLabel})
			return probe.Greeting{Run: services.Items[0].Labels[instanceLabel]}, err
		},
	}
	if c.snapshots != nil {
		v.Dynamic = c.snapshots.api
	}
	return v
}

// run verifies while the cluster works.
func (c *cluster) run(ctx context.Context, v Verifier, o Options) *Report {
	c.t.Helper()
	working, stop := context.WithCancel(c.t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ; working.Err() == nil; sleep(working, 1001*time.Millisecond) {
			c.runPods()
			c.serveServices()
			c.provision()
			if c.snapshots != nil {
				c.snapshots.sync()
			}
		}
	}()
	report, err := v.Run(ctx, o)
	stop()
	<-stopped
	if err != nil {
		c.t.Fatal(err)
	}
	return report
}

// In what follows, a write that collides with the verifier's is repeated at the next turn.

func (c *cluster) runPods() {
	ctx := c.t.Context()
	list, _ := c.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	for _, pod := range list.Items {
		pods := c.CoreV1().Pods(pod.Namespace)
		switch {
		case pod.DeletionTimestamp != nil:
			_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
		case len(pod.Status.ContainerStatuses) > 0, pod.Labels[managedByLabel] != managerName:
		case pod.Spec.NodeName == "":
			if claim, err := c.CoreV1().PersistentVolumeClaims(pod.Namespace).Get(ctx, pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName, metav1.GetOptions{}); err == nil && claim.Spec.VolumeName != "" {
				pod.Spec.NodeName = pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
				_ = c.Tracker().Update(v1.SchemeGroupVersion.WithResource("pods"), &pod, pod.Namespace)
			}
		case c.snapshots != nil && !c.snapshots.mounts(&pod):
		default:
			c.pods = append(c.pods, pod)
			pod.Status = c.statusOf(&pod)
			_, _ = pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{})
		}
	}
}

func (c *cluster) number(is func(int) bool) int {
	for i := range c.nodes {
		if is(i) {
			return i
		}
	}
	c.t.Error("no such node")
	return 0
}

func (c *cluster) statusOf(pod *v1.Pod) v1.PodStatus {
	var task probe.Task
	if err := json.Unmarshal([]byte(pod.Spec.Containers[0].Command[2]), &task); err != nil {
		c.t.Error(err)
	}
	own := c.number(func(i int) bool { return nodeName(i) == pod.Spec.NodeName })
	status := v1.ContainerStatus{Name: "probe"}
	switch image := pod.Spec.Containers[0].Image; {
	case image == missingImage:
		status.State.Waiting = &v1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "not found"}
	case image == foreignImage:
		status.State.Terminated = &v1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", Message: "Error: unknown flag: --verify-probe\n"}
	case task.Serve != 0:
		status.Ready = true
	case c.snapshots != nil && task.Write+task.Read == sparsePath:
		status.State.Terminated = &v1.ContainerStateTerminated{Message: c.snapshots.runProbe(pod, task)}
	case pod.Spec.HostNetwork && slices.Contains(c.hostPodsHang, own):
		status.State.Waiting = &v1.ContainerStateWaiting{Reason: "CreateContainerError", Message: "denied"}
	case pod.Spec.HostNetwork:
		var result probe.Result
		for _, to := range task.Pods {
			result.Pods = append(result.Pods, c.hostToPod(own, c.number(func(i int) bool { return podAddress(i) == to.Addr() })))
		}
		message, _ := json.Marshal(result)
		status.State.Terminated = &v1.ContainerStateTerminated{Message: string(message)}
	default:
		message, _ := json.Marshal(c.do(own, &task))
		status.State.Terminated = &v1.ContainerStateTerminated{Message: string(message)}
	}
	return v1.PodStatus{PodIPs: []v1.PodIP{{IP: podAddress(own).String()}}, ContainerStatuses: []v1.ContainerStatus{status}}
}

func (c *cluster) do(own int, task *probe.Task) probe.Result {
	result := probe.Result{Egress: c.egress[own], Answered: task.Ask.IsValid()}
	if task.Service != "" && c.outward != nil {
		result.Outward = new(c.outward(own))
	}
	for _, to := range task.Pods {
		receiver := c.number(func(i int) bool { return podAddress(i) == to.Addr() })
		if result.Pods = append(result.Pods, c.toPod(own, receiver)); c.delivers(own, receiver, true) {
			c.arrivals[receiver] = append(c.arrivals[receiver], probe.Arrival{Node: task.Node})
		}
	}
	for _, to := range task.Nodes {
		result.Nodes = append(result.Nodes, c.toNode(own, c.number(func(i int) bool { return nodeAddress(i) == to.Addr() })))
	}
	if result.Answered {
		result.Arrivals = c.arrivals[own]
	}
	if c.corrupt && task.Read != "" {
		result.FileError = "other bytes"
	}
	return result
}

func due(since *metav1.Time) bool { return since != nil && time.Since(since.Time) >= cloudTime }

func (c *cluster) serveServices() {
	ctx := c.t.Context()
	list, _ := c.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	for _, s := range list.Items {
		services := c.CoreV1().Services(s.Namespace)
		switch {
		case c.noBalancers:
		case due(s.DeletionTimestamp):
			s.Finalizers = nil
			_, _ = services.Update(ctx, &s, metav1.UpdateOptions{})
		case len(s.Finalizers) == 0:
			s.Finalizers = []string{"service.kubernetes.io/load-balancer-cleanup"}
			_, _ = services.Update(ctx, &s, metav1.UpdateOptions{})
		case due(&s.CreationTimestamp):
			s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.3"}}
			_, _ = services.UpdateStatus(ctx, &s, metav1.UpdateOptions{})
		}
	}
}

func (c *cluster) provision() {
	ctx, core := c.t.Context(), c.CoreV1()
	claims, _ := core.PersistentVolumeClaims("").List(ctx, metav1.ListOptions{})
	for _, claim := range claims.Items {
		if c.noVolumes || claim.Spec.VolumeName != "" {
			continue
		}
		claim.Annotations = map[string]string{"volume.kubernetes.io/storage-provisioner": block.DriverName}
		class, err := c.StorageV1().StorageClasses().Get(ctx, *claim.Spec.StorageClassName, metav1.GetOptions{})
		if err == nil && (claim.Spec.DataSource == nil || c.snapshots.restore(&claim)) && due(&claim.CreationTimestamp) {
			claim.Spec.VolumeName = "pv-" + claim.Name
			_, _ = core.PersistentVolumes().Create(ctx, &v1.PersistentVolume{
				ObjectMeta: metav1.ObjectMeta{Name: claim.Spec.VolumeName, Finalizers: []string{"external-provisioner.volume.kubernetes.io/finalizer"}},
				Spec:       v1.PersistentVolumeSpec{ClaimRef: &v1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name}, PersistentVolumeReclaimPolicy: *class.ReclaimPolicy},
			}, metav1.CreateOptions{})
		}
		_, _ = core.PersistentVolumeClaims(claim.Namespace).Update(ctx, &claim, metav1.UpdateOptions{})
	}
	volumes, _ := core.PersistentVolumes().List(ctx, metav1.ListOptions{})
	for _, pv := range volumes.Items {
		switch {
		case slices.Contains(names(claims.Items), pv.Spec.ClaimRef.Name) || pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimDelete:
		case due(pv.DeletionTimestamp):
			pv.Finalizers = nil
			_, _ = core.PersistentVolumes().Update(ctx, &pv, metav1.UpdateOptions{})
		default:
			_ = core.PersistentVolumes().Delete(ctx, pv.Name, metav1.DeleteOptions{})
		}
	}
}

// left returns what there is of runs, but for what only the namespace controller removes.
func (c *cluster) left() []string {
	ctx, all := c.t.Context(), metav1.ListOptions{}
	namespaces, _ := c.CoreV1().Namespaces().List(ctx, all)
	pods, _ := c.CoreV1().Pods("").List(ctx, all)
	services, _ := c.CoreV1().Services("").List(ctx, all)
	claims, _ := c.CoreV1().PersistentVolumeClaims("").List(ctx, all)
	volumes, _ := c.CoreV1().PersistentVolumes().List(ctx, all)
	classes, _ := c.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{LabelSelector: managedByLabel})
	left := slices.Concat(names(namespaces.Items), names(pods.Items), names(services.Items), names(claims.Items), names(volumes.Items), names(classes.Items))
	if c.snapshots != nil {
		return append(left, c.snapshots.left()...)
	}
	return left
}

func names[T any, P interface {
	*T
	metav1.Object
}](objects []T) []string {
	var all []string
	for i := range objects {
		all = append(all, P(&objects[i]).GetName())
	}
	slices.Sort(all)
	return all
}
