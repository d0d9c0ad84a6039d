package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Cinder does not say what keeps an object from being deleted. The functions here find it after a
// deletion has failed. They return nil if they find nothing or cannot look.

// maxDependents is how many objects an error names.
const maxDependents = 3

// enumerate returns the labels of the first objects, and how many more there are.
func enumerate[T any](all []T, label func(T) string) string {
	return strings.Join(lists.Abridged(lists.Map(all, label), maxDependents), ", ")
}

func snapshotLabel(s block.Snapshot) string { return fmt.Sprintf("%.60q (%s)", s.Name, s.ID) }

func backupLabel(b block.Backup) string { return fmt.Sprintf("%.60q (%s)", b.Name, b.ID) }

// keptForVolumes returns the error for a volume or snapshot that is available again after its
// deletion, if volumes were created from it. That is how Cinder reports a backend whose clones
// depend on their source (cinder/volume/manager.py, VolumeIsBusy and SnapshotIsBusy). Cinder has no
// filter for the source of a volume, so all are read.
func (p *project) keptForVolumes(ctx context.Context, kind, id string) error {
	var clones []block.Volume
	for marker := ""; ; {
		page, next, err := p.VolumePage(ctx, marker, 0)
		clones = append(clones, slices.DeleteFunc(page, func(v block.Volume) bool { return v.SourceSnapshotID != id && v.SourceVolumeID != id })...)
		if marker = next; err != nil || marker == "" {
			break
		}
	}
	if len(clones) == 0 {
		return nil
	}
	labels := enumerate(clones, func(v block.Volume) string {
		if claim := claimSubject(v.Metadata); len(claim.Objects) > 0 {
			return fmt.Sprintf("%s (%s)", v.ID, claim)
		}
		return fmt.Sprintf("%s (%.60q)", v.ID, v.Name)
	})
	return retained(status.Errorf(codes.FailedPrecondition, "the storage backend cannot delete %s %s, because these volumes were created from it: %s", kind, id, labels),
		verdict.DeleteVolumesFirst(clones[0].ID))
}

// keptForSnapshots returns the error for a volume that has snapshots.
func (p *project) keptForSnapshots(ctx context.Context, volumeID string) error {
	snapshots, _, _ := p.SnapshotPage(ctx, volumeID, "", 0)
	snapshots = slices.DeleteFunc(snapshots, func(s block.Snapshot) bool { return s.VolumeID != volumeID })
	if len(snapshots) == 0 {
		return nil
	}
	return retained(status.Errorf(codes.FailedPrecondition, "volume %s has %d snapshots, and is deleted after they are gone: %s", volumeID, len(snapshots), enumerate(snapshots, snapshotLabel)),
		deleteSnapshotFirst(snapshots[0]))
}

// deleteSnapshotFirst returns the way out for a volume that a snapshot blocks.
func deleteSnapshotFirst(s block.Snapshot) verdict.Remedy {
	switch {
	case s.GroupSnapshotID != "":
		return verdict.DeleteGroupSnapshotFirst(s.GroupSnapshotID)
	case s.Status == block.SnapshotAvailable || s.Status == block.SnapshotError:
		return verdict.DeleteCopiesFirst("snapshot", s.ID)
	default:
		return verdict.OfSnapshot(s)
	}
}

// keptForBackups returns the error for a backup that incremental ones are based on: those that
// follow it up to the next full one that succeeded (cinder/backup/api.py, create). Cinder does not show the parent.
func (p *project) keptForBackups(ctx context.Context, base volumeCopy, cause error) error {
	all, _ := p.backupsOf(ctx, base.stored.VolumeID)
	slices.SortStableFunc(all, func(a, b block.Backup) int { return a.DataAt.Compare(b.DataAt) })
	at := slices.IndexFunc(all, func(b block.Backup) bool { return b.ID == base.id })
	later := all[at+1:]
	if full := slices.IndexFunc(later, func(b block.Backup) bool { return !b.Incremental && b.IsComplete() }); full >= 0 {
		later = later[:full]
	}
	later = lists.Filter(later, func(b block.Backup) bool { return b.Incremental })
	if at < 0 || len(later) == 0 {
		return nil
	}
	slices.Reverse(later)
	labels := enumerate(later, backupLabel)
	remedy := verdict.DeleteCopiesFirst("backup", later[0].ID)
	return retained(status.Errorf(codes.FailedPrecondition, "backup %s cannot be deleted, because these incremental backups are based on it, newest first: %s: %v", base.id, labels, cause), remedy)
}
