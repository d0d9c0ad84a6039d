package controller

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// ControllerPublishVolume attaches a volume to a server and waits until it is.
func (s *Service) ControllerPublishVolume(ctx context.Context, r *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	if r.GetVolumeId() == "" || r.GetNodeId() == "" {
		return nil, invalidArgument("the request has no volume id or no node id")
	}
	if err := checkCapability(r.GetVolumeCapability()); err != nil {
		return nil, err
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "volume "+r.GetVolumeId()+" on node "+r.GetNodeId())
	if err != nil {
		return nil, err
	}
	defer done()
	a := &attachOperation{s: s, p: p, volumeID: r.GetVolumeId(), node: r.GetNodeId(), multiNode: manyNodes(r.GetVolumeCapability().GetAccessMode().GetMode())}
	v, err := p.volume(ctx, a.volumeID)
	if err != nil {
		return nil, readError(ctx, "read volume "+a.volumeID, err)
	}
	if r.GetVolumeContext()[block.MetadataHolder] != v.Holder() {
		if err := s.checkNotHandedOver(ctx, v); err != nil {
			return nil, err
		}
	}
	op := operation{"ControllerPublishVolume", attachKey(a.volumeID, a.node), eventNotAttached, volumeSubject(v)}
	v, err = a.run(ctx, v)
	if err := s.report(ctx, op, err); err != nil {
		return nil, err
	}
	attachment, _ := v.AttachedTo(a.node)
	shared := v.Multiattach && a.multiNode || len(v.Attachments) > 1
	publishContext := map[string]string{
		block.PublishDevice: attachment.Device, block.PublishSize: strconv.FormatInt(v.SizeGiB*gib, 10), block.PublishShared: strconv.FormatBool(shared),
	}
	if v.Encrypted {
		publishContext[block.PublishEncrypted] = "true"
	}
	return &csi.ControllerPublishVolumeResponse{PublishContext: publishContext}, nil
}

func attachKey(volumeID, node string) string { return "attach " + volumeID + " to " + node }

// pendingRecheck is the interval in which Nova is asked about an attachment that Cinder does not
// show.
const pendingRecheck = 5 * time.Second

// attachOperation is the state of one ControllerPublishVolume call.
type attachOperation struct {
	s              *Service
	p              *project
	volumeID, node string
	// multiNode is true if the request allows other nodes to have the volume attached too.
	multiNode bool
	// requested is true after Nova has accepted the POST of this call, pending while Nova lists the
	// volume at the server but Cinder shows no attachment, cleared after an obstacle was removed,
	// which happens once.
	requested, pending, cleared bool
	// slow is true if the volume is detaching, or is being attached to an unknown server, for
	// longer than usual.
	slow bool
	// migrated is true after the call has waited for a live migration, which it does once.
	migrated bool
	// stale is the attachment to this server that only Cinder has, or nil.
	stale *block.Attachment
	// orphans are attachments that Nova does not know.
	orphans []block.Attachment
	// holder is the other server that has the volume or that it is reserved for, if Nova was asked.
	holder block.Server
}

// facts returns what the volume alone shows.
func (a *attachOperation) facts(v block.Volume) verdict.Facts {
	f := verdict.Facts{Status: string(v.Status), Attachment: verdict.NotAttached}
	attachment, here := v.AttachedTo(a.node)
	switch {
	case here && a.stale != nil && attachment.ID == a.stale.ID:
		f.Attachment = verdict.Stale
	case here:
		f.Attachment = verdict.AttachedHere
	case a.pending:
		f.Attachment = verdict.Pending
	case len(v.Attachments) > 0 && v.Multiattach && a.multiNode:
		f.Attachment = verdict.Shared
	case len(v.Attachments) > 0:
		f.Attachment = verdict.AttachedElsewhere
	}
	return f
}

