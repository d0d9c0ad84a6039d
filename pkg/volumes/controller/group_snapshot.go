package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// groupRequest is a parsed CreateVolumeGroupSnapshotRequest.
type groupRequest struct {
	name      string
	volumeIDs []string
	// groupType is the name or ID of a group type with consistent snapshots.
	groupType string
	// consistent is true if the class states that the backend or the application keeps the order of writes.
	consistent bool
	// content is the name of the VolumeGroupSnapshotContent, or "".
	content string
}

// groupOperation is the state of one CreateVolumeGroupSnapshot call.
type groupOperation struct {
	groupRequest
	s *Service
	p *project
	// requested is true after this call has sent its POST, which it sends once.
	requested bool
	// changesCloud is true after this call has begun to group the volumes or to delete a failed attempt.
	changesCloud bool
	// parts are the snapshots of the group snapshot, after run has succeeded.
	parts []block.Snapshot
}

// CreateVolumeGroupSnapshot takes a consistent snapshot of several volumes. It puts them into a
// Cinder group and takes a snapshot of the group.
func (s *Service) CreateVolumeGroupSnapshot(ctx context.Context, r *csi.CreateVolumeGroupSnapshotRequest) (*csi.CreateVolumeGroupSnapshotResponse, error) {
	if r.GetName() == "" || len(r.GetSourceVolumeIds()) == 0 {
		return nil, invalidArgument("the request has no name or no source volumes")
	}
	g := &groupOperation{s: s, groupRequest: groupRequest{name: r.GetName(), volumeIDs: slices.Compact(slices.Sorted(slices.Values(r.GetSourceVolumeIds())))}}
	unknown, err := groupSnapshotClass.read(r.GetParameters(), &g.groupRequest)
	if err := cmp.Or(s.checkUnknown(ctx, groupSubject(g.name, g.content), unknown, mayMeanBackup), err); err != nil {
		return nil, err
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "the group snapshot name "+g.name)
	if err != nil {
		return nil, err
	}
	defer done()
	g.p = p
	taken, err := g.run(ctx)
	if g.changesCloud && err != nil && !isRetriable(status.Code(finalError(err))) {
		p.refusedRequests.add(g.attemptKey(), err, pauseAfterFailure, nil)
	}
	if err := s.report(ctx, operation{"CreateVolumeGroupSnapshot", "take " + g.name, eventSnapshotNotCreated, groupSubject(g.name, g.content)}, finalError(err)); err != nil {
		return nil, err
	}
	answer, err := s.describeGroupSnapshot(ctx, p, taken, g.parts)
	if err != nil {
		return nil, err
	}
	return &csi.CreateVolumeGroupSnapshotResponse{GroupSnapshot: answer}, nil
}

func (g *groupOperation) attemptKey() string {
	return "take group snapshot " + g.name + " of type " + g.groupType
}

// run looks up the group snapshot and takes the next step, until it is available or has failed.
func (g *groupOperation) run(ctx context.Context) (block.GroupSnapshot, error) {
	for {
		taken, err := g.findGroupSnapshot(ctx)
		if err != nil {
			return taken, err
		}
		rule := verdict.Decide(verdict.CreateGroupSnapshot, verdict.Facts{Status: string(taken.Status)})
		switch rule.Action {
		case verdict.Done:
			if err := g.compare(ctx, taken); err != nil {
				return taken, err
			}
			return taken, g.confirmWriteOrder(ctx, taken)
		case verdict.Act:
			err = g.requestSnapshot(ctx)
		case verdict.Wait:
			err = g.p.awaitGroupSnapshot(ctx, taken.ID, verdict.CreateGroupSnapshot)
		case verdict.Clear:
			err = g.deleteFailed(ctx, taken)
		default:
			err = withRemedy(refusalError(rule, "group snapshot "+taken.ID, string(taken.Status), ""), verdict.OfGroupSnapshot(taken))
		}
		if err != nil {
			return taken, err
		}
	}
}

