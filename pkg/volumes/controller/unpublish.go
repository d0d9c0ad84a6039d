package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// slowDetachAfter is how long a detachment may take before Nova is asked about the server. If its
// hypervisor is down or the server was deleted meanwhile, the detachment never ends.
const slowDetachAfter = 10 * time.Second

// ControllerUnpublishVolume detaches a volume from a server, or from all if the request names none,
// and waits until neither Cinder nor Nova shows the attachment.
func (s *Service) ControllerUnpublishVolume(ctx context.Context, r *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	p, err := s.project(r.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.GetVolumeId() == "" {
		return nil, invalidArgument("the request has no volume id")
	}
	ctx, cancel := withResponseMargin(ctx)
	defer cancel()
	if p, err = s.findCloud(ctx, p, r.GetSecrets(), hasVolume(r.GetVolumeId())); err != nil {
		return nil, err
	}
	v, err := p.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
	}
	from := []string{r.GetNodeId()}
	if r.GetNodeId() == "" {
		if from, err = p.attachedOrAttachingServers(ctx, v); err != nil {
			return nil, err
		}
	}
	for i, node := range from {
		if i > 0 { // detaching from the others took time
			if v, err = p.volume(ctx, v.ID); err != nil {
				return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
			}
		}
		if err := s.detachFrom(ctx, p, v, node); err != nil {
			return nil, err
		}
	}
	return &csi.ControllerUnpublishVolumeResponse{}, nil
}

func (s *Service) detachFrom(ctx context.Context, p *project, v block.Volume, node string) error {
	unlock, err := s.lock("volume " + v.ID + " on node " + node)
	if err != nil {
		return err
	}
	defer unlock()
	defer p.detachQueues.join(node)()
	defer s.attachments.set(v.ID, node, attachmentReleased)
	p.refusedRequests.forget(attachKey(v.ID, node))
	op := operation{"ControllerUnpublishVolume", "detach " + v.ID + " from " + node, eventHeld, volumeSubject(v)}
	return s.report(ctx, op, (&detachOperation{s: s, p: p, node: node}).run(ctx, v))
}

// detachOperation is the detachment of one volume from one server.
type detachOperation struct {
	s    *Service
	p    *project
	node string
	// requested is true after this call has sent its DELETE, cleared after it has removed an
	// orphaned attachment. It does each once.
	requested, cleared bool
	// removed is true if the last wait saw that Nova no longer lists the volume.
	removed bool
	// server is the server as last read, or the zero value. serverChecked is true after observe has
	// read it, which it does once.
	server        block.Server
	serverChecked bool
	// pendingSince is when this call first saw that only Nova has the attachment, or zero.
	pendingSince time.Time
	// pause is the time before the next read.
	pause time.Duration
}

func (d *detachOperation) run(ctx context.Context, v block.Volume) error {
	for {
		facts, err := d.observe(ctx, v)
		if err != nil {
			return d.explainTimeout(ctx, v, err)
		}
		rule := verdict.Decide(verdict.Unpublish, facts)
		switch rule.Action {
		case verdict.Done:
			return nil
		case verdict.Act:
			err = d.detach(ctx, v)
		case verdict.Clear:
			err = d.removeOrphan(ctx, v)
		case verdict.Wait:
		default:
			err = d.refuse(rule, v)
		}
		if err != nil {
			return err
		}
		if facts.Attachment == verdict.OnlyInNova || facts.Attachment == verdict.AttachRequested {
			v, err = d.pauseAndRead(ctx, v)
		} else {
			v, err = d.wait(ctx, v)
		}
		if err != nil {
			return d.explainTimeout(ctx, v, err)
		}
	}
}

// explainTimeout returns the error for a read or a wait that has failed. If the deadline passed while only Nova had the
// attachment, the error says so.
func (d *detachOperation) explainTimeout(ctx context.Context, v block.Volume, err error) error {
	if d.pendingSince.IsZero() {
		return err
	}
	return onlyInNovaError(ctx, v, d.node, d.pendingSince, err)
}

// serverState reads the server and returns its state.
func (d *detachOperation) serverState(ctx context.Context) (state verdict.ServerState, err error) {
	d.server, err = d.p.server(ctx, d.node)
	return verdict.ServerStateOf(d.server), err
}

