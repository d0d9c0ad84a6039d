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

// Cinder does not say which objects prevent a deletion. The functions in this file look for them after a deletion has
// failed. They return nil if they find none, or if they cannot list them.

// maxDependents is how many objects an error names.
const maxDependents = 3

// joinLabels joins the labels of the first maxDependents objects, followed by the number of the remaining ones.
func joinLabels[T any](all []T, label func(T) string) string {
	return strings.Join(lists.Abridged(lists.Map(all, label), maxDependents), ", ")
}

func snapshotLabel(s block.Snapshot) string { return fmt.Sprintf("%.60q (%s)", s.Name, s.ID) }

func backupLabel(b block.Backup) string { return fmt.Sprintf("%.60q (%s)", b.Name, b.ID) }

// dependentVolumesError returns an error that names the volumes that were created from a volume or snapshot. On some backends
// they prevent the deletion of their source, which Cinder then makes available again without an error
// (cinder/volume/manager.py, VolumeIsBusy and SnapshotIsBusy). Cinder has no filter for the source of a volume, so all
// volumes are listed.
func (p *project) dependentVolumesError(ctx context.Context, kind, id string) error {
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
	labels := joinLabels(clones, func(v block.Volume) string {
		if claim := claimSubject(v.Metadata); len(claim.Objects) > 0 {
			return fmt.Sprintf("%s (%s)", v.ID, claim)
		}
		return fmt.Sprintf("%s (%.60q)", v.ID, v.Name)
	})
	return withDependentsRemedy(status.Errorf(codes.FailedPrecondition, "the storage backend cannot delete %s %s, because these volumes were created from it: %s", kind, id, labels),
		verdict.DeleteVolumesFirst(clones[0].ID))
}

// dependentSnapshotsError returns the error for a volume that has snapshots.
func (p *project) dependentSnapshotsError(ctx context.Context, volumeID string) error {
	snapshots, _, _ := p.SnapshotPage(ctx, volumeID, "", 0)
	snapshots = slices.DeleteFunc(snapshots, func(s block.Snapshot) bool { return s.VolumeID != volumeID })
	if len(snapshots) == 0 {
		return nil
	}
	return withDependentsRemedy(status.Errorf(codes.FailedPrecondition, "volume %s has %d snapshots, and is deleted after they are gone: %s", volumeID, len(snapshots), joinLabels(snapshots, snapshotLabel)),
		deleteSnapshotFirst(snapshots[0]))
}

// deleteSnapshotFirst returns the remedy for a volume that a snapshot blocks.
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

// dependentBackupsError returns an error that names the incremental backups that are based on a backup. Cinder does not report
// the parent of a backup, so these are taken to be all later ones up to the next successful full backup
// (cinder/backup/api.py, create).
func (p *project) dependentBackupsError(ctx context.Context, base volumeCopy, cause error) error {
	all, _ := p.backupsOf(ctx, base.cinderBackup.VolumeID)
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
	labels := joinLabels(later, backupLabel)
	remedy := verdict.DeleteCopiesFirst("backup", later[0].ID)
	return withDependentsRemedy(status.Errorf(codes.FailedPrecondition, "backup %s cannot be deleted, because these incremental backups are based on it, newest first: %s: %v", base.id, labels, cause), remedy)
}