// findGroupSnapshot returns the oldest group snapshot with the requested name. If there is none, the result has the
// status SnapshotGone.
func (g *groupOperation) findGroupSnapshot(ctx context.Context) (block.GroupSnapshot, error) {
	found, err := g.p.GroupSnapshotsNamed(ctx, g.name)
	if errors.Is(err, cloud.ErrUnsupported) {
		return block.GroupSnapshot{}, writeError(ctx, "look for group snapshot "+g.name, err)
	}
	if err != nil {
		return block.GroupSnapshot{}, readError(ctx, "look for group snapshot "+g.name, err)
	}
	found = slices.DeleteFunc(found, func(x block.GroupSnapshot) bool { return x.Name != g.name })
	if len(found) == 0 {
		return block.GroupSnapshot{Name: g.name, Status: block.SnapshotGone}, nil
	}
	return slices.MinFunc(found, func(a, b block.GroupSnapshot) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
	}), nil
}

// compare reads the snapshots of an existing group snapshot, and returns AlreadyExists if they are not those of the
// requested volumes.
func (g *groupOperation) compare(ctx context.Context, taken block.GroupSnapshot) error {
	parts, err := g.p.partsOf(ctx, taken)
	if err != nil {
		return err
	}
	g.parts = parts
	var volumeIDs []string
	for _, s := range parts {
		volumeIDs = append(volumeIDs, s.VolumeID)
	}
	slices.Sort(volumeIDs)
	if !slices.Equal(volumeIDs, g.volumeIDs) {
		return status.Errorf(codes.AlreadyExists, "group snapshot %s (%s) exists for the volumes %v, and the request names %v", g.name, taken.ID, volumeIDs, g.volumeIDs)
	}
	return nil
}

// requestSnapshot puts the volumes into a group and sends the POST.
func (g *groupOperation) requestSnapshot(ctx context.Context) error {
	if g.requested {
		return aborted("group snapshot %s was deleted by another client while it was being taken", g.name)
	}
	if err := g.p.refusedRequests.check(ctx, g.attemptKey()); err != nil {
		return err
	}
	var volumes []block.Volume
	for _, id := range g.volumeIDs {
		v, err := g.p.awaitReady(ctx, verdict.GroupSnapshotVolumes, id)
		if err != nil {
			return err
		}
		volumes = append(volumes, v)
	}
	if err := g.checkWriteOrder(volumes); err != nil {
		return err
	}
	g.changesCloud = true
	group, err := g.ensureGroup(ctx, volumes)
	if err != nil {
		return err
	}
	g.requested = true
	g.p.unconfirmedGroups.add(g.name)
	taken, err := g.p.CreateGroupSnapshot(ctx, g.name, group)
	if errors.Is(err, cloud.ErrInvalid) {
		return status.Errorf(codes.FailedPrecondition, "take group snapshot %s: %v", g.name, err)
	}
	if err != nil {
		return g.p.groupWriteError(ctx, "take group snapshot "+g.name, group, err)
	}
	klog.FromContext(ctx).Info("Group snapshot is being taken", "groupSnapshot", taken.ID, "group", group)
	return nil
}

