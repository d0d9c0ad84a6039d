package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

const (
	volumesPerNode = 5
	// parallelRequests is how many objects the benchmark writes at a time.
	parallelRequests = 20
	// settleTime precedes each step, so that the last requests of the previous one do not count.
	settleTime = 3 * time.Second
)

var snapshotAPI = schema.GroupVersion{Group: "snapshot.storage.k8s.io", Version: "v1"}

// workload is a number of PVCs with one Pod each.
type workload struct {
	*cluster
	size, nodes int
}

// step is one change to every PVC of a workload.
type step struct {
	name    string
	request func(ctx context.Context, i int) error
	// finished counts the PVCs for which the change is complete.
	finished func() int
}

// operationsWithSidecars measures each step of a workload on a cloud of one pace.
func operationsWithSidecars(ctx context.Context, s settings, dir string, p pace) (found []operation, err error) {
	dir = filepath.Join(dir, "sidecars-"+p.name)
	cloud := openCloud((s.claims + volumesPerNode - 1) / volumesPerNode)
	defer cloud.close()
	c, err := openCluster(ctx, s, cloud, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close(), keepLog(s, dir, "with sidecars, "+p.name)) }()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	w := workload{cluster: c, size: s.claims, nodes: len(cloud.nodes)}
	if err := w.createSnapshotClass(ctx); err != nil {
		return nil, err
	}
	cloud.keep(p)
	for _, step := range w.steps(watching) {
		if err := pause(ctx, settleTime); err != nil {
			return found, err
		}
		cloud.ResetCalls()
		began := time.Now()
		if err := w.run(ctx, step); err != nil {
			return found, fmt.Errorf("%s: %d of %d finished: %w", step.name, step.finished(), w.size, err)
		}
		done := operation{Name: step.name, Pace: p.name, Seconds: time.Since(began).Seconds()}
		done.Reads, done.Writes = cloud.traffic()
		say(fmt.Sprintf("%d PVCs: %+v, load average %s", w.size, done, loadAverage()))
		found = append(found, done)
	}
	return found, nil
}

// steps starts the informers that the steps read, which stop with the context.
func (w workload) steps(ctx context.Context) []step {
	builtin, custom := informers.NewSharedInformerFactory(w.client, 0), dynamicinformer.NewDynamicSharedInformerFactory(w.dynamic, 0)
	claims := builtin.Core().V1().PersistentVolumeClaims().Informer().GetStore()
	volumes := builtin.Core().V1().PersistentVolumes().Informer().GetStore()
	attachments := builtin.Storage().V1().VolumeAttachments().Informer().GetStore()
	snapshots := custom.ForResource(snapshotAPI.WithResource("volumesnapshots")).Informer().GetStore()
	builtin.Start(ctx.Done())
	custom.Start(ctx.Done())
	return []step{
		{"provision, until the PVCs are bound", w.createClaim, counter(claims, isBound)},
		{"attach", w.createPod, counter(attachments, isAttached)},
		{"resize, attached", w.resizeClaim, counter(volumes, isResized)},
		{"snapshot, until all are ready", w.createSnapshot, counter(snapshots, isReady)},
		{"detach", w.deletePod, func() int { return w.size - len(attachments.ListKeys()) }},
	}
}

func (w workload) run(ctx context.Context, s step) error {
	var requests errgroup.Group
	requests.SetLimit(parallelRequests)
	for i := range w.size {
		requests.Go(func() error { return s.request(ctx, i) })
	}
	if err := requests.Wait(); err != nil {
		return err
	}
	return w.await(ctx, func() bool { return s.finished() == w.size })
}

// counter returns a function that counts the matching objects of a store.
func counter[T metav1.Object](store cache.Store, matches func(T) bool) func() int {
	return func() (n int) {
		for _, item := range store.List() {
			if object, ok := item.(T); ok && matches(object) {
				n++
			}
		}
		return n
	}
}

func isBound(claim *v1.PersistentVolumeClaim) bool { return claim.Status.Phase == v1.ClaimBound }

func isAttached(attachment *storagev1.VolumeAttachment) bool { return attachment.Status.Attached }

func isResized(volume *v1.PersistentVolume) bool { return volume.Spec.Capacity.Storage().Value() > gib }

func isReady(snapshot *unstructured.Unstructured) bool {
	ready, _, _ := unstructured.NestedBool(snapshot.Object, "status", "readyToUse")
	return ready
}

// claimName is also the name of the PVC's Pod and snapshot.
func claimName(i int) string { return fmt.Sprint("data-", i) }

// createClaim creates a PVC for which the scheduler has already selected a node.
func (w workload) createClaim(ctx context.Context, i int) error {
	_, err := w.client.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault).Create(ctx, &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: claimName(i), Annotations: map[string]string{"volume.kubernetes.io/selected-node": nodeName(i % w.nodes)}},
		Spec: v1.PersistentVolumeClaimSpec{
			StorageClassName: new("cinder"), AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
			Resources: v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: *resource.NewQuantity(gib, resource.BinarySI)}},
		},
	}, metav1.CreateOptions{})
	return err
}

func (w workload) resizeClaim(ctx context.Context, i int) error {
	patch := []byte(`{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}`)
	_, err := w.client.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault).Patch(ctx, claimName(i), types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// createPod creates a scheduled Pod. It tolerates all taints, because its node sends no heartbeats.
func (w workload) createPod(ctx context.Context, i int) error {
	claim := v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claimName(i)}}
	_, err := w.client.CoreV1().Pods(metav1.NamespaceDefault).Create(ctx, &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: claimName(i)},
		Spec: v1.PodSpec{
			NodeName: nodeName(i % w.nodes), Tolerations: []v1.Toleration{{Operator: v1.TolerationOpExists}},
			Containers: []v1.Container{{Name: "app", Image: "registry.example.org/app", VolumeMounts: []v1.VolumeMount{{Name: "data", MountPath: "/data"}}}},
			Volumes:    []v1.Volume{{Name: "data", VolumeSource: claim}},
		},
	}, metav1.CreateOptions{})
	return err
}

func (w workload) deletePod(ctx context.Context, i int) error {
	return w.client.CoreV1().Pods(metav1.NamespaceDefault).Delete(ctx, claimName(i), *metav1.NewDeleteOptions(0))
}

func (w workload) createSnapshotClass(ctx context.Context) error {
	_, err := w.dynamic.Resource(snapshotAPI.WithResource("volumesnapshotclasses")).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": snapshotAPI.String(), "kind": "VolumeSnapshotClass", "metadata": map[string]any{"name": "cinder"},
		"driver": driverName, "deletionPolicy": "Delete",
	}}, metav1.CreateOptions{})
	return err
}

func (w workload) createSnapshot(ctx context.Context, i int) error {
	snapshots := w.dynamic.Resource(snapshotAPI.WithResource("volumesnapshots")).Namespace(metav1.NamespaceDefault)
	_, err := snapshots.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": snapshotAPI.String(), "kind": "VolumeSnapshot", "metadata": map[string]any{"name": claimName(i)},
		"spec": map[string]any{"volumeSnapshotClassName": "cinder", "source": map[string]any{"persistentVolumeClaimName": claimName(i)}},
	}}, metav1.CreateOptions{})
	return err
}

// loadAverage returns the machine's load average of the last minute.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	load, _, _ := strings.Cut(string(text), " ")
	return load
}