func (a *attachOperation) run(ctx context.Context, v block.Volume) (block.Volume, error) {
	v, err := a.finishDetach(ctx, v)
	if err != nil {
		return v, err
	}
	for {
		rule, facts, err := a.decide(ctx, v)
		if err != nil {
			return v, err
		}
		switch rule.Action {
		case verdict.Done:
			a.p.ambiguousAttaches.remove(v.ID, a.node)
			return v, nil
		case verdict.Act:
			err = a.attach(ctx, v)
		case verdict.Clear:
			err = a.removeBlockingAttachment(ctx, v)
		case verdict.Wait:
		default:
			err = a.refuse(rule, v)
		}
		if err != nil {
			return v, err
		}
		if v, err = a.wait(ctx, v); err != nil {
			if (a.requested || facts.Attachment == verdict.Pending) && slices.Contains(attachingStatuses, v.Status) {
				err = withRemedy(err, verdict.OfMapping(v, a.node)) // the volume does not show that it is for this server
			}
			return v, err
		}
	}
}

// wait waits until the verdict on the volume is no longer Wait. While only Nova knows the attachment, it asks Nova
// repeatedly: Nova drops the attachment if the server is deleted. A slow operation of another client ends the wait
// once, so that decide looks for the reason.
func (a *attachOperation) wait(ctx context.Context, v block.Volume) (block.Volume, error) {
	for began, seen := time.Now(), v; a.pending; {
		now, late, err := a.p.awaitVolumeFor(ctx, seen, pendingRecheck, a.settled)
		if err == nil && !late {
			return now, nil
		}
		if now.Status != "" {
			seen = now
		}
		if err == nil {
			a.pending, err = a.p.attachedInNova(ctx, a.node, a.volumeID)
		}
		if err != nil {
			return seen, mappingError(ctx, seen, a.node, began, err)
		}
	}
	others := v.Status == block.StatusDetaching || !a.requested && slices.Contains(attachingStatuses, v.Status)
	if a.slow || !others {
		return a.p.awaitVolume(ctx, a.volumeID, a.settled)
	}
	var err error
	v, a.slow, err = a.p.awaitVolumeFor(ctx, v, slowDetachAfter, a.settled)
	return v, err
}

// attachingStatuses are the statuses of a volume that is being attached. After a lost attachment
// the volume keeps them, or error_attaching, and shows no server.
var attachingStatuses = []block.Status{block.StatusReserved, block.StatusAttaching}

// decide looks up what to do. It asks Nova only about an attachment that this call has not requested, and about
// servers whose attachments prevent the operation or whose detachment does not end.
func (a *attachOperation) decide(ctx context.Context, v block.Volume) (verdict.Verdict, verdict.Facts, error) {
	facts := a.facts(v)
	rule := verdict.Decide(verdict.Publish, facts)
	if rule.Action == verdict.Done && !a.requested {
		err := a.confirmAttachment(ctx, v, &facts)
		return verdict.Decide(verdict.Publish, facts), facts, err
	}
	stuck := rule.Action == verdict.Refuse || rule.Action == verdict.Wait && a.slow
	if !stuck || a.cleared {
		return rule, facts, nil
	}
	var err error
	switch {
	case facts.Attachment == verdict.AttachedHere && a.slow:
		var server block.Server
		server, err = a.p.server(ctx, a.node)
		facts.Server = verdict.Classify(server)
	case facts.Attachment == verdict.AttachedElsewhere:
		a.orphans = v.Attachments
		a.holder, err = a.p.holder(ctx, v.Attachments)
		facts.Holder = verdict.Classify(a.holder)
	case v.Status == block.StatusErrorAttaching || slices.Contains(attachingStatuses, v.Status):
		err = a.findHolder(ctx, v, &facts)
	}
	return verdict.Decide(verdict.Publish, facts), facts, err
}

// confirmAttachment corrects the facts if Nova does not have the attachment that Cinder shows.
func (a *attachOperation) confirmAttachment(ctx context.Context, v block.Volume, facts *verdict.Facts) error {
	known, err := a.p.attachedInNova(ctx, a.node, v.ID)
	if err != nil || known {
		return err
	}
	server, err := a.p.server(ctx, a.node)
	if facts.Server = verdict.Classify(server); err != nil || facts.Server == verdict.Building { // it lists no volumes yet
		return err
	}
	here, _ := v.AttachedTo(a.node)
	a.stale, a.orphans, a.pending, facts.Attachment = &here, []block.Attachment{here}, false, verdict.Stale
	return nil
}