// observe returns the facts about the volume's attachment to the server. If Cinder reports none, it also checks Nova,
// because Cinder does not report an attachment that is just starting, and Nova removes an attachment a moment later
// than Cinder. An attach request whose response was lost may not be visible in either service yet.
func (d *detachOperation) observe(ctx context.Context, v block.Volume) (verdict.Facts, error) {
	facts := verdict.Facts{Status: string(v.Status), Attachment: verdict.NotAttached}
	if _, here := v.AttachedTo(d.node); here {
		facts.Attachment, d.pendingSince = verdict.AttachedHere, time.Time{}
		d.p.ambiguousAttaches.remove(v.ID, d.node)
		return facts, nil
	}
	if v.Status == block.StatusGone || d.cleared || d.removed {
		return facts, nil
	}
	known, err := d.p.attachedInNova(ctx, d.node, v.ID)
	switch {
	case err != nil:
		return facts, err
	case known:
		facts.Attachment, d.pendingSince = verdict.OnlyInNova, cmp.Or(d.pendingSince, time.Now())
		d.p.ambiguousAttaches.remove(v.ID, d.node)
	case slices.Contains(d.p.ambiguousAttaches.servers(v.ID), d.node):
		facts.Attachment = verdict.AttachRequested
	default:
		return facts, nil
	}
	if !d.requested && !d.serverChecked {
		d.serverChecked = true
		facts.Server, err = d.serverState(ctx)
	}
	return facts, err
}

// detach sends the detach request to Nova. If Nova has abandoned an earlier request, it returns that as an error
// instead, and the next call sends a new request.
func (d *detachOperation) detach(ctx context.Context, v block.Volume) error {
	here, _ := v.AttachedTo(d.node)
	if gaveUp := d.p.unfinishedDetaches.gaveUp(here); gaveUp || d.requested {
		return withRemedy(aborted("Nova began to detach volume %s from server %s and gave up; the server's guest may not be releasing the device", v.ID, d.node),
			verdict.GuestKeepsDisk(d.node))
	}
	d.requested = true
	_, err := sendPendingWrite(ctx, d.p.writes, "detach volume "+v.ID+" from server "+d.node, func(ctx context.Context) (struct{}, error) {
		err := d.p.Detach(ctx, d.node, v.ID)
		if err == nil {
			d.p.unfinishedDetaches.add(here)
		}
		return struct{}{}, err
	})
	switch {
	case err == nil:
		klog.FromContext(ctx).Info("Volume is being detached", "volume", v.ID, "server", d.node)
		return nil
	case errors.Is(err, cloud.ErrNotFound):
		return d.detachNotFound(ctx, v)
	case isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid):
		return d.explainBusy(ctx, v, err)
	default:
		return writeError(ctx, "detach volume "+v.ID+" from server "+d.node, err)
	}
}

// detachNotFound handles a 404 for the detach request, which means that the server was deleted or does not have the
// volume. It confirms that with Nova before it removes Cinder's attachment.
func (d *detachOperation) detachNotFound(ctx context.Context, v block.Volume) error {
	known, err := d.p.attachedInNova(ctx, d.node, v.ID)
	if err != nil {
		return err
	}
	if known {
		return withRemedy(aborted("Nova lists volume %s as attached to server %s, but returns 404 for the detach request", v.ID, d.node), verdict.OfAttachmentOnlyInNova(v, d.node))
	}
	rule := verdict.Decide(verdict.Unpublish, verdict.Facts{Status: string(v.Status), Attachment: verdict.OnlyInCinder})
	if rule.Action != verdict.Clear {
		return volumeRefusal(rule, v, "")
	}
	return d.removeOrphan(ctx, v)
}

// removeOrphan deletes Cinder's attachment to this server, after Nova was found not to have it.
func (d *detachOperation) removeOrphan(ctx context.Context, v block.Volume) error {
	here, _ := v.AttachedTo(d.node)
	if d.cleared {
		return withRemedy(aborted("the attachment of volume %s to server %s, which no longer exists in Nova, still exists after it was deleted", v.ID, d.node),
			verdict.OrphanNotDeleted(v.ID, here.ID))
	}
	d.cleared = true
	return d.s.deleteOrphans(ctx, d.p, v, []block.Attachment{here})
}

