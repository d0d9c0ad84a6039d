package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// DeleteVolume deletes a volume and waits until it is gone.
func (s *Service) DeleteVolume(ctx context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if r.GetVolumeId() == "" {
		return nil, invalidArgument("the request has no volume id")
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "volume "+r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer done()
	if p, err = s.findCloud(ctx, p, r.GetSecrets(), hasVolume(r.GetVolumeId())); err != nil {
		return nil, err
	}
	v, err := p.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
	}
	if moved, err := s.handedOver(ctx, v); err != nil {
		return nil, err
	} else if moved {
		s.recordEvent(ctx, volumeSubject(v), eventHandedOver, v.ID, "Volume "+v.ID+" was handed over to another cluster, and is not deleted")
		return &csi.DeleteVolumeResponse{}, nil
	}
	op := operation{"DeleteVolume", "delete " + v.ID, eventVolumeNotDeleted, volumeSubject(v)}
	if err := s.report(ctx, op, (&deletion{s: s, p: p}).run(ctx, v)); err != nil {
		return nil, err
	}
	return &csi.DeleteVolumeResponse{}, nil
}

// deletion is the state of one DeleteVolume call.
type deletion struct {
	s *Service
	p *project
	// requested is true after this call has sent its DELETE, cleared after it has removed orphaned
	// attachments. It does each once.
	requested, cleared bool
	// slowDetach is true if the volume is detaching for longer than usual.
	slowDetach bool
	// orphans are attachments in Cinder that Nova does not know.
	orphans []block.Attachment
	// holder is the server to which the volume is attached or for which it is reserved. It is the zero value unless it
	// was read from Nova.
	holder block.Server
}

func (d *deletion) run(ctx context.Context, v block.Volume) error {
	for {
		rule, err := d.decide(ctx, v)
		if err != nil {
			return err
		}
		switch rule.Action {
		case verdict.Done:
			return nil
		case verdict.Act:
			err = d.delete(ctx, v)
		case verdict.Clear:
			d.cleared, d.holder = true, block.Server{}
			err = d.s.deleteOrphans(ctx, d.p, v, d.orphans)
		case verdict.Wait:
		default:
			err = d.refuse(ctx, rule, v)
		}
		if err != nil {
			return err
		}
		if v, err = d.wait(ctx, v); err != nil {
			return err
		}
	}
}

// wait waits until the volume's status has settled. If a detachment is slow, it returns early once, so that decide can
// read the server from Nova.
func (d *deletion) wait(ctx context.Context, v block.Volume) (block.Volume, error) {
	if v.Status != block.StatusDetaching || d.slowDetach {
		return d.p.awaitVolume(ctx, v.ID, deletionSettled)
	}
	var err error
	v, d.slowDetach, err = d.p.awaitVolumeFor(ctx, v, slowDetachAfter, deletionSettled)
	return v, err
}

// decide returns the verdict for the volume. It reads servers from Nova only if their attachments prevent the deletion,
// or if a detachment does not finish.
func (d *deletion) decide(ctx context.Context, v block.Volume) (verdict.Verdict, error) {
	facts := volumeFacts(v)
	rule := verdict.Decide(verdict.DeleteVolume, facts)
	stuck := rule.Action == verdict.Refuse && slices.Contains(attachedStatuses, v.Status) || rule.Action == verdict.Wait && d.slowDetach
	if !stuck || d.cleared {
		return rule, nil
	}
	var err error
	if d.orphans = v.Attachments; len(d.orphans) > 0 {
		d.holder, err = d.p.holder(ctx, d.orphans)
		facts.Holder = verdict.ServerStateOf(d.holder)
		return verdict.Decide(verdict.DeleteVolume, facts), err
	}
	all, err := d.p.Attachments(ctx, v.ID)
	if err != nil && !errors.Is(err, cloud.ErrUnsupported) {
		return rule, readError(ctx, "list the attachments of volume "+v.ID, err)
	}
	d.orphans, d.holder, err = d.p.findOrphans(ctx, v.ID, all)
	if facts.Holder = verdict.ServerStateOf(d.holder); d.holder.ID == "" && len(d.orphans) > 0 {
		facts.Attachment, facts.Holder = verdict.OnlyInCinder, verdict.ServerGone
	}
	return verdict.Decide(verdict.DeleteVolume, facts), err
}

// attachedStatuses are the volume statuses that an attachment causes.
var attachedStatuses = []block.Status{block.StatusReserved, block.StatusAttaching, block.StatusInUse, block.StatusErrorAttaching, block.StatusErrorDetaching}

// delete removes the volume from its group and sends the DELETE.
func (d *deletion) delete(ctx context.Context, v block.Volume) error {
	if d.requested {
		return cmp.Or(d.p.dependentVolumesError(ctx, "volume", v.ID), notDeleted(v))
	}
	if err := d.s.leaveGroup(ctx, d.p, v); err != nil {
		return err
	}
	d.requested = true
	err := d.p.DeleteVolume(ctx, v.ID)
	switch {
	case err == nil:
		klog.FromContext(ctx).Info("Volume is being deleted", "volume", v.ID, "name", v.Name)
		return nil
	case errors.Is(err, cloud.ErrNotFound):
		return nil
	case isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid):
		return d.explainBusy(ctx, v, err)
	default:
		return writeError(ctx, "delete volume "+v.ID, err)
	}
}

// explainBusy returns why Cinder refuses to delete a volume although its status allows that. Most often the volume has
// snapshots, which Cinder's error does not name.
func (d *deletion) explainBusy(ctx context.Context, v block.Volume, cause error) error {
	// A repeated DELETE is refused if the first one, whose response was lost, is in progress.
	if now, err := d.p.volume(ctx, v.ID); err == nil && (now.Status == block.StatusDeleting || now.Status == block.StatusGone) {
		return nil
	}
	if d.p.deleteAbandonedSources(ctx, v.ID) || d.p.deleteDiscardedSources(ctx, v) {
		return aborted("a finished backup had left a snapshot of volume %s, which is now deleted; the next attempt deletes the volume", v.ID)
	}
	refusal := withRemedy(writeError(ctx, "delete volume "+v.ID, cause), verdict.CinderRefuses(v.ID))
	return cmp.Or(d.p.dependentSnapshotsError(ctx, v.ID), refusal)
}

// notDeleted returns the error for a volume that has gone back to another status after Cinder accepted its deletion.
func notDeleted(v block.Volume) error {
	return withRemedy(aborted("Cinder did not delete volume %s: its status is %s again", v.ID, v.Status), verdict.NotDeleted("volume", v.ID))
}

func (d *deletion) refuse(ctx context.Context, rule verdict.Verdict, v block.Volume) error {
	if v.Status == block.StatusErrorDeleting {
		return volumeRefusal(rule, v, d.p.failureReason(ctx, v.ID))
	}
	return heldError(rule, v, d.holder)
}
