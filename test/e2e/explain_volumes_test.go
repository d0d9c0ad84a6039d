package e2e

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// volumeOutages has no CSI driver: where a fix lets it attach a volume, the test does that.
func volumeOutages(o *operator) {
	o.JoinAll(3, 3)
	o.Settled(2 * time.Minute)
	for _, node := range []string{"node-3", "node-2"} {
		o.patchNode(node, map[string]any{"metadata": map[string]any{"annotations": map[string]string{"volumes.kubernetes.io/controller-managed-attach-detach": "true"}}})
	}
	attacher, cancel := context.WithCancel(o.t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); o.attachVolumes(attacher) }()
	defer func() { cancel(); <-ended }()
	id := o.Cloud.AddVolume(simulator.VolumeSpec{Name: "data"})
	o.useVolume(id, "node-3", "db")
	o.outage("no default class", noDefaultClass)
	for _, tt := range []struct {
		name string
		run  func(o *operator, id string)
	}{
		{"error", func(o *operator, id string) { failedVolume(o, id, "available") }},
		{"attached to another server", attachedElsewhere},
		{"attached to a deleted server", attachedToDeleted},
		{"detached by hand", detachedVolume},
		{"error while attached", func(o *operator, id string) { failedVolume(o, id, "in-use") }},
		{"server shut off", shutOffServer},
	} {
		o.outage(tt.name, func(o *operator) { tt.run(o, id) })
	}
}

func (o *operator) wantStatus(id, status string) {
	o.t.Helper()
	o.Until(time.Minute, "the volume is "+status, func(context.Context) bool { return o.Cloud.Volume(id).Status == status })
}

func noDefaultClass(o *operator) {
	claims := o.Client.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault)
	kubetest.Create(o.t, o.Client.StorageV1().StorageClasses(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, Provisioner: cinder})
	kubetest.Create(o.t, claims, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "new"}, Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
	}})
	o.shell.Fix("pvc/new", "annotate storageclass")
	o.Until(2*time.Minute, "the claim has the class", func(context.Context) bool { return kubetest.Get(o.t, claims, "new").Spec.StorageClassName != nil })
}

func failedVolume(o *operator, id, before string) {
	o.Cloud.SetVolumeStatus(id, "error_extending")
	o.admin().Fix("pvc/"+id, "volume set --state")
	o.wantStatus(id, before)
}

func attachedElsewhere(o *operator, id string) {
	o.Cloud.AttachVolumeOutOfBand(o.Member("node-2").ServerID, id)
	o.shell.Fix("pvc/"+id, "server remove volume")
	o.wantStatus(id, "available")
}

func attachedToDeleted(o *operator, id string) {
	server := o.Cloud.AddServer(simulator.ServerSpec{Name: "old"})
	o.Cloud.AttachVolumeOutOfBand(server.ID, id)
	o.Cloud.SetAttachmentOrphans(true)
	o.Cloud.DeleteServer(server.ID)
	o.shell.Fix("pvc/"+id, "attachment delete")
	o.wantStatus(id, "available")
}

func detachedVolume(o *operator, id string) {
	// kubectl waits until the pod is gone, for which a kubelet has to confirm that it has stopped.
	pods := o.Client.CoreV1().Pods(metav1.NamespaceDefault)
	pod := kubetest.Get(o.t, pods, "db")
	o.shell.Run("kubectl delete pod db --force")
	pod.ObjectMeta, pod.Spec.TerminationGracePeriodSeconds = metav1.ObjectMeta{Name: "db"}, new(int64(0))
	kubetest.Create(o.t, pods, pod)

	o.shell.Fix("pvc/"+id, "delete pod db")
	o.makePod("db", "node-3", id)
	o.Cloud.AttachVolumeOutOfBand(o.Member("node-3").ServerID, id)
	o.shell.Works("pvc/"+id, "mount")
}

func shutOffServer(o *operator, id string) {
	member := o.Member("node-3")
	o.Cloud.SetServerStatus(member.ServerID, "SHUTOFF")
	if err := member.Node.Shutdown(o.t.Context()); err != nil {
		o.t.Fatal(err)
	}
	o.shell.Fix("pvc/"+id, "out-of-service")
	o.makePod("db-2", "node-2", id)
	o.Until(3*time.Minute, "the volume has moved to node-2", func(ctx context.Context) bool { return o.attachedTo(ctx, id, "node-2") })
}
