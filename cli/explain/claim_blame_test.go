package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// unscheduled has a pod that the scheduler has rejected on every node.
func (d *disk) unscheduled(why string) {
	d.pod.Spec.NodeName, d.attachment, d.attached = "", nil, false
	d.pod.Status.Conditions = []v1.PodCondition{{
		Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: v1.PodReasonUnschedulable, Message: "0/2 nodes are available: " + why + ".",
	}}
}

func (d *disk) waitsForFirstConsumer() {
	d.unbound()
	d.class.VolumeBindingMode = new(storagev1.VolumeBindingWaitForFirstConsumer)
}

func (d *disk) addSecondClaim() {
	d.pod.Spec.Volumes = append(d.pod.Spec.Volumes, v1.Volume{Name: "logs", VolumeSource: v1.VolumeSource{
		PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "logs-0"},
	}})
}

// warnPod adds an event of db-0, also beside another one with the same reason.
func (cl *cluster) warnPod(reason, message string) {
	time.Sleep(time.Second)
	cl.create(&v1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("db-0.", time.Now().Unix())}, Type: v1.EventTypeWarning,
		InvolvedObject: v1.ObjectReference{Kind: "Pod", Namespace: "shop", Name: "db-0"}, Reason: reason, Message: message, LastTimestamp: metav1.Now(),
	})
}

// Messages of a real scheduler and kubelet.
const (
	noDriver = `MountVolume.MountDevice failed for volume "pvc-1" : kubernetes.io/csi: attacher.MountDevice failed to create newCsiDriverClient: ` +
		"driver name cinder.csi.openstack.org not found in the list of registered CSI drivers"
	noSecret  = `MountVolume.SetUp failed for volume "conf" : secret "late" not found`
	otherZone = "2 node(s) didn't match PersistentVolume's node affinity"
)

func TestClaim_PodWaitsForSomethingElse(t *testing.T) {
	for name, damage := range map[string]func(w *cluster, d *disk){
		"no node has enough CPU": func(_ *cluster, d *disk) { d.unscheduled("2 Insufficient cpu") },
		"no node has enough CPU for the first consumer": func(_ *cluster, d *disk) {
			d.waitsForFirstConsumer()
			d.unscheduled("2 Insufficient cpu")
		},
		"a second pod for ReadWriteOncePod": func(w *cluster, d *disk) {
			second := &disk{pod: d.pod.DeepCopy()}
			second.pod.Name, d.pod.Status.Phase = "db-1", v1.PodRunning
			second.unscheduled("2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod")
			w.create(second.pod)
		},
		"another PVC is in a zone without nodes": func(_ *cluster, d *disk) { d.addSecondClaim(); d.unscheduled(otherZone) },
		"another PVC finds no PersistentVolume": func(_ *cluster, d *disk) {
			d.addSecondClaim()
			d.unscheduled("2 node(s) didn't find available persistent volumes to bind")
		},
		"a Secret is missing": func(w *cluster, _ *disk) { w.warnPod("FailedMount", noSecret) },
		"the kubelet times out on a Secret": func(w *cluster, _ *disk) {
			w.warnPod("FailedMount", "Unable to attach or mount volumes: unmounted volumes=[conf], unattached volumes=[data conf]: timed out waiting for the condition")
		},
		"a Secret is missing, long after one failure of the volume": func(w *cluster, _ *disk) {
			w.warnPod("FailedMount", noDriver)
			time.Sleep(10 * time.Minute)
			w.warnPod("FailedMount", noSecret)
		},
		"another volume is not attached": func(w *cluster, _ *disk) {
			w.warnPod("FailedAttachVolume", `AttachVolume.Attach failed for volume "pvc-10" : no more disks`)
		},
		"the volume was attached at the second attempt": func(w *cluster, _ *disk) {
			w.warnPod("FailedAttachVolume", `Multi-Attach error for volume "pvc-1" Volume is already exclusively attached to one node`)
		},
		"the image is being pulled, after one failure to mount": func(w *cluster, d *disk) {
			w.warnPod("FailedMount", noDriver)
			d.pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReadyToStartContainers, Status: v1.ConditionTrue}}
		},
		"an init container runs, after one failure to mount": func(w *cluster, d *disk) {
			w.warnPod("FailedMount", noDriver)
			d.pod.Status.InitContainerStatuses = []v1.ContainerStatus{{Name: "restore", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}
		},
		"another pod once failed to mount": func(w *cluster, d *disk) {
			w.warnPod("FailedMount", noDriver)
			second := d.pod.DeepCopy()
			second.Name, d.pod.Status.Phase = "db-1", v1.PodRunning
			w.create(second)
		},
		"another volume of the pod does not grow": func(w *cluster, d *disk) {
			d.claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("9Gi")}
			d.claim.CreationTimestamp = metav1.Now()
			w.warnPod("FileSystemResizeFailed", `MountVolume.NodeExpandVolume failed for volume "pvc-2" : the device has not grown yet`)
		},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			d := w.disk()
			d.waiting()
			damage(w, d)
			w.add(d)
			chain, err := w.reader().Claim(w.t.Context(), "shop", "data-0")
			w.check(chain, err, want{})
		})
	}
}

