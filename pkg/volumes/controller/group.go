package controller

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// groupUpdating is the status of a group while volumes join or leave.
const groupUpdating block.Status = "updating"

// groupDescription returns the description of the groups that this cluster creates for group snapshots. The driver
// empties and deletes only groups with this description.
func (s *Service) groupDescription() string {
	return "Created by " + block.DriverName + " for group snapshots of cluster " + s.cluster
}

func groupProgress(g block.Group, ended bool) progress {
	return progress{ended, string(g.Status), verdict.OfGroup(g)}
}

// groupWriteError is like writeError, for a write that requires an available group. If the group is busy, it adds the
// remedy for the group's status.
func (p *project) groupWriteError(ctx context.Context, what, id string, err error) error {
	refusal := writeError(ctx, what, err)
	if !errors.Is(err, cloud.ErrBusy) {
		return refusal
	}
	group, _ := p.Group(ctx, id) // if the read fails, the error keeps its general remedy
	return withRemedy(refusal, verdict.OfGroup(group))
}

// ensureGroup puts the volumes, and no others, into one group and returns its ID.
func (g *groupOperation) ensureGroup(ctx context.Context, volumes []block.Volume) (string, error) {
	if id := commonGroup(volumes); id != "" {
		group, err := g.p.Group(ctx, id)
		if err != nil {
			return "", readError(ctx, "read group "+id, err)
		}
		if len(group.VolumeIDs) <= len(volumes) {
			return id, nil
		}
		freed, err := g.dissolveUnused(ctx, group, volumes)
		if err != nil {
			return "", err
		}
		if !freed {
			return "", withRemedy(status.Errorf(codes.FailedPrecondition, "the volumes are in group %s, which also contains other volumes: Cinder takes snapshots of whole groups", id),
				verdict.LeaveGroup(id))
		}
	}
	group, err := g.findOrCreateGroup(ctx, volumes)
	if err != nil {
		return "", err
	}
	missing, err := g.volumesToAdd(ctx, group.ID, volumes)
	if err != nil {
		return "", err
	}
	if len(missing) > 0 {
		err := g.p.SetGroupVolumes(ctx, group.ID, missing, nil)
		if errors.Is(err, cloud.ErrNotFound) {
			return "", aborted("group %s was deleted while volumes were added to it", group.ID)
		}
		if err != nil {
			return "", g.p.groupWriteError(ctx, "add volumes to group "+group.ID, group.ID, err)
		}
	}
	return group.ID, g.awaitAvailable(ctx, group.ID)
}

// volumesToAdd returns the volumes that are not in the group yet.
func (g *groupOperation) volumesToAdd(ctx context.Context, group string, volumes []block.Volume) ([]string, error) {
	var missing []string
	for i := range volumes {
		v := &volumes[i]
		if v.GroupID != "" && v.GroupID != group {
			other, err := g.p.Group(ctx, v.GroupID)
			if err != nil {
				return nil, readError(ctx, "read group "+v.GroupID, err)
			}
			freed, err := g.dissolveUnused(ctx, other, volumes)
			if err != nil {
				return nil, err
			}
			if !freed {
				return nil, withRemedy(status.Errorf(codes.FailedPrecondition, "volume %s is in group %s, and a volume can be in only one group", v.ID, v.GroupID),
					verdict.LeaveGroup(v.GroupID))
			}
		}
		if v.GroupID == "" {
			missing = append(missing, v.ID)
		}
	}
	return missing, nil
}

// dissolveUnused dissolves a group that releaseGroup has kept, unless a group snapshot still needs
// it, and reports whether it did. It clears the group ID of its members in volumes.
func (g *groupOperation) dissolveUnused(ctx context.Context, group block.Group, volumes []block.Volume) (bool, error) {
	if group.Description != g.s.groupDescription() {
		return false, nil
	}
	for _, id := range group.VolumeIDs {
		page, _, err := g.p.SnapshotPage(ctx, id, "", 0)
		if err != nil {
			return false, readError(ctx, "list snapshots of volume "+id, err)
		}
		if slices.ContainsFunc(page, func(x block.Snapshot) bool { return x.GroupSnapshotID != "" }) {
			return false, nil
		}
	}
	if err := g.s.dissolveGroup(ctx, g.p, group.ID); err != nil {
		return false, err
	}
	for i := range volumes {
		if volumes[i].GroupID == group.ID {
			volumes[i].GroupID = ""
		}
	}
	return true, nil
}

// commonGroup returns the group that all volumes are in, or "".
func commonGroup(volumes []block.Volume) string {
	for _, v := range volumes {
		if v.GroupID != volumes[0].GroupID {
			return ""
		}
	}
	return volumes[0].GroupID
}

