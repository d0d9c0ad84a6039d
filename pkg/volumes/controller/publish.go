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
	if r.GetVolumeContext()[block.MetadataHandedOverTo] != v.HandedOverTo() {
		if err := s.checkNotHandedOver(ctx, v); err != nil {
			return nil, err
		}
	}
	op := operation{"ControllerPublishVolume", attachKey(a.volumeID, a.node), eventNotAttached, volumeSubject(v)}
	s.attachments.notePublishing(v, a.node)
	v, err = a.run(ctx, v)
	if err := s.report(ctx, op, err); err != nil {
		return nil, err
	}
	s.notePublished(ctx, v, a.node)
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

// pendingRecheck is the interval at which Nova is polled for an attachment that Cinder does not report yet.
const pendingRecheck = 5 * time.Second

// attachOperation is the state of one ControllerPublishVolume call.
type attachOperation struct {
	s              *Service
	p              *project
	volumeID, node string
	// multiNode is true if the request allows other nodes to have the volume attached too.
	multiNode bool
	// requested is true after Nova has accepted this call's attach request. pending is true while Nova lists the volume
	// on the server but Cinder reports no attachment. cleared is true after this call has removed a failed or orphaned
	// attachment, which it does at most once.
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
	// holder is the other server to which the volume is attached or for which it is reserved. It is the zero value
	// unless it was read from Nova.
	holder block.Server
}

// facts returns the facts for the decision table that are known without another call to Nova.
func (a *attachOperation) facts(v block.Volume) verdict.Facts {
	f := verdict.Facts{Status: string(v.Status), Attachment: verdict.NotAttached}
	attachment, here := v.AttachedTo(a.node)
	switch {
	case here && a.stale != nil && attachment.ID == a.stale.ID:
		f.Attachment = verdict.OnlyInCinder
	case here:
		f.Attachment = verdict.AttachedHere
	case a.pending:
		f.Attachment = verdict.OnlyInNova
	case len(v.Attachments) > 0 && v.Multiattach && a.multiNode:
		f.Attachment = verdict.SharedElsewhere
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
			if (a.requested || facts.Attachment == verdict.OnlyInNova) && slices.Contains(attachingStatuses, v.Status) {
				err = withRemedy(err, verdict.OfAttachmentOnlyInNova(v, a.node)) // the volume does not list this server yet
			}
			return v, err
		}
	}
}

// wait waits until the verdict on the volume is no longer Wait. While only Nova has the attachment, it polls Nova too,
// because Nova drops the attachment if the server is deleted. If an operation of another client is slow, it returns
// early once, so that decide can look for the reason.
func (a *attachOperation) wait(ctx context.Context, v block.Volume) (block.Volume, error) {
	for began, seen := time.Now(), v; a.pending; {
		now, timedOut, err := a.p.awaitVolumeFor(ctx, seen, pendingRecheck, a.settled)
		if err == nil && !timedOut {
			return now, nil
		}
		if now.Status != "" {
			seen = now
		}
		if err == nil {
			a.pending, err = a.p.attachedInNova(ctx, a.node, a.volumeID)
		}
		if err != nil {
			return seen, onlyInNovaError(ctx, seen, a.node, began, err)
		}
	}
	byOtherClient := v.Status == block.StatusDetaching || !a.requested && slices.Contains(attachingStatuses, v.Status)
	if a.slow || !byOtherClient {
		return a.p.awaitVolume(ctx, a.volumeID, a.settled)
	}
	var err error
	v, a.slow, err = a.p.awaitVolumeFor(ctx, v, slowDetachAfter, a.settled)
	return v, err
}

// attachingStatuses are the statuses of a volume that is being attached. If the attachment is abandoned, the volume
// stays in one of them or in error_attaching, and lists no server.
var attachingStatuses = []block.Status{block.StatusReserved, block.StatusAttaching}

// decide returns the verdict for the volume. It calls Nova only to confirm an attachment that this call has not
// requested, and to read servers whose attachments block the operation or whose detachment does not finish.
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
		facts.Server = verdict.ServerStateOf(server)
	case facts.Attachment == verdict.AttachedElsewhere:
		a.orphans = v.Attachments
		a.holder, err = a.p.holder(ctx, v.Attachments)
		facts.Holder = verdict.ServerStateOf(a.holder)
	case v.Status == block.StatusErrorAttaching || slices.Contains(attachingStatuses, v.Status):
		err = a.findHolder(ctx, v, &facts)
	}
	return verdict.Decide(verdict.Publish, facts), facts, err
}

// confirmAttachment corrects the facts if Nova does not have the attachment that Cinder reports.
func (a *attachOperation) confirmAttachment(ctx context.Context, v block.Volume, facts *verdict.Facts) error {
	known, err := a.p.attachedInNova(ctx, a.node, v.ID)
	if err != nil || known {
		return err
	}
	server, err := a.p.server(ctx, a.node)
	if facts.Server = verdict.ServerStateOf(server); err != nil || facts.Server == verdict.ServerBuilding { // it lists no volumes yet
		return err
	}
	here, _ := v.AttachedTo(a.node)
	a.stale, a.orphans, a.pending, facts.Attachment = &here, []block.Attachment{here}, false, verdict.OnlyInCinder
	return nil
}

