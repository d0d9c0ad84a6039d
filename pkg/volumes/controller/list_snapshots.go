package controller

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// The list of snapshots has Cinder's snapshots first, then its backups. A token is one of these
// prefixes and the ID of the last entry of the previous page.
const (
	tokenSnapshot = "s/"
	tokenBackup   = "b/"
)

// ListSnapshots lists snapshots and backups page by page, whether ready or not.
func (s *Service) ListSnapshots(ctx context.Context, r *csi.ListSnapshotsRequest) (*csi.ListSnapshotsResponse, error) {
	p, err := s.project(r.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.GetMaxEntries() < 0 {
		return nil, invalidArgument("max_entries is negative")
	}
	if r.GetSnapshotId() != "" {
		return s.listOne(ctx, p, r)
	}
	page, next, err := p.listCopies(ctx, r.GetSourceVolumeId(), r.GetStartingToken(), int(r.GetMaxEntries()))
	if err != nil {
		return nil, err
	}
	snapshots, err := s.describeCopies(ctx, p, page...)
	if err != nil {
		return nil, err
	}
	answer := &csi.ListSnapshotsResponse{NextToken: next}
	for _, d := range snapshots {
		answer.Entries = append(answer.Entries, &csi.ListSnapshotsResponse_Entry{Snapshot: d})
	}
	return answer, nil
}

// listOne lists the snapshot or backup that the request names, or nothing.
func (s *Service) listOne(ctx context.Context, p *project, r *csi.ListSnapshotsRequest) (*csi.ListSnapshotsResponse, error) {
	c, err := p.readCopy(ctx, r.GetSnapshotId())
	if status.Code(err) == codes.NotFound || err == nil && r.GetSourceVolumeId() != "" && c.volumeID != r.GetSourceVolumeId() {
		return &csi.ListSnapshotsResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	d, err := s.describeCopy(ctx, p, c)
	if err != nil {
		return nil, err
	}
	return &csi.ListSnapshotsResponse{Entries: []*csi.ListSnapshotsResponse_Entry{{Snapshot: d}}}, nil
}

// GetSnapshot returns the state of one snapshot or backup.
func (s *Service) GetSnapshot(ctx context.Context, r *csi.GetSnapshotRequest) (*csi.GetSnapshotResponse, error) {
	p, err := s.project(r.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.GetSnapshotId() == "" {
		return nil, invalidArgument("the request has no snapshot id")
	}
	c, err := p.readCopy(ctx, r.GetSnapshotId())
	if err != nil {
		return nil, err
	}
	d, err := s.describeCopy(ctx, p, c)
	if err != nil {
		return nil, err
	}
	return &csi.GetSnapshotResponse{Snapshot: d}, nil
}

// readCopy reads one snapshot or backup, and deletes the source of a finished backup. A failed snapshot or backup never
// becomes ready, so it returns an error with the reason, which the sidecar shows to the user.
func (p *project) readCopy(ctx context.Context, id string) (volumeCopy, error) {
	c, err := p.volumeCopy(ctx, id)
	if err != nil {
		return c, err
	}
	if c.status == block.SnapshotGone {
		return c, status.Errorf(codes.NotFound, "there is no snapshot or backup %s", id)
	}
	if err := p.deleteFinishedSource(ctx, c); err != nil {
		return c, err
	}
	if c.status == block.SnapshotError {
		why := c.reason
		if why == "" {
			why = p.failureReason(ctx, id)
		}
		return c, status.Errorf(codes.FailedPrecondition, "Cinder could not take %s %s: %s", c.kind(), id, why)
	}
	return c, nil
}

// listCopies reads one page of up to maxEntries snapshots and backups. 0 selects the cloud's default page size.
func (p *project) listCopies(ctx context.Context, volumeID, token string, maxEntries int) ([]volumeCopy, string, error) {
	var page []volumeCopy
	marker, inBackups := strings.CutPrefix(token, tokenBackup)
	if !inBackups {
		after, ok := strings.CutPrefix(token, tokenSnapshot)
		if token != "" && !ok {
			return nil, "", aborted("unknown token %q: list again from the beginning", token)
		}
		snapshots, next, err := p.SnapshotPage(ctx, volumeID, after, maxEntries)
		if err != nil {
			return nil, "", pageError(ctx, "list snapshots", after, err)
		}
		for _, s := range snapshots {
			page = append(page, copyOfSnapshot(s))
		}
		page = slices.DeleteFunc(page, func(c volumeCopy) bool { return c.metadata[metadataTemporary] != "" })
		if next != "" {
			return page, tokenSnapshot + next, nil
		}
		marker = ""
	}
	return p.backupsAfter(ctx, page, volumeID, marker, maxEntries)
}

// backupsAfter appends backups to a page. If the page is already full, it only checks whether there are any. It cannot
// use Cinder's filter by volume, because the volume_id of most backups is that of a temporary volume.
func (p *project) backupsAfter(ctx context.Context, page []volumeCopy, volumeID, marker string, maxEntries int) ([]volumeCopy, string, error) {
	for {
		backups, next, err := p.BackupPage(ctx, "", marker, backupPageSize(volumeID, maxEntries-len(page), maxEntries))
		if marker == "" && (errors.Is(err, cloud.ErrUnsupported) || errors.Is(err, cloud.ErrNotFound)) {
			return page, "", nil // a cloud without backups
		}
		if err != nil {
			return nil, "", pageError(ctx, "list backups", marker, err)
		}
		for _, b := range backups {
			if volumeID != "" && b.SourceVolumeID() != volumeID {
				continue
			}
			if maxEntries > 0 && len(page) >= maxEntries {
				return page, tokenBackup + marker, nil
			}
			page, marker = append(page, copyOfBackup(b)), b.ID
		}
		switch {
		case next == "":
			return page, "", nil
		case volumeID == "":
			return page, tokenBackup + next, nil
		}
		marker = next
	}
}

// backupPageSize returns how many backups to request from Cinder when a page of maxEntries has room for that many more.
// 0 selects the cloud's default page size.
func backupPageSize(volumeID string, room, maxEntries int) int {
	if volumeID != "" || maxEntries == 0 {
		return 0
	}
	return max(room, 1)
}
