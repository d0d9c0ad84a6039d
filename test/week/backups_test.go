package week

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

// backupTime is how long Cinder takes to create a backup.
const backupTime = 20 * time.Minute

// backup is a VolumeSnapshot of the type backup.
type backup struct {
	id, day, content string
	ready            bool
}

// backUp writes the blocks to each PVC, and backs it up. It requests the next backup as soon as the previous one has
// its ID, so Cinder works on all of them at once.
func (c *cluster) backUp(claims []*claim, blocks string) outcome {
	pace := volumePace
	pace.Backup = backupTime
	c.cloud.SetVolumePace(pace)
	defer c.cloud.SetVolumePace(volumePace)

	snapshotter := &sidecar{t: c.t}
	var started []func() outcome
	for _, pvc := range claims {
		if pvc.volume != nil {
			started = append(started, c.startBackup(snapshotter, pvc, pvc.name+"|"+blocks))
		}
	}
	return combine(lists.Map(started, func(finish func() outcome) outcome { return finish() }))
}

// startBackup waits for the ID of a new backup, and finish until it is ready.
func (c *cluster) startBackup(snapshotter *sidecar, pvc *claim, content string) (finish func() outcome) {
	b, volumeID := &backup{day: c.day, content: content}, pvc.volume.GetVolumeId()
	request := &csi.CreateSnapshotRequest{
		Name: "snapshot-" + pvc.name + "-" + c.day, SourceVolumeId: volumeID,
		Parameters: map[string]string{"type": "backup", "incremental": strconv.FormatBool(pvc.incremental)},
	}
	c.cloud.WriteVolume(volumeID, content)
	requested := snapshotter.wait(snapshotter.add(func(ctx context.Context) error {
		response, err := c.driver.CreateSnapshot(ctx, request)
		b.id = response.GetSnapshot().GetSnapshotId()
		return err
	}))
	if b.id == "" {
		return func() outcome { return requested }
	}
	c.cloud.WriteVolume(volumeID, "written|after the|backup")
	pvc.backups = append(pvc.backups, b)
	polling := snapshotter.add(func(ctx context.Context) error {
		response, err := c.driver.CreateSnapshot(ctx, request)
		if b.ready = response.GetSnapshot().GetReadyToUse(); err == nil && !b.ready {
			return status.Error(codes.DeadlineExceeded, "the backup is not ready")
		}
		return err
	})
	return func() outcome {
		if polled := snapshotter.wait(polling); !b.ready {
			return outcome{polled.result, requested.took}
		}
		return outcome{c.describeBackup(b.id), requested.took}
	}
}

// describeBackup says what Cinder has stored, and whether it read the snapshot or a temporary volume.
func (c *cluster) describeBackup(id string) string {
	stored := lists.First(c.cloud.Backups(), func(b simulator.BackupState) bool { return b.ID == id })
	switch {
	case stored == nil:
		return "FAILED: not in Cinder"
	case stored.Incremental:
		return "incremental"
	case stored.SnapshotID != "":
		return "full from snapshot"
	default:
		return "full from volume"
	}
}

// expire deletes the backups of a day.
func (c *cluster) expire(claims []*claim, day string) outcome {
	all := c.deleteBackups(claims, func(b *backup) bool { return b.day == day })
	for i, o := range all {
		if o.took == never {
			all[i].result = "kept" // as it must be while an incremental backup is based on it
		}
	}
	return combine(all)
}

func (c *cluster) deleteBackups(claims []*claim, selected func(*backup) bool) []outcome {
	snapshotter := &sidecar{t: c.t}
	var deletions []*operation
	for _, pvc := range claims {
		for _, b := range lists.Filter(pvc.backups, selected) {
			deletions = append(deletions, snapshotter.add(func(ctx context.Context) error {
				_, err := c.driver.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: b.id})
				if err == nil {
					pvc.backups = slices.DeleteFunc(pvc.backups, func(other *backup) bool { return other == b })
				}
				return err
			}))
		}
	}
	return lists.Map(deletions, snapshotter.wait)
}

// restore creates a PVC from the backup of a day, compares its content, and deletes it.
func (c *cluster) restore(original *claim, day string, sizeGiB int64) outcome {
	b := lists.Find(original.backups, func(b *backup) bool { return b.day == day && b.ready })
	if b == nil {
		return outcome{result: "no backup"}
	}
	pvc := &claim{
		name: original.name + "-" + day, sizeGiB: sizeGiB, volumeType: original.volumeType,
		source: &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: b.id}}},
	}
	defer c.deleteClaim(pvc) // a failure shows in the leak check
	restored := c.createClaim(pvc, c.nodes[0])
	if restored.took == never {
		return restored
	}
	switch got := c.cloud.ReadVolume(pvc.volume.GetVolumeId()); got {
	case b.content:
		restored.result = "exact"
	case "truncated " + b.content:
		restored.result = "TOO SHORT"
	default:
		logf(c.t, "  restored %q, want %q", got, b.content)
		restored.result = "WRONG DATA"
	}
	if slices.ContainsFunc(c.cloud.Calls(), func(call simulator.Call) bool {
		return strings.HasSuffix(call.Pattern, "/restore") && call.Status == http.StatusAccepted
	}) {
		restored.result += ", in two steps"
	}
	return restored
}