func TestClaim_PodWaitsForThisVolume(t *testing.T) {
	for name, tt := range map[string]struct {
		damage func(w *cluster, d *disk)
		want   want
	}{
		"its zone excludes a node, beside another PVC": {func(w *cluster, d *disk) {
			kubetest.Update(w.t, w.kube.CoreV1().Nodes(), "worker-1", func(n *v1.Node) { n.Labels = nil })
			d.addSecondClaim()
			d.unscheduled(otherZone)
		}, want{"topology", "node affinity", ""}},
		"the nodes take no more volumes": {func(_ *cluster, d *disk) { d.unscheduled("2 node(s) exceed max volume count") }, want{"topology", "max volume count", ""}},
		"no zone has room": {func(_ *cluster, d *disk) {
			d.waitsForFirstConsumer()
			d.unscheduled("2 node(s) did not have enough free storage")
		}, want{"topology", "free storage", ""}},
		"a node is selected, and no volume is created": {func(_ *cluster, d *disk) {
			d.waitsForFirstConsumer()
			d.claim.Annotations = map[string]string{"volume.kubernetes.io/selected-node": "worker-0"}
		}, want{"volume", "is not being provisioned", ""}},
		"a Secret is missing too": {func(w *cluster, _ *disk) {
			w.warnPod("FailedMount", noDriver)
			w.warnPod("FailedMount", noSecret)
		}, want{"mount", "not found in the list", ""}},
		"the kubelet times out": {func(w *cluster, _ *disk) {
			w.warnPod("FailedMount", "Unable to attach or mount volumes: unmounted volumes=[conf data], unattached volumes=[]: timed out waiting for the condition")
		}, want{"mount", "timed out", ""}},
		"the volume is still on the previous node": {func(w *cluster, d *disk) {
			d.pod.Spec.NodeName = "worker-1"
			w.warnPod("FailedAttachVolume", `Multi-Attach error for volume "pvc-1" Volume is already exclusively attached to one node`)
			w.warnPod("FailedMount", "Unable to attach or mount volumes: unmounted volumes=[data], unattached volumes=[data]: timed out waiting for the condition")
		}, want{"mount", "Multi-Attach", ""}},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			d := w.disk()
			d.waiting()
			tt.damage(w, d)
			w.add(d)
			chain, err := w.reader().Claim(w.t.Context(), "shop", "data-0")
			w.check(chain, err, tt.want)
		})
	}
}

func TestPod_LacksCPU(t *testing.T) {
	inCluster(t, "its PVC is not the cause", func(t *testing.T, w *cluster) {
		d := w.disk()
		d.waiting()
		d.unscheduled("2 Insufficient cpu")
		w.add(d)
		time.Sleep(5 * time.Minute)
		chain, err := w.reader().Pod(t.Context(), "shop", "db-0")
		w.check(chain, err, want{"pod", "Insufficient cpu", "describe pod"})
		if got := w.overview(w.reader()); strings.Contains(got, "data-0") {
			t.Errorf("the overview blames the PVC: %s", got)
		}
	})
}
