package cleanup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/poll"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

// dataDeleter deletes volumes, snapshots and backups by running the CSI driver's controller service in this process.
type dataDeleter struct {
	store     *storage.Client
	selection dataSelection
	drivers   map[string]*controller.Service // by the value of --cluster
}

// newDataDeleter returns a dataDeleter that has a driver for each cluster name in the families.
func newDataDeleter(store *storage.Client, selection dataSelection, families []*volumeFamily) (*dataDeleter, error) {
	d := &dataDeleter{store: store, selection: selection, drivers: map[string]*controller.Service{}}
	names := sets.New[string]()
	for _, f := range families {
		for _, owner := range f.DataOwners() {
			names.Insert(owner.Name)
		}
	}
	for name := range names {
		driver, err := controller.New(map[string]controller.Cloud{"": store}, "", name, controller.LogOnly{}, controller.Options{})
		if err != nil {
			return nil, err
		}
		d.drivers[name] = driver
	}
	return d, nil
}

// chain returns the tasks that delete a family. Cinder requires the snapshots to be deleted before their volume, and
// some backends require volumes that were created from a snapshot to be deleted before the snapshot. The backups come
// last, so that they are kept if the volume cannot be deleted.
func (d *dataDeleter) chain(f *volumeFamily) chain {
	var c chain
	for _, v := range f.Temporary {
		c = append(c, d.deleteVolume(v, nil))
	}
	for _, snapshot := range f.Snapshots {
		c = append(c, d.deleteCopy(snapshot))
	}
	if f.Volume != nil {
		c = append(c, d.deleteVolume(*f.Volume, f.Warnings))
	}
	return append(d.withUnusedCheck(f.Volume, c), d.backupChain(f)...)
}

// backupChain returns the tasks that delete the backups of a family.
func (d *dataDeleter) backupChain(f *volumeFamily) chain {
	return d.withUnusedCheck(f.Volume, lists.Map(f.deletableBackups(), func(c volumeCopy) *task { return d.deleteBackup(c, f.LastFromSnapshot) }))
}

// withUnusedCheck makes each task fail if the volume came into use after it was listed. If v is nil, the tasks are
// unchanged.
func (d *dataDeleter) withUnusedCheck(v *block.Volume, c chain) chain {
	if v == nil {
		return c
	}
	for _, t := range c {
		remove := t.do
		t.do = func(ctx context.Context) error {
			if err := d.checkStillUnused(ctx, *v); err != nil {
				return err
			}
			return remove(ctx)
		}
	}
	return c
}

// checkStillUnused returns an error if a volume came into use after it was listed.
func (d *dataDeleter) checkStillUnused(ctx context.Context, listed block.Volume) error {
	// Deletions that have begun go first at the rate limit, so that little time passes between their checks and their writes.
	now, err := d.store.Volume(cloud.WithPriority(ctx, cloud.Normal, nil), listed.ID)
	switch {
	case err != nil:
		return cloud.IgnoreNotFound(err)
	case ownerOfVolume(now) != ownerOfVolume(listed):
		return errors.New("the volume was handed over or assigned to another cluster after it was listed")
	case !sets.New(attachedTo(listed)...).HasAll(attachedTo(now)...):
		return errors.New("the volume was attached after it was listed")
	}
	snapshots, err := readSnapshots(ctx, d.store, listed.ID)
	if err != nil {
		return err
	}
	if checked := d.selection.CheckVolume(now, snapshots); !checked.deletable {
		return fmt.Errorf("the volume is kept: %s", checked.Reason())
	}
	return nil
}

func (d *dataDeleter) deleteVolume(v block.Volume, warnings []string) *task {
	return &task{text: "delete " + volumeLabel(v) + " with its data", details: warnings, do: retryUnfinished(func(ctx context.Context) error {
		_, err := d.drivers[v.Metadata[block.MetadataCluster]].DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: v.ID})
		return err
	})}
}

func (d *dataDeleter) deleteCopy(c volumeCopy) *task {
	return &task{text: "delete " + c.String(), do: retryUnfinished(func(ctx context.Context) error {
		_, err := d.drivers[c.Owner.Name].DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: c.ID})
		return err
	})}
}

// deleteBackup returns the task that deletes a backup. On Ceph, the driver rejects a deletion that would also erase the
// backup lastFromSnapshot, until the deletion of that backup has been requested too. So after a failure, the task
// requests that deletion and tries again.
func (d *dataDeleter) deleteBackup(c volumeCopy, lastFromSnapshot string) *task {
	t := d.deleteCopy(c)
	remove := t.do
	if c.NeverScheduled {
		remove = func(ctx context.Context) error { return d.deleteEmptyRecord(ctx, c) }
	}
	t.do = func(ctx context.Context) error {
		err := remove(ctx)
		mayWaitForLast := lastFromSnapshot != "" && lastFromSnapshot != c.ID
		if err == nil || errors.Is(err, errRecordStays) || !mayWaitForLast {
			return err
		}
		// The task for that backup reports any error.
		_, _ = d.drivers[c.Owner.Name].DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: lastFromSnapshot})
		return remove(ctx)
	}
	return t
}

// errRecordStays is not a failure: it affects neither the following tasks nor the exit code.
var errRecordStays = errors.New("this backup never started, and its empty record stays in Cinder until you run the command while a backup service is available")

// deleteEmptyRecord tries once to delete a backup that was never scheduled. Cinder needs a backup service for that, and
// the driver may report success although the record stays.
func (d *dataDeleter) deleteEmptyRecord(ctx context.Context, c volumeCopy) error {
	_, err := d.drivers[c.Owner.Name].DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: c.ID})
	if code := status.Code(err); code != codes.OK && code != codes.Aborted {
		return errors.New(status.Convert(err).Message())
	}
	if _, err := d.store.Backup(ctx, c.ID); err != nil {
		return cloud.IgnoreNotFound(err)
	}
	return errRecordStays
}

// The number of attempts at an unfinished deletion, and the pause between them. Cinder may show a volume as available
// while it is still being read.
const (
	deletionTries = 5
	deletionPause = 10 * time.Second
)

// retryUnfinished returns a function that retries a CSI call after the codes Aborted and Unavailable, as the Kubernetes
// CSI sidecars do. If the driver's own timeout ends a call, it repeats the call for as long as ctx lasts.
func retryUnfinished(call func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for try := 1; ; {
			answer := status.Convert(call(ctx))
			switch code := answer.Code(); {
			case code == codes.OK:
				return nil
			case code == codes.DeadlineExceeded:
			case code != codes.Aborted && code != codes.Unavailable || try == deletionTries:
				return errors.New(answer.Message())
			default:
				try++
			}
			if poll.Sleep(ctx, deletionPause) != nil {
				return errors.New(answer.Message())
			}
		}
	}
}
