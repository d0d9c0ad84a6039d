package advice

import (
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/nodestate"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// A model of Kubernetes for one StatefulSet, the database, whose only pod uses world.volume. TestRecovery_Deleted in
// test/nodes has the same waits on real kubelets.

const (
	databasePod = "db-0"
	claimName   = "data-0"
	volumeName  = "pvc-1"

	nodeGracePeriod = 50 * time.Second
	// orphanedPodWait is how long pods outlast their Node.
	orphanedPodWait = time.Minute
	// forcedDetachWait is how long Kubernetes waits for a kubelet to unmount, unless the node is out of service.
	forcedDetachWait = 6 * time.Minute
)

// kubernetesState is what the model has beside the API's objects.
type kubernetesState struct {
	replicas     int
	claimDeleted bool
	// lostMount is the pod whose disk was detached while it ran.
	lostMount types.UID
	// poweredOff is a server that Nova shows as ACTIVE, although its host is off.
	poweredOff string
	// since has the beginning of each condition of lasted.
	since map[string]time.Time
}

// lasted reports whether a condition has held for some time, in all calls with its name.
func (k *kubernetesState) lasted(name string, holds bool, d time.Duration) bool {
	if !holds {
		delete(k.since, name)
		return false
	}
	if k.since[name].IsZero() {
		k.since[name] = time.Now()
	}
	return time.Since(k.since[name]) >= d
}

// addClaim adds the PVC and the PersistentVolume of the database.
func (w *world) addClaim() {
	kubetest.Create(w.t, w.api.StorageV1().StorageClasses(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, Provisioner: block.DriverName})
	kubetest.Create(w.t, w.api.CoreV1().PersistentVolumeClaims(namespace), &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: claimName},
		Spec:       v1.PersistentVolumeClaimSpec{StorageClassName: new("fast"), VolumeName: volumeName}, Status: v1.PersistentVolumeClaimStatus{Phase: v1.ClaimBound},
	})
	kubetest.Create(w.t, w.api.CoreV1().PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: volumeName}, Spec: v1.PersistentVolumeSpec{
		ClaimRef: &v1.ObjectReference{Namespace: namespace, Name: claimName}, PersistentVolumeReclaimPolicy: v1.PersistentVolumeReclaimDelete,
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: w.volume}},
	}})
}

// deployDatabase creates the StatefulSet, whose pod is scheduled to the first node.
func (w *world) deployDatabase() {
	w.addClaim()
	w.kubernetes.replicas = 1
}

func (w *world) startDatabase() {
	w.deployDatabase()
	w.await("the database runs", w.databaseRuns)
}

func (w *world) databaseRuns() bool {
	pod := w.pod()
	running := pod != nil && pod.Status.Phase == v1.PodRunning && pod.UID != w.kubernetes.lostMount
	return running && w.kubeletRuns(pod.Spec.NodeName) && w.cloud.GuestHasDisk(w.servers[pod.Spec.NodeName].ID, w.volume)
}

// addPod adds a pod that uses the database's PVC. The model acts only on databasePod.
func (w *world) addPod(name, node string) {
	kubetest.Create(w.t, w.api.CoreV1().Pods(namespace), &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: v1.PodSpec{NodeName: node, Volumes: []v1.Volume{{
			Name: "data", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claimName}},
		}}},
	})
}

func (w *world) addAttachment(node string) {
	kubetest.Create(w.t, w.api.StorageV1().VolumeAttachments(), &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: "csi-" + node},
		Spec:       storagev1.VolumeAttachmentSpec{Attacher: block.DriverName, NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new(volumeName)}},
	})
}

// pod returns the database's pod, or nil.
func (w *world) pod() *v1.Pod {
	if pod, err := w.api.CoreV1().Pods(namespace).Get(w.t.Context(), databasePod, metav1.GetOptions{}); err == nil {
		return pod
	}
	return nil
}

// node returns a Node, or nil.
func (w *world) node(name string) *v1.Node {
	if node, err := w.api.CoreV1().Nodes().Get(w.t.Context(), name, metav1.GetOptions{}); err == nil {
		return node
	}
	return nil
}

func (w *world) changeNode(name string, change func(*v1.Node)) {
	kubetest.Update(w.t, w.api.CoreV1().Nodes(), name, change)
}

