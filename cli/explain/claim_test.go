package explain_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// disk is a claim with all that is there when a pod has it mounted. Tests change it, and create it.
type disk struct {
	id         string
	claim      *v1.PersistentVolumeClaim
	class      *storagev1.StorageClass
	volume     *v1.PersistentVolume
	attachment *storagev1.VolumeAttachment
	pod        *v1.Pod
	attached   bool
}

func (cl *cluster) disk() *disk {
	name, class, long := "pvc-1", "fast", metav1.NewTime(time.Now().Add(-time.Hour))
	id := cl.cloud.AddVolume(simulator.VolumeSpec{Name: name, SizeGiB: 3})
	zone := &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{MatchExpressions: []v1.NodeSelectorRequirement{
		{Key: block.TopologyZone, Operator: v1.NodeSelectorOpIn, Values: []string{"nova"}},
	}}}}
	return &disk{
		id: id, attached: true,
		claim: &v1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data-0", CreationTimestamp: long},
			Spec:       v1.PersistentVolumeClaimSpec{StorageClassName: &class, VolumeName: name},
		},
		class: &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: class}, Provisioner: block.DriverName},
		volume: &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PersistentVolumeSpec{
			ClaimRef: &v1.ObjectReference{Namespace: "shop", Name: "data-0"}, NodeAffinity: &v1.VolumeNodeAffinity{Required: zone},
			PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: id}},
		}},
		attachment: &storagev1.VolumeAttachment{
			ObjectMeta: metav1.ObjectMeta{Name: "csi-1", CreationTimestamp: long}, Status: storagev1.VolumeAttachmentStatus{Attached: true},
			Spec: storagev1.VolumeAttachmentSpec{Attacher: block.DriverName, NodeName: "worker-0", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &name}},
		},
		pod: &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Status: v1.PodStatus{Phase: v1.PodRunning},
			Spec: v1.PodSpec{NodeName: "worker-0", Volumes: []v1.Volume{{Name: "data", VolumeSource: v1.VolumeSource{
				PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data-0"},
			}}}},
		},
	}
}

// add creates what the disk has.
func (cl *cluster) add(d *disk) {
	cl.create(d.claim)
	if d.class != nil {
		cl.create(d.class)
	}
	if d.volume != nil {
		cl.create(d.volume)
	}
	if d.attachment != nil {
		cl.create(d.attachment)
	}
	if d.pod != nil {
		cl.create(d.pod)
	}
	if d.attached {
		cl.cloud.AttachVolumeOutOfBand(cl.servers[0].ID, d.id)
	}
}

// unbound has neither a volume nor anything after it.
func (d *disk) unbound() {
	d.claim.Spec.VolumeName, d.volume, d.attachment, d.attached = "", nil, nil, false
	d.pod.Spec.NodeName, d.pod.Status.Phase = "", v1.PodPending
}

// waiting has a pod that is scheduled, and not started.
func (d *disk) waiting() { d.pod.Status.Phase = v1.PodPending }

func TestClaim_Healthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.add(w.disk())
		w.cloud.ResetCalls()
		w.kube.ClearActions()
		chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
		golden(t, "claim", chain, err)
		w.readOnly()
		w.budget(2, 9)
		if _, err := w.reader().Claim(t.Context(), "shop", "data-9"); !errors.Is(err, explain.ErrNoObject) {
			t.Errorf("a PVC that does not exist: got %v", err)
		}
	})
}