// findHolder finds the server for which a volume is reserved whose attachment is in progress or has
// failed. The volume itself does not show it.
func (a *attachOperation) findHolder(ctx context.Context, v block.Volume, facts *verdict.Facts) error {
	known, err := a.p.attachedInNova(ctx, a.node, v.ID)
	if err != nil {
		return err
	}
	if known {
		a.pending, facts.Attachment = v.Status == block.StatusErrorAttaching, verdict.Pending
		return nil
	}
	all, err := a.p.Attachments(ctx, v.ID)
	if err != nil && !errors.Is(err, cloud.ErrUnsupported) {
		return readError(ctx, "list the attachments of volume "+v.ID, err)
	}
	orphans, holder, err := a.p.findOrphans(ctx, v.ID, all)
	switch state := verdict.Classify(holder); {
	case err != nil:
		return err
	case len(orphans) > 0:
		a.orphans, facts.Attachment = orphans, verdict.Stale
	case holder.ID != "" && len(v.Attachments) == 0 && !a.canShare(v, state):
		a.holder, facts.Attachment, facts.Holder = holder, verdict.AttachedElsewhere, state
	}
	return nil
}

// canShare reports whether the volume may be attached to several servers, and the current holder
// will have it soon.
func (a *attachOperation) canShare(v block.Volume, holder verdict.Server) bool {
	return v.Multiattach && a.multiNode && (holder == verdict.ServerReady || holder == verdict.Building)
}

func (a *attachOperation) settled(v block.Volume) bool {
	return verdict.Decide(verdict.Publish, a.facts(v)).Action != verdict.Wait
}

// attach sends the POST, at most until Nova has accepted one.
func (a *attachOperation) attach(ctx context.Context, v block.Volume) error {
	if a.requested {
		return a.checkAttachAbandoned(ctx, v)
	}
	if err := a.p.refusedRequests.check(ctx, attachKey(v.ID, a.node)); err != nil {
		return err
	}
	a.requested = true
	err := a.p.Attach(ctx, a.node, v.ID)
	switch {
	case err == nil:
		klog.FromContext(ctx).Info("Volume is being attached", "volume", v.ID, "server", a.node)
		return nil
	case errors.Is(err, cloud.ErrNotFound):
		return a.explainNotFound(ctx, v, err)
	case isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid):
		return a.explainBusy(ctx, v, err)
	case errors.Is(err, cloud.ErrQuota):
		return withRemedy(a.attachError(ctx, err), verdict.ServerFull(a.node))
	case errors.Is(err, cloud.ErrAmbiguous): // also if the compute host does not answer Nova's API
		a.p.ambiguousAttaches.add(v.ID, a.node)
		if server, _ := a.p.server(ctx, a.node); verdict.Classify(server) == verdict.Down { // only for the advice
			return withRemedy(a.attachError(ctx, err), verdict.OfServer(server))
		}
		return withRemedy(a.attachError(ctx, err), verdict.AttachFails(a.node))
	default:
		return a.attachError(ctx, err)
	}
}

func (a *attachOperation) attachError(ctx context.Context, err error) error {
	return writeError(ctx, "attach volume "+a.volumeID+" to server "+a.node, err)
}

// checkAttachAbandoned asks Nova about an attachment that was requested and does not show: a volume with
// several servers looks free while another attachment ends.
func (a *attachOperation) checkAttachAbandoned(ctx context.Context, v block.Volume) error {
	if len(v.Attachments) > 0 && !a.pending {
		known, err := a.p.attachedInNova(ctx, a.node, v.ID)
		if err != nil {
			return err
		}
		if known {
			a.pending = true
			return nil
		}
	}
	why := a.p.failureReason(ctx, v.ID)
	if why == "" {
		why = "Nova reports no reason; see the log of the server's hypervisor. A server of the machine type q35 may have no free PCIe port (num_pcie_ports in Nova)"
	}
	err := withRemedy(aborted("Nova began to attach volume %s to server %s and gave up: %s", v.ID, a.node, why), verdict.AttachFails(a.node))
	a.p.refusedRequests.add(attachKey(v.ID, a.node), err, pauseAfterAttach, nil)
	return err
}