// findOrCreateGroup returns the group with the name of the group snapshot.
func (g *groupOperation) findOrCreateGroup(ctx context.Context, volumes []block.Volume) (block.Group, error) {
	found, err := g.p.GroupsNamed(ctx, g.name)
	if err != nil {
		return block.Group{}, readError(ctx, "look for group "+g.name, err)
	}
	found = slices.DeleteFunc(found, func(x block.Group) bool { return x.Name != g.name || x.Description != g.s.groupDescription() })
	if len(found) > 0 {
		return found[0], g.awaitAvailable(ctx, found[0].ID)
	}
	if g.groupType == "" {
		return block.Group{}, invalidArgument("the VolumeGroupSnapshotClass needs the parameter groupType: a Cinder group type with consistent snapshots")
	}
	request := block.Group{Name: g.name, Description: g.s.groupDescription(), Type: g.groupType, AvailabilityZone: volumes[0].AvailabilityZone}
	for _, v := range volumes {
		if !slices.Contains(request.VolumeTypes, v.Type) {
			request.VolumeTypes = append(request.VolumeTypes, v.Type)
		}
	}
	created, err := g.p.CreateGroup(ctx, request)
	if err != nil {
		return created, writeError(ctx, "create group "+g.name, err)
	}
	klog.FromContext(ctx).Info("Volume group created", "group", created.ID, "name", created.Name)
	return created, g.awaitAvailable(ctx, created.ID)
}

// awaitAvailable waits until a group is available.
func (g *groupOperation) awaitAvailable(ctx context.Context, id string) error {
	return pollUntil(ctx, "group "+id, func() (progress, error) {
		group, err := g.p.Group(ctx, id)
		switch {
		case err != nil:
			return progress{}, readError(ctx, "read group "+id, err)
		case group.Status == block.StatusError:
			if err := g.s.dissolveGroup(ctx, g.p, id); err != nil {
				return progress{}, err
			}
			return progress{}, withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder could not group the volumes: %s", g.p.failureReason(ctx, id)), verdict.CinderFails())
		default:
			return groupProgress(group, group.Status == block.StatusAvailable), nil
		}
	})
}

// releaseGroup empties and deletes this cluster's group after its group snapshot was deleted, but only if none of its
// volumes is attached or changing. Otherwise the group stays until its volumes are deleted or another group needs them.
//
// The reason is a bug in Cinder. If a volume is attached or detached while it leaves a group, the group stays in
// "updating" until an administrator resets it, and its volumes cannot be deleted (cinder/volume/manager.py,
// _collect_volumes_for_group).
func (s *Service) releaseGroup(ctx context.Context, p *project, id string) error {
	group, ours, err := s.readOwnGroup(ctx, p, id)
	if err != nil || !ours {
		return err
	}
	for _, id := range group.VolumeIDs {
		v, err := p.volume(ctx, id)
		if err != nil {
			return readError(ctx, "read volume "+id, err)
		}
		if v.Status != block.StatusGone && (v.Status != block.StatusAvailable || len(v.Attachments) > 0) {
			klog.FromContext(ctx).Info("Keeping the volume group because its volumes are in use", "group", group.ID, "volume", id, "status", v.Status)
			return nil
		}
	}
	return s.emptyAndDelete(ctx, p, group)
}

// dissolveGroup removes the volumes from a group and deletes it, if this cluster created it. A group that has another
// group snapshot is not deleted.
func (s *Service) dissolveGroup(ctx context.Context, p *project, id string) error {
	group, ours, err := s.readOwnGroup(ctx, p, id)
	if err != nil || !ours {
		return err
	}
	return s.emptyAndDelete(ctx, p, group)
}

// readOwnGroup reads a group and reports whether this cluster created it. If the group does not exist, it returns the zero
// Group.
func (s *Service) readOwnGroup(ctx context.Context, p *project, id string) (block.Group, bool, error) {
	group, err := p.Group(ctx, id)
	if errors.Is(err, cloud.ErrNotFound) {
		return block.Group{}, false, nil
	}
	if err != nil {
		return group, false, readError(ctx, "read group "+id, err)
	}
	return group, group.Description == s.groupDescription(), nil
}

func (s *Service) emptyAndDelete(ctx context.Context, p *project, group block.Group) error {
	if err := p.emptyGroup(ctx, group); err != nil {
		return err
	}
	return p.deleteGroup(ctx, group.ID)
}

// deleteEmptyGroups deletes this cluster's empty groups. They are left behind if a process stops after deleting a group
// snapshot or the last volume. Errors are logged, and the next call tries again.
func (s *Service) deleteEmptyGroups(ctx context.Context, p *project) {
	all, err := p.AllGroups(ctx)
	if err != nil {
		klog.FromContext(ctx).Info("Cannot list leftover volume groups", "err", err)
		return
	}
	for _, group := range all {
		if group.Description != s.groupDescription() || len(group.VolumeIDs) > 0 || group.Status != block.StatusAvailable && group.Status != block.StatusError {
			continue
		}
		if err := p.deleteGroup(ctx, group.ID); err != nil {
			klog.FromContext(ctx).Info("A leftover volume group is not deleted yet", "group", group.ID, "name", group.Name, "err", err)
		}
	}
}