// Every hop is broken in turn, and named with a cause and a fix that fit.
func TestClaim_EveryHop(t *testing.T) {
	for name, tt := range map[string]struct {
		damage func(w *cluster, d *disk)
		want   want
	}{
		"no class":                {func(_ *cluster, d *disk) { d.unbound(); d.claim.Spec.StorageClassName = nil }, want{"class", "no default StorageClass", "annotate storageclass fast "}},
		"a class that is no more": {func(_ *cluster, d *disk) { d.unbound(); d.class = nil }, want{"class", "does not exist", "kubectl get storageclass"}},

		"no node in the zone": {func(_ *cluster, d *disk) {
			d.volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values = []string{"north"}
		}, want{"topology", "No node matches", block.TopologyZone}},
		"no node in the zone, as the scheduler says": {func(_ *cluster, d *disk) {
			d.volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values = []string{"north"}
			d.pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionFalse, Message: "volume node affinity conflict"}}
		}, want{"topology", "ignore-volume-az=true", block.TopologyZone}},
		"no node in the zones of the class": {func(_ *cluster, d *disk) {
			d.unbound()
			d.class.AllowedTopologies = []v1.TopologySelectorTerm{{MatchLabelExpressions: []v1.TopologySelectorLabelRequirement{{Key: block.TopologyZone, Values: []string{"north"}}}}}
		}, want{"topology", "No node matches", block.TopologyZone}},
		"the pod cannot be scheduled": {func(_ *cluster, d *disk) {
			d.pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionFalse, Message: "0/2 nodes are available: 2 node(s) had volume node affinity conflict"}}
			d.pod.Spec.NodeName, d.attachment, d.attached = "", nil, false
			d.waiting()
		}, want{"topology", "volume node affinity conflict", "kubectl get nodes -L"}},

		"Cinder refuses": {func(w *cluster, d *disk) {
			d.unbound()
			w.warn("shop", "PersistentVolumeClaim", "data-0", "ProvisioningFailed", "limit reached: gigabytes")
		}, want{"volume", "limit reached: gigabytes", "openstack quota show"}},
		"Cinder refuses, after the scheduler has chosen a node": {func(w *cluster, d *disk) {
			d.unbound()
			d.pod = &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Spec: v1.PodSpec{Volumes: []v1.Volume{{
				VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data-0"}},
			}}}, Status: v1.PodStatus{Phase: v1.PodPending, Conditions: []v1.PodCondition{{
				Type: v1.PodScheduled, Status: v1.ConditionFalse, Message: `running PreBind plugin "VolumeBinding": binding volumes: provisioning failed for PVC "data-0"`,
			}}}}
			w.warn("shop", "PersistentVolumeClaim", "data-0", "ProvisioningFailed", "limit reached: gigabytes")
		}, want{"volume", "limit reached: gigabytes", "openstack quota show"}},
		"nobody creates it":               {func(_ *cluster, d *disk) { d.unbound() }, want{"volume", "is not being provisioned", "kubectl -n cloud get pods -l run=csi "}},
		"the PersistentVolume is deleted": {func(_ *cluster, d *disk) { d.volume, d.attachment, d.pod = nil, nil, nil }, want{"volume", "PersistentVolume was deleted", "openstack volume list --name pvc-1"}},
		"the volume is deleted":           {func(w *cluster, d *disk) { d.attached = false; w.cloud.RemoveVolume(d.id) }, want{"volume", "was deleted in Cinder", "reclaim policy to Retain"}},
		"the volume is in an error":       {func(w *cluster, d *disk) { w.cloud.SetVolumeStatus(d.id, "error_extending"); d.attached = false }, want{"volume", "failed in Cinder", "openstack volume set --state available "}},
		"it is detached by hand":          {func(_ *cluster, d *disk) { d.attached = false }, want{"attachment", "detached manually", "kubectl -n shop delete pod db-0"}},
		"another server has it": {func(w *cluster, d *disk) {
			d.attached, d.attachment.Status.Attached = false, false
			d.waiting()
			w.cloud.AttachVolumeOutOfBand(w.servers[1].ID, d.id)
		}, want{"attachment", "attached to another one", "openstack server remove volume "}},

		"the server is shut off":   {func(w *cluster, _ *disk) { w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF") }, want{"server", "--node-failover-grace-period", "out-of-service=nodeshutdown"}},
		"the node has failed over": {func(w *cluster, _ *disk) { w.failOver() }, want{"server", "Underlay has added", "volumeattachments"}},
		"the node is removed": {func(_ *cluster, d *disk) {
			d.attachment.Spec.NodeName = "worker-7"
			d.attached = false
			d.attachment.Status.Attached = false
		}, want{"server", "was removed", "kubectl get volumeattachments"}},

		"Nova refuses": {func(_ *cluster, d *disk) {
			d.waiting()
			d.attached, d.attachment.Status = false, storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "maximum allowed number of disk devices"}}
		}, want{"VolumeAttachment", "maximum allowed number", "kubectl describe volumeattachment csi-1"}},
		"it does not leave": {func(_ *cluster, d *disk) {
			d.pod, d.attachment.DeletionTimestamp = nil, new(metav1.Now())
			d.attachment.Finalizers = []string{"external-attacher/cinder-csi-openstack-org"}
			d.attachment.Status.DetachError = &storagev1.VolumeError{Message: "is still detaching"}
		}, want{"VolumeAttachment", "still detaching", "kubectl describe volumeattachment csi-1"}},
		"csi-attacher does not run": {func(_ *cluster, d *disk) {
			d.waiting()
			d.attached, d.attachment.Status.Attached = false, false
		}, want{"VolumeAttachment", "csi-attacher is not running", "-l run=csi "}},
		"nobody asks for it": {func(_ *cluster, d *disk) {
			d.waiting()
			d.attached, d.attachment = false, nil
		}, want{"VolumeAttachment", "has not requested", "describe pvc"}},

		"the kubelet cannot mount it": {func(w *cluster, d *disk) {
			d.waiting()
			w.warn("shop", "Pod", "db-0", "FailedMount", "the filesystem is damaged")
		}, want{"mount", "the filesystem is damaged", "logs -l run=csi-node "}},

		"a second pod on another node": {func(w *cluster, d *disk) {
			second := d.pod.DeepCopy()
			second.Name, second.Spec.NodeName, second.Status.Phase = "db-1", "worker-1", v1.PodPending
			w.create(second)
		}, want{"mount", "one node at a time", "get pod db-0 db-1"}},
		"it was handed over": {func(_ *cluster, d *disk) {
			d.pod, d.attachment, d.attached, d.claim.Status.Phase = nil, nil, false, v1.ClaimLost
		}, want{"volume", "is Lost", "describe pv pvc-1"}},
		"it does not grow": {func(w *cluster, d *disk) {
			d.claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("9Gi")}
			w.warn("shop", "PersistentVolumeClaim", "data-0", "VolumeResizeFailed", "limit reached: gigabytes")
		}, want{"volume", "limit reached", "openstack quota show"}},

		"it has grown": {func(w *cluster, d *disk) {
			d.claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("3Gi")}
			d.claim.Status.Capacity = d.claim.Spec.Resources.Requests
			w.warn("shop", "PersistentVolumeClaim", "data-0", "VolumeResizeFailed", "limit reached: gigabytes")
		}, want{}},
		"a live migration": {func(w *cluster, _ *disk) { w.cloud.SetServerStatus(w.servers[0].ID, "MIGRATING") }, want{}},
		"nothing":          {func(*cluster, *disk) {}, want{}},
		"no pod uses it":   {func(_ *cluster, d *disk) { d.pod, d.attachment, d.attached = nil, nil, false }, want{}},
		"the pod starts":   {func(_ *cluster, d *disk) { d.waiting() }, want{}},
		"it waits for a pod": {func(_ *cluster, d *disk) {
			d.unbound()
			d.pod, d.class.VolumeBindingMode = nil, new(storagev1.VolumeBindingWaitForFirstConsumer)
		}, want{}},
		"another driver's": {func(_ *cluster, d *disk) {
			d.volume.Spec.CSI.Driver, d.class.Provisioner, d.attached = "nfs.csi.k8s.io", "nfs.csi.k8s.io", false
		}, want{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				d := w.disk()
				tt.damage(w, d)
				w.add(d)
				chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}
