package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
)

var snapshotVersion = schema.GroupVersion{Group: "snapshot.storage.k8s.io", Version: "v1"}

// snapshotClass is a VolumeSnapshotClass. Like the following types, it has only the fields that a run uses.
type snapshotClass struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Driver            string            `json:"driver"`
	DeletionPolicy    string            `json:"deletionPolicy"`
	Parameters        map[string]string `json:"parameters,omitempty"`
}

// isIncremental reports whether the class requests incremental backups.
func (c *snapshotClass) isIncremental() bool {
	incremental, _ := strconv.ParseBool(c.Parameters["incremental"])
	return incremental && c.Parameters["type"] == "backup"
}

type volumeSnapshot struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Class  string `json:"volumeSnapshotClassName"`
		Source struct {
			Claim string `json:"persistentVolumeClaimName"`
		} `json:"source"`
	} `json:"spec"`
	// Status is nil until the snapshot controller has seen the object.
	Status *snapshotStatus `json:"status,omitempty"`
}

type snapshotStatus struct {
	// CreationTime is set once the driver has captured the snapshot's data. A backup becomes ready only later.
	CreationTime *metav1.Time `json:"creationTime,omitempty"`
	ReadyToUse   bool         `json:"readyToUse"`
	Error        struct {
		Message string       `json:"message"`
		Time    *metav1.Time `json:"time,omitempty"`
	} `json:"error"`
}

type snapshotContent struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Snapshot v1.ObjectReference `json:"volumeSnapshotRef"`
	} `json:"spec"`
}

// customResource is a typed client for a custom resource.
type customResource[T any] struct{ dynamic.ResourceInterface }

func (v *Verifier) snapshotClasses() customResource[snapshotClass] {
	return customResource[snapshotClass]{v.Dynamic.Resource(snapshotVersion.WithResource("volumesnapshotclasses"))}
}

func (v *Verifier) volumeSnapshots(namespace string) customResource[volumeSnapshot] {
	return customResource[volumeSnapshot]{v.Dynamic.Resource(snapshotVersion.WithResource("volumesnapshots")).Namespace(namespace)}
}

func (v *Verifier) snapshotContents() customResource[snapshotContent] {
	return customResource[snapshotContent]{v.Dynamic.Resource(snapshotVersion.WithResource("volumesnapshotcontents"))}
}

func (c customResource[T]) get(ctx context.Context, name string) (*T, error) {
	found, err := c.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	object := new(T)
	return object, runtime.DefaultUnstructuredConverter.FromUnstructured(found.Object, object)
}

func (c customResource[T]) list(ctx context.Context) ([]T, error) {
	found, err := c.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	objects := make([]T, len(found.Items))
	for i := range found.Items {
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(found.Items[i].Object, &objects[i]); err != nil {
			return nil, err
		}
	}
	return objects, nil
}

func (c customResource[T]) create(ctx context.Context, object *T) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return err
	}
	_, err = createWithRetry(ctx, func(ctx context.Context, u *unstructured.Unstructured, options metav1.CreateOptions) (*unstructured.Unstructured, error) {
		return c.Create(ctx, u, options)
	}, &unstructured.Unstructured{Object: fields})
	return err
}

// readSnapshotClass returns the VolumeSnapshotClass that the options name. It fails if the class does not belong to the
// Cinder driver.
func (r *run) readSnapshotClass(ctx context.Context) (*snapshotClass, error) {
	if r.Dynamic == nil {
		return nil, errors.New("the snapshot check needs a dynamic client")
	}
	class, err := r.snapshotClasses().get(ctx, r.SnapshotClass)
	switch {
	case apierrors.IsNotFound(err):
		return nil, r.unknownSnapshotClass(ctx)
	case err != nil:
		return nil, fmt.Errorf("read VolumeSnapshotClass %s: %w", r.SnapshotClass, err)
	case class.Driver != block.DriverName:
		return nil, fmt.Errorf("VolumeSnapshotClass %s is not of the Cinder driver, but of %s", class.Name, class.Driver)
	}
	return class, nil
}

// unknownSnapshotClass returns the error for a class that was not found. The error lists the Cinder driver's classes.
func (r *run) unknownSnapshotClass(ctx context.Context) error {
	all, err := r.snapshotClasses().list(ctx)
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("the cluster has no API %s: install the CRDs and the snapshot controller of external-snapshotter", snapshotVersion)
	}
	all = lists.Filter(all, func(c snapshotClass) bool {
		return c.Driver == block.DriverName && c.Labels[managedByLabel] != managerName
	})
	if len(all) == 0 {
		return fmt.Errorf("found no VolumeSnapshotClass %s", r.SnapshotClass)
	}
	return fmt.Errorf("found no VolumeSnapshotClass %s; the Cinder driver has %s", r.SnapshotClass, Names(lists.Map(all, func(c snapshotClass) string { return c.Name })))
}

// deleteSnapshots deletes VolumeSnapshots of a run, and reports whether they and their VolumeSnapshotContents are gone.
// csi-snapshotter keeps a VolumeSnapshotContent until the driver has deleted the snapshot in Cinder. If the user may
// not list VolumeSnapshotContents, the function relies on the VolumeSnapshot's finalizer, which waits for the same
// deletion. It does not retry failed requests, because its callers poll it.
func (v *Verifier) deleteSnapshots(ctx context.Context, namespace string, names ...string) (gone bool, err error) {
	snapshots := v.volumeSnapshots(namespace)
	gone = true
	for _, name := range names {
		snapshot, failure := snapshots.get(ctx, name)
		exists := failure == nil
		if exists && snapshot.DeletionTimestamp == nil || apierrors.IsForbidden(failure) {
			failure = snapshots.Delete(ctx, name, metav1.DeleteOptions{})
		}
		if !exists && isAbsent(failure) {
			continue
		}
		gone, err = false, errors.Join(err, failure)
	}
	if !gone {
		return false, err
	}
	contents, err := v.snapshotContents().list(ctx)
	if err != nil && !isAbsent(err) {
		return false, err
	}
	return !slices.ContainsFunc(contents, func(c snapshotContent) bool {
		return c.Spec.Snapshot.Namespace == namespace && slices.Contains(names, c.Spec.Snapshot.Name)
	}), nil
}
