package verify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/probe"
	"underlay/pkg/volumes/block"
)

// backupTime is how long a backup or a restore takes: longer than Options.Timeout.
const backupTime = 70 * time.Second

// snapshotter is the snapshot controller, the sidecar, the driver and Cinder. A volume is one file, on which the real
// probe works.
type snapshotter struct {
	c   *cluster
	api *dynamicfake.FakeDynamicClient
	dir string
	// backups are those in Cinder, by the names of their contents. restores has the start of each that is in progress.
	backups  map[string]*backup
	restores map[string]time.Time

	// failure returns the driver's error for a VolumeSnapshot or a claim at some age, or nil.
	failure func(name string, age time.Duration) error
	// damage changes what a restore writes.
	damage func([]byte) []byte
	// probeWithoutZeros makes the probe ignore Task.Zeros.
	probeWithoutZeros bool
	// oldProbe knows no sparse files. unmountable is about the restored volume. lateCopy reads the volume when the backup
	// ends. With sharedImage, deleting a backup erases all. With undeletable, none is deleted.
	noController, oldProbe, unmountable, lateCopy, sharedImage, undeletable bool
}

type backup struct {
	data           []byte
	began, deleted time.Time
	policy         string
}

func driverErr(code, message string) error {
	return fmt.Errorf("rpc error: code = %s desc = %s", code, message)
}

// newSnapshotCluster has two nodes, and classes that retain their volumes and snapshots.
func newSnapshotCluster(t *testing.T, objects ...runtime.Object) (*cluster, *snapshotter) {
	c := newCluster(t, 2, objects...)
	kubetest.Update(t, c.StorageV1().StorageClasses(), "keep", func(class *storagev1.StorageClass) {
		class.VolumeBindingMode = new(storagev1.VolumeBindingWaitForFirstConsumer)
	})
	s := &snapshotter{c: c, dir: t.TempDir(), backups: map[string]*backup{}, restores: map[string]time.Time{}}
	s.failure = func(string, time.Duration) error { return nil }
	s.api = dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{
		snapshotVersion.WithResource("volumesnapshots"):        "VolumeSnapshotList",
		snapshotVersion.WithResource("volumesnapshotclasses"):  "VolumeSnapshotClassList",
		snapshotVersion.WithResource("volumesnapshotcontents"): "VolumeSnapshotContentList",
	})
	s.api.PrependReactor("delete", "volumesnapshots", s.honorFinalizers)
	c.snapshots = s
	s.addClass("backup", block.DriverName)
	s.addClass("manila", "nfs.manila.csi.openstack.org")
	return c, s
}

func snapshotOptions() Options {
	o := options()
	o.SnapshotClass, o.Timeout, o.SnapshotTimeout = "backup", time.Minute, 5*time.Minute
	return o
}

func (s *snapshotter) addClass(name, driver string) {
	s.store("volumesnapshotclasses", "VolumeSnapshotClass", &snapshotClass{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"snapshot.storage.kubernetes.io/is-default-class": "true"}},
		Driver:     driver, DeletionPolicy: "Retain", Parameters: map[string]string{"type": "backup"},
	})
}

// store and stored bypass the reactors, which are for the verifier.
func (s *snapshotter) store(resource, kind string, object metav1.Object) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		s.c.t.Error(err)
	}
	u, gvr := &unstructured.Unstructured{Object: fields}, snapshotVersion.WithResource(resource)
	u.SetGroupVersionKind(snapshotVersion.WithKind(kind))
	if s.api.Tracker().Update(gvr, u, u.GetNamespace()) != nil {
		_ = s.api.Tracker().Create(gvr, u, u.GetNamespace())
	}
}

func stored[T any](s *snapshotter, resource, kind string) []T {
	list, _ := s.api.Tracker().List(snapshotVersion.WithResource(resource), snapshotVersion.WithKind(kind), "")
	var all []T
	text, _ := json.Marshal(list.(*unstructured.UnstructuredList).Items)
	if err := json.Unmarshal(text, &all); err != nil {
		s.c.t.Error(err)
	}
	return all
}

func (s *snapshotter) classes() []snapshotClass {
	return stored[snapshotClass](s, "volumesnapshotclasses", "VolumeSnapshotClass")
}

func (s *snapshotter) snapshots() []volumeSnapshot {
	return stored[volumeSnapshot](s, "volumesnapshots", "VolumeSnapshot")
}

func (s *snapshotter) honorFinalizers(action kubetesting.Action) (bool, runtime.Object, error) {
	found, err := s.api.Tracker().Get(action.GetResource(), action.GetNamespace(), action.(kubetesting.DeleteAction).GetName())
	if err != nil || len(found.(metav1.Object).GetFinalizers()) == 0 {
		return false, nil, nil //nolint:nilerr // the default reactor returns it
	}
	found.(metav1.Object).SetDeletionTimestamp(new(metav1.Now()))
	return true, nil, s.api.Tracker().Update(action.GetResource(), found, action.GetNamespace())
}

func (s *snapshotter) path(namespace, claim string) string {
	return filepath.Join(s.dir, namespace+"-"+claim)
}

func (s *snapshotter) sync() {
	if s.noController {
		return
	}
	for _, snapshot := range s.snapshots() {
		s.syncSnapshot(&snapshot)
	}
	for name, b := range s.backups {
		if b.deleted.IsZero() || time.Since(b.deleted) < cloudTime || b.policy != "Delete" {
			continue
		}
		delete(s.backups, name)
		_ = s.api.Tracker().Delete(snapshotVersion.WithResource("volumesnapshotcontents"), "", name)
		for _, other := range s.backups {
			if s.sharedImage {
				clear(other.data)
			}
		}
	}
}