// deleteFailed deletes a group snapshot that Cinder failed to take, and returns the reason.
func (g *groupOperation) deleteFailed(ctx context.Context, taken block.GroupSnapshot) error {
	g.changesCloud = true
	why := g.p.failureReason(ctx, taken.ID)
	if err := g.s.deleteGroupSnapshotAndWait(ctx, g.p, taken); err != nil {
		return abortedBy(err, "group snapshot %s (%s) failed: %s; it is not deleted yet", g.name, taken.ID, why)
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder could not take group snapshot %s: %s", g.name, why), verdict.CinderFails())
}

// awaitGroupSnapshot waits while the verdict on the group snapshot is Wait.
func (p *project) awaitGroupSnapshot(ctx context.Context, id string, q verdict.Question) error {
	return pollUntil(ctx, "group snapshot "+id, func() (progress, error) {
		now, err := p.GroupSnapshot(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			return progress{ended: true}, nil
		}
		if err != nil {
			return progress{}, readError(ctx, "read group snapshot "+id, err)
		}
		ended := verdict.Decide(q, verdict.Facts{Status: string(now.Status)}).Action != verdict.Wait
		return progress{ended, string(now.Status), verdict.OfGroupSnapshot(now)}, nil
	})
}

// deleteGroupSnapshotAndWait deletes a group snapshot and waits until it is gone. It then empties and deletes the
// volume group, if this cluster created it and all its remaining volumes are available and unattached.
func (s *Service) deleteGroupSnapshotAndWait(ctx context.Context, p *project, taken block.GroupSnapshot) error {
	for requested := false; ; {
		rule := verdict.Decide(verdict.DeleteGroupSnapshot, verdict.Facts{Status: string(taken.Status)})
		switch {
		case rule.Action == verdict.Done:
			return s.releaseGroup(ctx, p, taken.GroupID)
		case rule.Action == verdict.Act && requested:
			return withRemedy(aborted("Cinder did not delete group snapshot %s: its status is %s again", taken.ID, taken.Status), verdict.GroupSnapshotNotDeleted(taken.ID))
		case rule.Action == verdict.Act:
			requested = true
			if err := p.deleteGroupSnapshot(ctx, taken.ID); err != nil {
				return err
			}
		case rule.Action == verdict.Refuse:
			return withRemedy(refusalError(rule, "group snapshot "+taken.ID, string(taken.Status), p.failureReason(ctx, taken.ID)), verdict.OfGroupSnapshot(taken))
		}
		if err := p.awaitGroupSnapshot(ctx, taken.ID, verdict.DeleteGroupSnapshot); err != nil {
			return err
		}
		now, err := p.GroupSnapshot(ctx, taken.ID)
		switch {
		case errors.Is(err, cloud.ErrNotFound):
			taken.Status = block.SnapshotGone
		case err != nil:
			return readError(ctx, "read group snapshot "+taken.ID, err)
		default:
			taken = now
		}
	}
}

// deleteGroupSnapshot sends the DELETE for a group snapshot.
func (p *project) deleteGroupSnapshot(ctx context.Context, id string) error {
	err := p.DeleteGroupSnapshot(ctx, id)
	switch {
	case err == nil || errors.Is(err, cloud.ErrNotFound):
		return nil
	case isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid):
		// A repeated DELETE is refused if the first one, whose response was lost, is in progress.
		now, readErr := p.GroupSnapshot(ctx, id)
		if errors.Is(readErr, cloud.ErrNotFound) || readErr == nil && now.Status == block.SnapshotDeleting {
			return nil
		}
		return withRemedy(status.Errorf(codes.FailedPrecondition, "group snapshot %s cannot be deleted while something else uses it: %v", id, err), verdict.GroupSnapshotNotDeleted(id))
	default:
		return writeError(ctx, "delete group snapshot "+id, err)
	}
}

// partsOf returns the snapshots of a group snapshot. It costs a list of all snapshots of the project.
func (p *project) partsOf(ctx context.Context, taken block.GroupSnapshot) ([]block.Snapshot, error) {
	parts, err := p.SnapshotsOfGroup(ctx, taken.ID)
	if err != nil {
		return nil, readError(ctx, "list snapshots of group snapshot "+taken.ID, err)
	}
	return parts, nil
}

// describeGroupSnapshot returns a group snapshot in the form of CSI responses.
func (s *Service) describeGroupSnapshot(ctx context.Context, p *project, taken block.GroupSnapshot, parts []block.Snapshot) (*csi.VolumeGroupSnapshot, error) {
	all := make([]volumeCopy, 0, len(parts))
	for _, part := range parts {
		all = append(all, copyOfSnapshot(part))
	}
	snapshots, err := s.describeCopies(ctx, p, all...)
	if err != nil {
		return nil, err
	}
	d := &csi.VolumeGroupSnapshot{GroupSnapshotId: taken.ID, CreationTime: timestamppb.New(taken.CreatedAt), ReadyToUse: taken.Status == block.SnapshotAvailable}
	for _, part := range snapshots {
		part.GroupSnapshotId = taken.ID
		d.ReadyToUse = d.ReadyToUse && part.GetReadyToUse()
	}
	d.Snapshots = snapshots
	return d, nil
}