// explainBusy returns why Nova refuses to detach.
func (d *detachOperation) explainBusy(ctx context.Context, v block.Volume, cause error) (err error) {
	if d.server, err = d.p.serverAfterRefusal(ctx, d.node, cause); err != nil {
		return err
	}
	state := verdict.ServerStateOf(d.server)
	rule := verdict.Decide(verdict.Unpublish, verdict.Facts{Status: string(v.Status), Attachment: verdict.AttachedHere, Server: state})
	switch rule.Action {
	case verdict.Refuse:
		return d.refuse(rule, v)
	case verdict.Clear:
		return d.removeOrphan(ctx, v)
	default:
		return withRemedy(aborted("detach volume %s from server %s: %v", v.ID, d.node, cause), d.remedy(v))
	}
}

// wait waits until the attachment is gone or the volume no longer changes. If that takes long, it
// checks the server once.
func (d *detachOperation) wait(ctx context.Context, v block.Volume) (block.Volume, error) {
	settled := func(v block.Volume) bool {
		_, here := v.AttachedTo(d.node)
		facts := verdict.Facts{Status: string(v.Status), Attachment: verdict.AttachedHere}
		return !here || verdict.Decide(verdict.Unpublish, facts).Action != verdict.Wait
	}
	w := &detachWait{p: d.p, server: d.node, settled: settled, began: time.Now()}
	defer func() { d.removed = w.removed }()
	first, cancel := context.WithTimeout(ctx, slowDetachAfter)
	defer cancel()
	seen, err := w.await(first, v)
	if err == nil || first.Err() == nil || ctx.Err() != nil {
		return seen, err
	}
	if w.advanced { // the hypervisor works
		return w.await(ctx, seen)
	}
	state, err := d.serverState(ctx)
	if err != nil {
		return seen, err
	}
	rule := verdict.Decide(verdict.Unpublish, verdict.Facts{Status: string(seen.Status), Attachment: verdict.AttachedHere, Server: state})
	switch rule.Action {
	case verdict.Refuse:
		err = d.refuse(rule, seen)
	case verdict.Clear:
		err = d.removeOrphan(ctx, seen)
	default: // it is only slow
	}
	if err != nil {
		return seen, err
	}
	return w.await(ctx, seen)
}

// pauseAndRead pauses and reads the volume again. Nova has no list of the attachments of several
// servers, so poll.Poller does not help here.
func (d *detachOperation) pauseAndRead(ctx context.Context, v block.Volume) (block.Volume, error) {
	d.pause = min(max(d.pause*2, poll.MinInterval), poll.MaxInterval)
	if poll.Sleep(ctx, d.pause) != nil {
		return v, readError(ctx, fmt.Sprintf("Nova may still attach volume %s to server %s; its status in Cinder is %s", v.ID, d.node, v.Status), context.Cause(ctx))
	}
	seen, err := d.p.volume(ctx, v.ID)
	if err != nil {
		return v, readError(ctx, "read volume "+v.ID, err)
	}
	return seen, nil
}

func (d *detachOperation) refuse(rule verdict.Verdict, v block.Volume) error {
	detail := "server " + d.node
	if state := verdict.ServerStateOf(d.server); state != verdict.ServerUnchecked {
		detail += " is " + string(state)
	}
	return withRemedy(refusalError(rule, "volume "+v.ID, string(v.Status), detail), d.remedy(v))
}

// remedy returns the remedy for a refused detachment. Nova detaches only from a server that is unlocked and idle, and
// only a volume that is in-use.
func (d *detachOperation) remedy(v block.Volume) verdict.Remedy {
	_, here := v.AttachedTo(d.node)
	switch r := verdict.OfServer(d.server, v); {
	case r.Text != "":
		return r
	case !here:
		return verdict.OfAttachmentOnlyInNova(v, d.node)
	case v.Status == block.StatusInUse:
		return verdict.DetachRefused(d.node, v.ID)
	default:
		return verdict.OfVolume(v)
	}
}