// syncSnapshot releases a deleted VolumeSnapshot before its content, as the controller does for an early deletion.
func (s *snapshotter) syncSnapshot(snapshot *volumeSnapshot) {
	name, volume := snapshot.Namespace+"-"+snapshot.Name, s.path(snapshot.Namespace, snapshot.Spec.Source.Claim)
	if snapshot.Status == nil {
		classes := s.classes()
		class := classes[slices.IndexFunc(classes, func(c snapshotClass) bool { return c.Name == snapshot.Spec.Class })]
		if class.Parameters["type"] != "backup" || len(class.Annotations) > 0 {
			s.c.t.Errorf("got the class %+v, want the parameters, and no second default", class)
		}
		content := &snapshotContent{ObjectMeta: metav1.ObjectMeta{Name: name}}
		content.Spec.Snapshot = v1.ObjectReference{Namespace: snapshot.Namespace, Name: snapshot.Name}
		s.store("volumesnapshotcontents", "VolumeSnapshotContent", content)
		s.backups[name] = &backup{began: time.Now(), policy: class.DeletionPolicy}
		snapshot.Status, snapshot.Finalizers = &snapshotStatus{}, []string{"snapshot.storage.kubernetes.io/volumesnapshot-as-source-protection"}
	}
	b, status := s.backups[name], snapshot.Status
	age := time.Since(b.began)
	switch err := s.failure(snapshot.Name, age); {
	case snapshot.DeletionTimestamp != nil && s.undeletable:
		s.warn(snapshot, "SnapshotNotDeleted", "backup 7 is in error_deleting")
	case snapshot.DeletionTimestamp != nil && (age >= backupTime || err != nil):
		b.deleted = time.Now()
		_ = s.api.Tracker().Delete(snapshotVersion.WithResource("volumesnapshots"), snapshot.Namespace, snapshot.Name)
		return
	case err != nil: // it stays in the status until the snapshot is ready
		status.Error.Message = fmt.Sprintf("Failed to check and update snapshot content: failed to take snapshot of the volume 1: %q", err)
		status.Error.Time = new(metav1.Now())
	case age >= backupTime && !status.ReadyToUse:
		status.ReadyToUse, status.Error.Message = true, ""
		if s.lateCopy {
			b.data, _ = os.ReadFile(volume)
		}
	case age >= cloudTime && status.CreationTime == nil:
		status.CreationTime = new(metav1.Now())
		b.data, _ = os.ReadFile(volume)
	}
	s.store("volumesnapshots", "VolumeSnapshot", snapshot)
}

func (s *snapshotter) warn(object metav1.Object, reason, message string) {
	_, _ = s.c.CoreV1().Events(object.GetNamespace()).Update(s.c.t.Context(), &v1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: object.GetName() + reason}, InvolvedObject: v1.ObjectReference{Name: object.GetName()},
		Type: v1.EventTypeWarning, Reason: reason, Message: message, LastTimestamp: metav1.Now(),
	}, metav1.UpdateOptions{})
}

// restore reports whether the claim's volume is complete. If the claim is deleted before, the volume stays in Cinder.
func (s *snapshotter) restore(claim *v1.PersistentVolumeClaim) bool {
	if err := s.failure(claim.Name, time.Since(claim.CreationTimestamp.Time)); err != nil {
		s.warn(claim, "ProvisioningFailed", `failed to provision volume with StorageClass "x": `+err.Error())
		return false
	}
	if _, started := s.restores[claim.Name]; !started {
		s.restores[claim.Name] = time.Now()
	}
	b := s.backups[claim.Namespace+"-"+claim.Spec.DataSource.Name]
	if b == nil || time.Since(s.restores[claim.Name]) < backupTime {
		return false
	}
	delete(s.restores, claim.Name)
	data := bytes.Clone(b.data)
	if s.damage != nil {
		data = s.damage(data)
	}
	return os.WriteFile(s.path(claim.Namespace, claim.Name), data, 0o600) == nil
}

// mounts reports whether a pod's volume can be mounted.
func (s *snapshotter) mounts(pod *v1.Pod) bool {
	if s.unmountable && pod.Labels[roleLabel] == string(roleComparer) {
		s.warn(pod, "FailedMount", "journal superblock is corrupt")
		return false
	}
	return true
}

// runProbe runs the real probe on a small file.
func (s *snapshotter) runProbe(pod *v1.Pod, task probe.Task) string {
	volume := s.path(pod.Namespace, pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName)
	if task.Write != "" {
		task.Write = volume
	} else {
		task.Read = volume
	}
	task.Zeros = task.Zeros && !s.probeWithoutZeros
	switch {
	case s.oldProbe:
		task.Sparse, task.Blocks = false, nil
	case task.Sparse && task.Blocks == nil:
		task.Blocks = []int64{0, 2, 3}
	}
	argument, _ := json.Marshal(task)
	probe.Main(s.c.t.Context(), string(argument), volume+".message", s.c.t.Output())
	message, _ := os.ReadFile(volume + ".message")
	return string(message)
}

// left returns what there is of runs, in Kubernetes and in Cinder.
func (s *snapshotter) left() []string {
	copies := slices.DeleteFunc(s.classes(), func(c snapshotClass) bool { return c.Labels[managedByLabel] == "" })
	return slices.Concat(names(copies), names(s.snapshots()), slices.Sorted(maps.Keys(s.backups)), slices.Sorted(maps.Keys(s.restores)))
}