// checkServer reads the server after Nova has refused to attach, and returns an error if its state
// is the reason.
func (a *attachOperation) checkServer(ctx context.Context, v block.Volume, cause error) (block.Server, error) {
	server, err := a.p.serverAfterRefusal(ctx, a.node, cause)
	if err != nil {
		return server, err
	}
	facts := a.facts(v)
	facts.Server = verdict.Classify(server)
	if rule := verdict.Decide(verdict.Publish, facts); rule.Action == verdict.Refuse {
		return server, withRemedy(refusalError(rule, "volume "+v.ID, string(v.Status), "server "+a.node+" is "+string(facts.Server)), verdict.OfServer(server))
	}
	return server, nil
}

// explainNotFound returns whether the server or the volume does not exist.
func (a *attachOperation) explainNotFound(ctx context.Context, v block.Volume, cause error) error {
	if _, err := a.checkServer(ctx, v, cause); err != nil {
		return err
	}
	return a.attachError(ctx, cause)
}

// explainBusy returns why Nova refuses to attach: because of the state of the server, or because
// the volume is already attached.
func (a *attachOperation) explainBusy(ctx context.Context, v block.Volume, cause error) error {
	known, err := a.p.attachedInNova(ctx, a.node, v.ID)
	if err != nil {
		return err
	}
	if known {
		a.pending, a.requested = true, false
		return nil
	}
	server, err := a.checkServer(ctx, v, cause)
	if err != nil {
		return err
	}
	if !a.migrated && a.p.awaitLiveMigration(ctx, server) {
		a.migrated, a.requested = true, false
		return nil
	}
	remedy := verdict.OfServer(server)
	switch mapped, isMapped := errors.AsType[*block.MappedError](cause); {
	case isMapped:
		remedy = verdict.OfMapping(v, mapped.ServerIDs[0])
	case errors.Is(cause, cloud.ErrInvalid):
		remedy = verdict.NovaRefuses()
	case remedy.Text == "":
		remedy = verdict.AttachFails(a.node)
	}
	return withRemedy(aborted("attach volume %s to server %s: %v", v.ID, a.node, cause), remedy)
}

// removeBlockingAttachment removes a failed or orphaned attachment, once in a call.
func (a *attachOperation) removeBlockingAttachment(ctx context.Context, v block.Volume) error {
	if a.cleared {
		return withRemedy(aborted("volume %s is still %s after its failed attachment was removed", v.ID, v.Status), verdict.OfVolume(v))
	}
	a.cleared = true
	if !a.pending {
		return a.s.deleteOrphans(ctx, a.p, v, a.orphans)
	}
	a.pending = false
	if err := a.p.Detach(ctx, a.node, v.ID); err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return withRemedy(writeError(ctx, "remove the attachment of volume "+v.ID, err), verdict.OfMapping(v, a.node))
	}
	return nil
}

func (a *attachOperation) refuse(rule verdict.Verdict, v block.Volume) error {
	switch {
	case a.cleared && len(v.Attachments) > 0:
		return withRemedy(aborted("the attachment of volume %s to a deleted server is being removed (attached to %s)", v.ID, strings.Join(attachedServers(v), ", ")),
			verdict.OrphanStays(v.ID, v.Attachments[0].ID))
	case v.Status == block.StatusGone && a.requested: // it existed a moment ago; the next call decides
		return aborted("volume %s was being attached to server %s, but no longer exists in Cinder", v.ID, a.node)
	case v.Status == block.StatusGone:
		return status.Errorf(codes.NotFound, "volume %s: %s", v.ID, rule.Reason)
	case rule.Code == codes.NotFound:
		return volumeRefusal(rule, v, "")
	case a.cleared:
		return heldError(rule, v, block.Server{})
	case a.multiNode && !v.Multiattach && v.Status == block.StatusInUse && verdict.Classify(a.holder) == verdict.ServerReady:
		// Kubernetes has requested both attachments, so a detachment would take the volume from a running Pod.
		err := heldError(rule, v, a.holder)
		r := remedyOf(err)
		r.Text = "the volume type is not multiattach, so run all Pods of the PVC on one node, or copy the data to a PVC with a multiattach type; " +
			"`openstack volume show -c attachments " + v.ID + "` shows where it is attached"
		return withRemedy(err, r)
	default:
		return heldError(rule, v, a.holder)
	}
}
