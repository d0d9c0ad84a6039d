package controller

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// CSI requires a group snapshot either to keep the order of writes across its volumes, or to fail. If the backend does
// not support consistent groups, as with Ceph, Cinder takes the snapshots one after another (cinder/volume/manager.py,
// _create_group_snapshot_generic). A project cannot see whether that is the case.

// checkWriteOrder returns an error if more than one of the volumes can be written to, unless the class states that the
// order is kept.
func (g *groupOperation) checkWriteOrder(volumes []block.Volume) error {
	var attached []string
	for _, v := range volumes {
		if len(v.Attachments) > 0 {
			attached = append(attached, v.ID)
		}
	}
	if g.consistent || len(attached) < 2 {
		return nil
	}
	return withRemedy(
		status.Errorf(codes.FailedPrecondition, "group snapshot %s may not keep the order of writes, because volumes %s are attached",
			g.name, strings.Join(attached[:2], " and ")),
		verdict.Remedy{Text: "stop their Pods, or set `consistency: application` in the VolumeGroupSnapshotClass if you freeze the application, " +
			"or `consistency: backend` if the backend takes simultaneous snapshots (Ceph does not)"})
}

// confirmWriteOrder repeats checkWriteOrder before a group snapshot is returned for the first time. If its volumes were
// attached while Cinder took it, the group snapshot is deleted.
func (g *groupOperation) confirmWriteOrder(ctx context.Context, taken block.GroupSnapshot) error {
	if g.consistent || !g.p.unconfirmedGroups.has(g.name) {
		return nil
	}
	var volumes []block.Volume
	for _, id := range g.volumeIDs {
		v, err := g.p.volume(ctx, id)
		if err != nil {
			return readError(ctx, "read volume "+id, err)
		}
		volumes = append(volumes, v)
	}
	refusal := g.checkWriteOrder(volumes)
	if refusal != nil {
		if err := g.s.deleteGroupSnapshotAndWait(ctx, g.p, taken); err != nil {
			return abortedBy(err, "%s; it is not deleted yet", status.Convert(refusal).Message())
		}
	}
	g.p.unconfirmedGroups.remove(g.name)
	return refusal
}
