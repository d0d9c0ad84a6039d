package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// copyRequest is a parsed CreateSnapshotRequest.
type copyRequest struct {
	name, volumeID string
	isBackup       bool
	// zone is the availability zone for the backup, or "".
	zone string
	// incremental is true if the backup should be based on the latest one of the volume.
	incremental bool
	// temporaryVolume is true if the backup should be created from a temporary volume regardless of the backup driver.
	temporaryVolume bool
	// maxIncrementals is how many incremental backups follow a full one at most.
	maxIncrementals int
	metadata        map[string]string
}

// copyOperation is the state of one CreateSnapshot call, for a snapshot or a backup.
type copyOperation struct {
	copyRequest
	s *Service
	p *project
	// question is verdict.CreateSnapshot or verdict.CreateBackup.
	question verdict.Question
	// requested is true after this call has sent its POST, which it sends once.
	requested bool
	// regional is true if the snapshot can be used in every zone.
	regional bool
	// refusalPersists reports whether the cause for which this call has refused a backup still exists; nil if unknown.
	refusalPersists func(context.Context) bool
	// limitsBefore are the project's limits before this call took the snapshot for a backup.
	limitsBefore block.Limits
	// volumeOverQuota is true if a quota has refused the temporary volume of a backup.
	volumeOverQuota bool
}

// CreateSnapshot takes a snapshot, or finds the one that an earlier call with this name has taken,
// and waits until it is ready. external-snapshotter keeps the first ID that it gets
// (updateSnapshotContentStatus), so a snapshot that can still fail must not be returned. For a
// backup, which can take hours, it waits only until the data are safe in a snapshot.
func (s *Service) CreateSnapshot(ctx context.Context, r *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	if r.GetName() == "" || r.GetSourceVolumeId() == "" {
		return nil, invalidArgument("the request has no name or no source volume id")
	}
	c := &copyOperation{s: s, copyRequest: copyRequest{
		name: r.GetName(), volumeID: r.GetSourceVolumeId(), metadata: map[string]string{block.MetadataCluster: s.cluster},
		maxIncrementals: defaultMaxIncrementals,
	}}
	unknown, err := snapshotClass.read(r.GetParameters(), &c.copyRequest)
	if err := cmp.Or(s.checkUnknown(ctx, c.subject(), unknown, c.isEssential), err); err != nil {
		return nil, err
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "the snapshot name "+c.name)
	if err != nil {
		return nil, err
	}
	defer done()
	c.p = p
	s.addClusterID(ctx, c.metadata)
	take := c.backup
	if !c.isBackup {
		if err := c.checkAccessibility(ctx, r.GetAccessibilityRequirements()); err != nil {
			return nil, err
		}
		take = c.snapshot
	}
	taken, err := take(ctx)
	if err := s.report(ctx, operation{"CreateSnapshot", "take " + c.name, eventSnapshotNotCreated, c.subject()}, finalError(err)); err != nil {
		return nil, err
	}
	answer, err := s.describeCopy(ctx, p, taken)
	if err != nil {
		return nil, err
	}
	if c.regional {
		answer.AccessibleTopology = s.regionalTopology(r.GetAccessibilityRequirements().GetRequisite())
	}
	if taken.isBackup {
		p.reportedBackups.Store(taken.id, true)
	}
	return &csi.CreateSnapshotResponse{Snapshot: answer}, nil
}

func (c *copyOperation) subject() Subject { return copySubject(c.name, c.metadata) }

// snapshot looks up the snapshot and takes the next step, until it is ready or has failed.
func (c *copyOperation) snapshot(ctx context.Context) (volumeCopy, error) {
	c.question = verdict.CreateSnapshot
	if err := c.p.writes.wait(ctx, "take snapshot "+c.name); err != nil {
		return volumeCopy{}, readError(ctx, "wait", err)
	}
	for {
		found, err := c.p.SnapshotsNamed(ctx, c.name)
		if err != nil {
			return volumeCopy{}, readError(ctx, "look for snapshot "+c.name, err)
		}
		all := make([]volumeCopy, 0, len(found))
		for _, s := range found {
			all = append(all, copyOfSnapshot(s))
		}
		taken, duplicates, err := c.choose(all)
		if err != nil {
			return taken, err
		}
		ended, err := c.step(ctx, taken, duplicates, c.requestSnapshot)
		if ended || err != nil {
			return taken, err
		}
	}
}