// attachment returns the database's VolumeAttachment, or nil.
func (w *world) attachment() *storagev1.VolumeAttachment {
	list, err := w.api.StorageV1().VolumeAttachments().List(w.t.Context(), metav1.ListOptions{})
	if w.must(err); len(list.Items) == 0 {
		return nil
	}
	return &list.Items[0]
}

func (w *world) kubeletRuns(node string) bool {
	id := w.servers[node].ID
	isActive := func(s simulator.ServerState) bool { return s.ID == id && s.Status == "ACTIVE" }
	return id != w.kubernetes.poweredOff && slices.ContainsFunc(w.cloud.Servers(), isActive) && w.node(node) != nil
}

func (w *world) outOfService(name string) bool {
	node := w.node(name)
	return node != nil && nodestate.OutOfService(node) && !nodestate.Ready(node)
}

// reconcile is one tick of Kubernetes.
func (w *world) reconcile() {
	w.api.ClearActions()
	list, err := w.api.CoreV1().Nodes().List(w.t.Context(), metav1.ListOptions{})
	w.must(err)
	slices.SortFunc(list.Items, func(a, b v1.Node) int { return strings.Compare(a.Name, b.Name) })
	for _, node := range list.Items {
		w.reportReadiness(&node)
	}
	w.removePod()
	schedulable := slices.IndexFunc(list.Items, func(n v1.Node) bool { return nodestate.Ready(&n) && !n.Spec.Unschedulable && len(n.Spec.Taints) == 0 })
	if w.kubernetes.replicas > 0 && w.pod() == nil && schedulable >= 0 {
		w.addPod(databasePod, list.Items[schedulable].Name)
	}
	w.detachVolume()
	w.attachVolume()
	w.reclaimVolume()
}

func (w *world) reportReadiness(node *v1.Node) {
	status := v1.ConditionTrue
	if w.kubernetes.lasted("silence of "+node.Name, !w.kubeletRuns(node.Name), nodeGracePeriod) {
		status = v1.ConditionUnknown
	}
	if kubetest.Condition(node, v1.NodeReady) != status {
		w.changeNode(node.Name, func(n *v1.Node) {
			at := slices.IndexFunc(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeReady })
			n.Status.Conditions[at] = v1.NodeCondition{Type: v1.NodeReady, Status: status, LastTransitionTime: metav1.Now()}
		})
	}
}

// removePod removes a pod that its kubelet has stopped, or that the garbage collector deletes.
func (w *world) removePod() {
	pod := w.pod()
	if pod == nil {
		return
	}
	node := pod.Spec.NodeName
	stopped := (pod.DeletionTimestamp != nil || w.kubernetes.replicas == 0) && w.kubeletRuns(node)
	orphaned := w.kubernetes.lasted("orphan "+string(pod.UID), w.node(node) == nil, orphanedPodWait)
	if stopped || orphaned || w.outOfService(node) {
		w.must(w.api.CoreV1().Pods(namespace).Delete(w.t.Context(), pod.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
	}
}

func (w *world) detachVolume() {
	a, pod := w.attachment(), w.pod()
	if a == nil || pod != nil && pod.Spec.NodeName == a.Spec.NodeName {
		return
	}
	node := a.Spec.NodeName
	mayDetach := w.kubeletRuns(node) || w.outOfService(node) || w.kubernetes.lasted("unused "+string(a.UID), true, forcedDetachWait)
	if mayDetach && w.try(w.unpublish(w.servers[node].ID), tick) == nil {
		w.must(w.api.StorageV1().VolumeAttachments().Delete(w.t.Context(), a.Name, metav1.DeleteOptions{}))
		w.listVolumes(node, false)
	}
}

// attachVolume attaches the volume for the pod, and starts the pod.
func (w *world) attachVolume() {
	pod := w.pod()
	if pod == nil {
		return
	}
	node, server := pod.Spec.NodeName, w.servers[pod.Spec.NodeName].ID
	if w.attachment() == nil {
		w.addAttachment(node)
	}
	a := w.attachment()
	if a.Spec.NodeName != node || !w.kubeletRuns(node) {
		return
	}
	if !a.Status.Attached || !w.cloud.GuestHasDisk(server, w.volume) {
		if pod.Status.Phase == v1.PodRunning {
			w.kubernetes.lostMount = pod.UID
		}
		status := storagev1.VolumeAttachmentStatus{Attached: true}
		if err := w.try(w.publish(server), tick); err != nil {
			status = storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: err.Error()}}
		}
		a = kubetest.Update(w.t, w.api.StorageV1().VolumeAttachments(), a.Name, func(a *storagev1.VolumeAttachment) { a.Status = status })
		w.listVolumes(node, status.Attached)
	}
	if a.Status.Attached && pod.Status.Phase == v1.PodPending {
		kubetest.Update(w.t, w.api.CoreV1().Pods(namespace), pod.Name, func(p *v1.Pod) { p.Status.Phase = v1.PodRunning })
	}
}