// findHolder finds the server for which a volume is reserved while its attachment is in progress or has failed, and
// updates facts. The volume itself does not list that server.
func (a *attachOperation) findHolder(ctx context.Context, v block.Volume, facts *verdict.Facts) error {
	known, err := a.p.attachedInNova(ctx, a.node, v.ID)
	if err != nil {
		return err
	}
	if known {
		a.pending, facts.Attachment = v.Status == block.StatusErrorAttaching, verdict.OnlyInNova
		return nil
	}
	all, err := a.p.Attachments(ctx, v.ID)
	if err != nil && !errors.Is(err, cloud.ErrUnsupported) {
		return readError(ctx, "list the attachments of volume "+v.ID, err)
	}
	orphans, holder, err := a.p.findOrphans(ctx, v.ID, all)
	switch state := verdict.ServerStateOf(holder); {
	case err != nil:
		return err
	case len(orphans) > 0:
		a.orphans, facts.Attachment = orphans, verdict.OnlyInCinder
	case holder.ID != "" && len(v.Attachments) == 0 && !a.canShare(v, state):
		a.holder, facts.Attachment, facts.Holder = holder, verdict.AttachedElsewhere, state
	}
	return nil
}

// canShare reports whether the volume may be attached to several servers, and the attachment to the other server can be
// expected to finish soon.
func (a *attachOperation) canShare(v block.Volume, holder verdict.ServerState) bool {
	return v.Multiattach && a.multiNode && (holder == verdict.ServerReady || holder == verdict.ServerBuilding)
}

func (a *attachOperation) settled(v block.Volume) bool {
	return verdict.Decide(verdict.Publish, a.facts(v)).Action != verdict.Wait
}

// attach sends the attach request to Nova, unless Nova has already accepted one from this call.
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
		if server, _ := a.p.server(ctx, a.node); verdict.ServerStateOf(server) == verdict.HypervisorDown { // the server is read only to choose the remedy
			return withRemedy(a.attachError(ctx, err), verdict.OfServer(server, v))
		}
		return withRemedy(a.attachError(ctx, err), verdict.AttachFails(a.node))
	default:
		return a.attachError(ctx, err)
	}
}

func (a *attachOperation) attachError(ctx context.Context, err error) error {
	return writeError(ctx, "attach volume "+a.volumeID+" to server "+a.node, err)
}

// checkAttachAbandoned handles a volume that looks ready to attach although Nova has accepted the request. That usually
// means that Nova has abandoned the attachment, which is returned as an error. But a multiattach volume also looks that
// way when the attachment to another server finishes, so Nova is checked first.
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
	facts.Server = verdict.ServerStateOf(server)
	if rule := verdict.Decide(verdict.Publish, facts); rule.Action == verdict.Refuse {
		return server, withRemedy(refusalError(rule, "volume "+v.ID, string(v.Status), "server "+a.node+" is "+string(facts.Server)), verdict.OfServer(server, v))
	}
	return server, nil
}

// explainNotFound returns the error for a 404 from the attach request, and says so if it is the server that does not
// exist.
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
	remedy := verdict.OfServer(server, v)
	switch mapped, isMapped := errors.AsType[*block.MappedError](cause); {
	case isMapped:
		remedy = verdict.OfAttachmentOnlyInNova(v, mapped.ServerIDs[0])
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
		return withRemedy(writeError(ctx, "remove the attachment of volume "+v.ID, err), verdict.OfAttachmentOnlyInNova(v, a.node))
	}
	return nil
}

func (a *attachOperation) refuse(rule verdict.Verdict, v block.Volume) error {
	switch {
	case a.cleared && len(v.Attachments) > 0:
		return withRemedy(aborted("the attachment of volume %s to a deleted server is being removed (attached to %s)", v.ID, strings.Join(attachedServers(v), ", ")),
			verdict.OrphanNotDeleted(v.ID, v.Attachments[0].ID))
	case v.Status == block.StatusGone && a.requested: // it existed a moment ago; the next call decides
		return aborted("volume %s was being attached to server %s, but no longer exists in Cinder", v.ID, a.node)
	case v.Status == block.StatusGone:
		return status.Errorf(codes.NotFound, "volume %s: %s", v.ID, rule.Reason)
	case rule.Code == codes.NotFound:
		return volumeRefusal(rule, v, "")
	case a.cleared:
		return heldError(rule, v, block.Server{})
	case a.multiNode && !v.Multiattach && v.Status == block.StatusInUse && verdict.ServerStateOf(a.holder) == verdict.ServerReady:
		// Kubernetes has requested both attachments, so a detachment would take the volume from a running Pod.
		err := heldError(rule, v, a.holder)
		r := verdict.Remedy{GracePeriod: remedyOf(err).GracePeriod, Held: true}
		r.Text = "the volume type is not multiattach, so run all Pods of the PVC on one node, or copy the data to a PVC with a multiattach type; " +
			"`openstack volume show -c attachments " + v.ID + "` shows where it is attached"
		return withRemedy(err, r)
	default:
		return heldError(rule, v, a.holder)
	}
}