// decide returns the verdict for the requested snapshot or backup if it has this status.
func (c *copyOperation) decide(s block.SnapshotStatus) verdict.Verdict {
	return verdict.Decide(c.question, verdict.Facts{Status: string(s)})
}

// isChanging reports whether the status will change by itself.
func (c *copyOperation) isChanging(s block.SnapshotStatus) bool {
	return c.decide(s).Action == verdict.Wait
}

// choose returns the oldest usable snapshot or backup of the name that was created for this
// cluster, and its duplicates.
func (c *copyOperation) choose(all []volumeCopy) (volumeCopy, []volumeCopy, error) {
	all = slices.DeleteFunc(all, func(x volumeCopy) bool { return x.name != c.name || !sameCluster(x.metadata, c.metadata) })
	if len(all) == 0 {
		return volumeCopy{name: c.name, status: block.SnapshotGone}, nil, nil
	}
	rank := func(x volumeCopy) int {
		switch {
		case c.decide(x.status).Action == verdict.Done:
			return 0
		case x.status == block.SnapshotCreating:
			return 1
		case x.status == block.SnapshotDeleting:
			return 3
		default:
			return 2
		}
	}
	slices.SortFunc(all, func(a, b volumeCopy) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.created.Compare(b.created), cmp.Compare(a.id, b.id))
	})
	if all[0].volumeID != c.volumeID {
		return all[0], nil, status.Errorf(codes.AlreadyExists, "%s %s (%s) exists for volume %s, and the request names volume %s", all[0].kind(), c.name, all[0].id, all[0].volumeID, c.volumeID)
	}
	return all[0], all[1:], nil
}

// step carries out the verdict on a snapshot or backup, and calls create if it does not exist yet. It reports whether
// the operation is complete.
func (c *copyOperation) step(ctx context.Context, taken volumeCopy, duplicates []volumeCopy, create func(context.Context) error) (bool, error) {
	rule := c.decide(taken.status)
	switch rule.Action {
	case verdict.Done:
		for _, x := range duplicates {
			if x.status == block.SnapshotErrorDeleting {
				c.s.recordEvent(ctx, c.subject(), eventSnapshotNotDeleted, x.id,
					"The "+x.kind()+" "+x.name+" was taken twice, and Cinder could not delete the duplicate. Fix: "+verdict.NotDeleted("volume "+x.kind(), x.id).Text)
				continue
			}
			if err := c.p.deleteCopyAndWait(ctx, x); err != nil {
				return false, abortedBy(err, "%s %s was taken twice, and %s is not deleted yet", x.kind(), x.name, x.id)
			}
		}
		return true, nil
	case verdict.Act:
		if c.requested {
			return false, aborted("snapshot %s was deleted by another client while it was being taken", c.name)
		}
		return false, create(ctx)
	case verdict.Wait:
		return false, c.wait(ctx, taken)
	case verdict.Clear:
		return false, c.deleteFailed(ctx, taken)
	default:
		return false, taken.refusal(rule, c.p.copyFailureReason(ctx, taken))
	}
}

func (c *copyOperation) wait(ctx context.Context, taken volumeCopy) error {
	_, err := c.p.awaitCopy(ctx, taken, func(s block.SnapshotStatus) bool { return !c.isChanging(s) })
	return err
}

// copyFailureReason returns why a snapshot or backup is in error.
func (p *project) copyFailureReason(ctx context.Context, c volumeCopy) string {
	return cmp.Or(c.reason, p.failureReason(ctx, c.id), "Cinder reports no reason")
}

// deleteFailed deletes a snapshot that Cinder failed to take, and returns the reason.
func (c *copyOperation) deleteFailed(ctx context.Context, taken volumeCopy) error {
	why := c.p.copyFailureReason(ctx, taken)
	if err := c.p.deleteCopyAndWait(ctx, taken); err != nil {
		return abortedBy(err, "%s %s (%s) failed: %s; it is not deleted yet", taken.kind(), taken.name, taken.id, why)
	}
	err := withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder could not take %s %s: %s", taken.kind(), taken.name, why), verdict.CinderFails())
	c.p.refusedRequests.add("take snapshot "+c.name, err, pauseAfterFailure, nil)
	return err
}