// checkSnapshotIDs returns an error if the listed snapshots are not those of the group snapshot.
func checkSnapshotIDs(id string, parts []block.Snapshot, listed []string) error {
	if len(listed) == 0 {
		return nil
	}
	var actual []string
	for _, s := range parts {
		actual = append(actual, s.ID)
	}
	slices.Sort(actual)
	if desired := slices.Sorted(slices.Values(listed)); !slices.Equal(actual, desired) {
		return invalidArgument("group snapshot %s has the snapshots %v, and the request names %v", id, actual, desired)
	}
	return nil
}

// DeleteVolumeGroupSnapshot deletes a group snapshot with its snapshots and waits until they are
// gone.
func (s *Service) DeleteVolumeGroupSnapshot(ctx context.Context, r *csi.DeleteVolumeGroupSnapshotRequest) (*csi.DeleteVolumeGroupSnapshotResponse, error) {
	if r.GetGroupSnapshotId() == "" {
		return nil, invalidArgument("the request has no group snapshot id")
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "group snapshot "+r.GetGroupSnapshotId())
	if err != nil {
		return nil, err
	}
	defer done()
	taken, err := p.GroupSnapshot(ctx, r.GetGroupSnapshotId())
	if errors.Is(err, cloud.ErrNotFound) {
		s.deleteEmptyGroups(ctx, p)
		return &csi.DeleteVolumeGroupSnapshotResponse{}, nil
	}
	if err != nil {
		return nil, readError(ctx, "read group snapshot "+r.GetGroupSnapshotId(), err)
	}
	parts, err := p.partsOf(ctx, taken)
	if err != nil {
		return nil, err
	}
	if err := checkSnapshotIDs(taken.ID, parts, r.GetSnapshotIds()); err != nil {
		return nil, err
	}
	kept, err := s.keepsGroupSnapshot(ctx, p, parts)
	if err != nil {
		return nil, err
	}
	if kept {
		return &csi.DeleteVolumeGroupSnapshotResponse{}, nil
	}
	op := operation{"DeleteVolumeGroupSnapshot", "delete " + taken.ID, eventSnapshotNotDeleted, groupSubject(taken.Name, "")}
	if err := s.report(ctx, op, s.deleteGroupSnapshotAndWait(ctx, p, taken)); err != nil {
		return nil, err
	}
	s.deleteEmptyGroups(ctx, p)
	return &csi.DeleteVolumeGroupSnapshotResponse{}, nil
}

// GetVolumeGroupSnapshot returns the state of a group snapshot.
func (s *Service) GetVolumeGroupSnapshot(ctx context.Context, r *csi.GetVolumeGroupSnapshotRequest) (*csi.GetVolumeGroupSnapshotResponse, error) {
	p, err := s.project(r.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.GetGroupSnapshotId() == "" {
		return nil, invalidArgument("the request has no group snapshot id")
	}
	taken, err := p.GroupSnapshot(ctx, r.GetGroupSnapshotId())
	if errors.Is(err, cloud.ErrNotFound) {
		return nil, status.Errorf(codes.NotFound, "there is no group snapshot %s", r.GetGroupSnapshotId())
	}
	if err != nil {
		return nil, readError(ctx, "read group snapshot "+r.GetGroupSnapshotId(), err)
	}
	parts, err := p.partsOf(ctx, taken)
	if err != nil {
		return nil, err
	}
	if err := checkSnapshotIDs(taken.ID, parts, r.GetSnapshotIds()); err != nil {
		return nil, err
	}
	answer, err := s.describeGroupSnapshot(ctx, p, taken, parts)
	if err != nil {
		return nil, err
	}
	return &csi.GetVolumeGroupSnapshotResponse{GroupSnapshot: answer}, nil
}