// deleteGroup deletes an empty group and waits until it is gone.
func (p *project) deleteGroup(ctx context.Context, id string) error {
	err := p.DeleteGroup(ctx, id)
	if isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid) {
		klog.FromContext(ctx).Info("Keeping the volume group because it has another group snapshot", "group", id, "err", err)
		return nil
	}
	if err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return writeError(ctx, "delete group "+id, err)
	}
	return pollUntil(ctx, "group "+id, func() (progress, error) {
		now, err := p.Group(ctx, id)
		switch {
		case errors.Is(err, cloud.ErrNotFound):
			return progress{ended: true}, nil
		case err != nil:
			return progress{}, readError(ctx, "read group "+id, err)
		case now.Status == block.StatusError || now.Status == block.StatusErrorDeleting:
			return progress{}, withRemedy(aborted("Cinder could not delete group %s", id), verdict.OfGroup(now))
		default:
			return groupProgress(now, false), nil
		}
	})
}

// emptyGroup removes all volumes from a group and waits for that.
func (p *project) emptyGroup(ctx context.Context, group block.Group) error {
	if len(group.VolumeIDs) == 0 {
		return nil
	}
	if err := p.SetGroupVolumes(ctx, group.ID, nil, group.VolumeIDs); err != nil {
		return p.groupWriteError(ctx, "remove the volumes from group "+group.ID, group.ID, err)
	}
	return pollUntil(ctx, "group "+group.ID, func() (progress, error) {
		now, err := p.Group(ctx, group.ID)
		if err != nil {
			return progress{}, readError(ctx, "read group "+group.ID, err)
		}
		return groupProgress(now, now.Status == block.StatusError || now.Status == block.StatusAvailable && len(now.VolumeIDs) == 0), nil
	})
}

// leaveGroup removes a volume from a group that this cluster created, because Cinder cannot delete a volume that is in
// a group. If it was the last volume, the group is deleted.
func (s *Service) leaveGroup(ctx context.Context, p *project, v block.Volume) error {
	if v.GroupID == "" {
		return nil
	}
	group, ours, err := s.readOwnGroup(ctx, p, v.GroupID)
	if err != nil || group.ID == "" {
		return err
	}
	if !ours {
		return withRemedy(status.Errorf(codes.FailedPrecondition, "volume %s is in group %s, which this driver did not create, and Cinder cannot delete a volume that is in a group", v.ID, group.ID),
			verdict.LeaveGroup(group.ID))
	}
	if group.Status == groupUpdating { // other volumes are leaving it
		if err := p.awaitUpdated(ctx, group.ID); err != nil {
			return err
		}
		return s.leaveGroup(ctx, p, v)
	}
	if len(group.VolumeIDs) <= 1 {
		return s.emptyAndDelete(ctx, p, group)
	}
	err = p.SetGroupVolumes(ctx, v.GroupID, nil, []string{v.ID})
	if isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid) && p.isUpdating(ctx, group.ID) {
		return s.leaveGroup(ctx, p, v)
	}
	if err != nil {
		return p.groupWriteError(ctx, "remove volume "+v.ID+" from group "+v.GroupID, v.GroupID, err)
	}
	return s.awaitGroupRemoval(ctx, p, v)
}

// awaitGroupRemoval waits until the volume has left its group, and deletes the group if it is now empty.
func (s *Service) awaitGroupRemoval(ctx context.Context, p *project, v block.Volume) error {
	group := v.GroupID
	if _, err := p.awaitVolume(ctx, v.ID, func(v block.Volume) bool { return v.GroupID == "" }); err != nil {
		return withRemedy(err, verdict.OfGroup(block.Group{ID: group, Status: groupUpdating}))
	}
	now, ours, err := s.readOwnGroup(ctx, p, group)
	if err != nil || !ours || len(now.VolumeIDs) > 0 {
		return err
	}
	return p.deleteGroup(ctx, group)
}

// isUpdating reports whether volumes are joining or leaving the group.
func (p *project) isUpdating(ctx context.Context, id string) bool {
	group, err := p.Group(ctx, id)
	return err == nil && group.Status == groupUpdating
}

// awaitUpdated waits until no volume is joining or leaving the group.
func (p *project) awaitUpdated(ctx context.Context, id string) error {
	return pollUntil(ctx, "group "+id, func() (progress, error) {
		now, err := p.Group(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			return progress{ended: true}, nil
		}
		if err != nil {
			return progress{}, readError(ctx, "read group "+id, err)
		}
		return groupProgress(now, now.Status != groupUpdating), nil
	})
}