// requestSnapshot sends the POST for a snapshot and waits until it is ready.
func (c *copyOperation) requestSnapshot(ctx context.Context) error {
	if err := c.p.refusedRequests.check(ctx, "take snapshot "+c.name); err != nil {
		return err
	}
	v, err := c.p.awaitReady(ctx, verdict.SnapshotVolume, c.volumeID)
	if err != nil {
		return err
	}
	c.requested = true
	taken, err := sendPendingWrite(ctx, c.p.writes, "take snapshot "+c.name, func(ctx context.Context) (block.Snapshot, error) {
		return c.p.CreateSnapshot(ctx, block.SnapshotRequest{
			Name: c.name, Description: "Created by " + block.DriverName, VolumeID: v.ID, Force: v.Status == block.StatusInUse, Metadata: c.metadata,
		})
	})
	if errors.Is(err, cloud.ErrInvalid) {
		return withRemedy(status.Errorf(codes.FailedPrecondition, "take snapshot %s: %v", c.name, err), verdict.CinderRefuses(v.ID))
	}
	if err != nil {
		return volumeWriteError(ctx, "take snapshot "+c.name, v.ID, err)
	}
	c.p.snapshotZones.put(taken.ID, v.AvailabilityZone)
	klog.FromContext(ctx).Info("Snapshot is being taken", "snapshot", taken.ID, "name", taken.Name, "volume", v.ID)
	return c.wait(ctx, copyOfSnapshot(taken))
}

// DeleteSnapshot deletes a snapshot or a backup and waits until it is gone.
func (s *Service) DeleteSnapshot(ctx context.Context, r *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	if r.GetSnapshotId() == "" {
		return nil, invalidArgument("the request has no snapshot id")
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "snapshot "+r.GetSnapshotId())
	if err != nil {
		return nil, err
	}
	defer done()
	if c, refusal := s.recentRefusal(r.GetSnapshotId()); refusal != nil {
		return nil, s.report(ctx, deleteOperation(c), refusal)
	}
	p, err = s.findCloud(ctx, p, r.GetSecrets(), func(ctx context.Context, p *project) (bool, error) {
		c, err := p.volumeCopy(ctx, r.GetSnapshotId())
		return c.status != block.SnapshotGone, err
	})
	if err != nil {
		return nil, err
	}
	c, err := p.volumeCopy(ctx, r.GetSnapshotId())
	if err != nil {
		return nil, err
	}
	if c.group != "" {
		return nil, invalidArgument("snapshot %s is part of the group snapshot %s and can only be deleted with it", c.id, c.group)
	}
	kept, err := s.keepsCopiesOf(ctx, p, c.volumeID)
	if err != nil {
		return nil, err
	}
	if kept && !c.cinderBackup.NeverScheduled() { // the new cluster has no VolumeSnapshot that would finish the backup
		if err := s.report(ctx, deleteOperation(c), p.deleteBackupSource(ctx, c)); err != nil {
			return nil, err
		}
		return &csi.DeleteSnapshotResponse{}, nil
	}
	if !c.isBackup && c.status != block.SnapshotGone {
		p.deletedSnapshots.add(c.id)
	}
	if err := s.report(ctx, deleteOperation(c), s.deleteRequested(ctx, p, c)); err != nil {
		return nil, err
	}
	p.reportedBackups.Delete(c.id)
	p.postponed.remove(c)
	return &csi.DeleteSnapshotResponse{}, nil
}

func deleteOperation(c volumeCopy) operation {
	return operation{"DeleteSnapshot", "delete " + c.id, eventSnapshotNotDeleted, copySubject(c.name, c.metadata)}
}

// deleteRequested deletes the snapshot or backup of a DeleteSnapshot call.
func (s *Service) deleteRequested(ctx context.Context, p *project, c volumeCopy) error {
	if c.cinderBackup.NeverScheduled() {
		return s.deleteUnscheduled(ctx, p, c)
	}
	if c.isBackup {
		p.deleteEmptyBackups(ctx, c.volumeID)
	}
	return p.deleteWithSource(ctx, c)
}

// deleteWithSource deletes a snapshot, or a backup and what it was created from.
func (p *project) deleteWithSource(ctx context.Context, c volumeCopy) error {
	if err := p.deleteBackupSource(ctx, c); err != nil { // first, because the source can be found only through the backup
		return err
	}
	return p.deleteCopyAndWait(ctx, c)
}