// listVolumes sets whether a Node lists the volume in its status.
func (w *world) listVolumes(node string, attached bool) {
	if w.node(node) == nil {
		return
	}
	w.changeNode(node, func(n *v1.Node) {
		n.Status.VolumesAttached, n.Status.VolumesInUse = nil, nil
		if name := v1.UniqueVolumeName("kubernetes.io/csi/" + block.DriverName + "^" + w.volume); attached {
			n.Status.VolumesAttached, n.Status.VolumesInUse = []v1.AttachedVolume{{Name: name}}, []v1.UniqueVolumeName{name}
		}
	})
}

// reclaimVolume removes a deleted PVC that no pod uses, and applies the reclaim policy.
func (w *world) reclaimVolume() {
	k := &w.kubernetes
	if !k.claimDeleted || w.pod() != nil || w.attachment() != nil {
		return
	}
	k.claimDeleted = false
	w.must(w.api.CoreV1().PersistentVolumeClaims(namespace).Delete(w.t.Context(), claimName, metav1.DeleteOptions{}))
	if kubetest.Get(w.t, w.api.CoreV1().PersistentVolumes(), volumeName).Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimDelete {
		w.must(w.try(w.deleteVolume(), time.Minute))
	}
}

func (w *world) deletePodOn(node string) {
	if pod := w.pod(); pod != nil && pod.Spec.NodeName == node {
		w.must(w.api.CoreV1().Pods(namespace).Delete(w.t.Context(), pod.Name, metav1.DeleteOptions{}))
	}
}

func (w *world) cordon(node string, on bool) {
	w.changeNode(node, func(n *v1.Node) { n.Spec.Unschedulable = on })
}

func (w *world) drain(node string) {
	w.cordon(node, true)
	w.deletePodOn(node)
}

// kubectl runs a command, of which it gets the arguments.
func (w *world) kubectl(arguments string) {
	w.t.Helper()
	ctx, core := w.t.Context(), w.api.CoreV1()
	for pattern, run := range map[string]func(word []string){
		`cordon (\S+)`:   func(word []string) { w.cordon(word[1], true) },
		`uncordon (\S+)`: func(word []string) { w.cordon(word[1], false) },
		`drain --ignore-daemonsets --delete-emptydir-data (\S+)`: func(word []string) { w.drain(word[1]) },
		`taint nodes (\S+) (\S+)=(\S+):(\S+)(?: --overwrite)?`: func(word []string) {
			w.changeNode(word[1], func(n *v1.Node) {
				n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: word[2], Value: word[3], Effect: v1.TaintEffect(word[4])})
			})
		},
		`delete node (\S+)`:         func(word []string) { w.must(core.Nodes().Delete(ctx, word[1], metav1.DeleteOptions{})) },
		`-n (\S+) delete pod (\S+)`: func(word []string) { w.must(core.Pods(word[1]).Delete(ctx, word[2], metav1.DeleteOptions{})) },
		`delete pods --all-namespaces --field-selector spec.nodeName=(\S+)`: func(word []string) { w.deletePodOn(word[1]) },
		`delete pvc -n shop data-0 .*--wait=false`:                          func([]string) { w.kubernetes.claimDeleted = true },
		`patch pv (\S+) -p '(\S+)'.*`: func(word []string) {
			_, err := core.PersistentVolumes().Patch(ctx, word[1], types.StrategicMergePatchType, []byte(word[2]), metav1.PatchOptions{})
			w.must(err)
		},
		`annotate service --overwrite -n shop (\S+) (\S+)=(\S+)`: func(word []string) {
			w.changeService(word[1], func(s *v1.Service) { metav1.SetMetaDataAnnotation(&s.ObjectMeta, word[2], word[3]) })
		},
	} {
		if word := regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(arguments); word != nil {
			run(word)
			return
		}
	}
	w.t.Fatalf("cannot run kubectl %s", arguments)
}
