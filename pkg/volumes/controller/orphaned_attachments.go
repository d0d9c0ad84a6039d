package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// server reads a server. One that does not exist has ServerGone.
func (p *project) server(ctx context.Context, id string) (block.Server, error) {
	server, err := p.Server(ctx, id)
	if errors.Is(err, cloud.ErrNotFound) {
		return block.Server{ID: id, Status: block.ServerGone}, nil
	}
	if err != nil {
		return block.Server{}, readError(ctx, "read server "+id, err)
	}
	return server, nil
}

// serverAfterRefusal reads a server after Nova has refused a request for it. Most projects do not see host_status, so
// only the refusal shows that the hypervisor is down.
func (p *project) serverAfterRefusal(ctx context.Context, id string, refusal error) (block.Server, error) {
	server, err := p.server(ctx, id)
	if errors.Is(refusal, cloud.ErrHypervisorDown) {
		server.HostStatus = cloud.HostStatusUnknown
	}
	return server, err
}

// holder reads the server of each attachment in order and returns the first that still exists. If all these servers
// were deleted, it returns the last. An attachment without a server ID ends the search with the zero value.
func (p *project) holder(ctx context.Context, attachments []block.Attachment) (server block.Server, err error) {
	for _, a := range attachments {
		if a.ServerID == "" {
			return block.Server{}, nil
		}
		if server, err = p.server(ctx, a.ServerID); err != nil || verdict.ServerStateOf(server) != verdict.ServerGone {
			return server, err
		}
	}
	return server, nil
}

// holderRemedy returns the remedy for a volume on which an operation is refused. holder is the server to which the
// volume is attached or for which it is reserved, or the zero value.
func holderRemedy(v block.Volume, holder block.Server) verdict.Remedy {
	switch r := verdict.OfServer(holder, v); {
	case r.Text != "":
		r.Held = true
		return r
	case holder.ID == "" || len(v.Attachments) > 0:
		return verdict.OfVolume(v)
	case verdict.ServerStateOf(holder) == verdict.ServerOffloaded:
		return verdict.OfHolder(v, block.Attachment{ServerID: holder.ID})
	default:
		return verdict.OfAttachmentOnlyInNova(v, holder.ID)
	}
}

// heldError returns the gRPC error for a refused operation on a volume, and names the server that holds the volume.
func heldError(rule verdict.Verdict, v block.Volume, holder block.Server) error {
	detail := ""
	switch {
	case len(v.Attachments) > 0:
		detail = "attached to " + cmp.Or(strings.Join(attachedServers(v), ", "), "a host outside of Nova")
	case holder.ID != "":
		detail = "reserved for server " + holder.ID
	}
	return withRemedy(refusalError(rule, "volume "+v.ID, string(v.Status), detail), holderRemedy(v, holder))
}

// onlyInNovaError returns the gRPC error for a wait that ended with err while Nova listed the volume on a server and
// Cinder reported no such attachment. began is when the wait first saw that state.
func onlyInNovaError(ctx context.Context, v block.Volume, serverID string, began time.Time, err error) error {
	if ctx.Err() == nil { // a read has failed, so the state is not known
		return err
	}
	r := verdict.OfAttachmentOnlyInNova(v, serverID)
	if r.Since.IsZero() {
		r.Since = began
	}
	what := fmt.Sprintf("Nova still lists volume %s as attached to server %s; its status in Cinder is %s", v.ID, serverID, v.Status)
	return withRemedy(readError(ctx, what, context.Cause(ctx)), r)
}

// findOrphans returns the attachments that exist in Cinder but not in Nova, and the server of one of the other
// attachments. Orphans arise because Nova reserves a volume before it calls the compute host, and does not release it
// if that call fails (nova/compute/api.py, _attach_volume). A server that is being built does not list its volumes yet,
// so its attachments are not orphans.
func (p *project) findOrphans(ctx context.Context, volumeID string, all []block.Attachment) (orphans []block.Attachment, holder block.Server, err error) {
	for _, a := range all {
		if a.ServerID == "" {
			continue
		}
		server, err := p.server(ctx, a.ServerID)
		if err != nil {
			return nil, block.Server{}, err
		}
		state := verdict.ServerStateOf(server)
		known := state == verdict.ServerBuilding
		if state != verdict.ServerGone && !known {
			if known, err = p.attachedInNova(ctx, a.ServerID, volumeID); err != nil {
				return nil, block.Server{}, err
			}
		}
		if known {
			holder = server
		} else {
			orphans = append(orphans, a)
		}
	}
	return orphans, holder, nil
}

// holders returns the IDs of the servers to which the volume is attached or is being attached. The latter do not appear
// in the volume itself. They come from Cinder's list of attachments, and from attach requests whose response was lost.
func (p *project) attachedOrAttachingServers(ctx context.Context, v block.Volume) ([]string, error) {
	ids := attachedServers(v)
	if v.Status == block.StatusGone {
		return ids, nil
	}
	all, err := p.Attachments(ctx, v.ID)
	if err != nil && !errors.Is(err, cloud.ErrUnsupported) {
		return nil, readError(ctx, "list the attachments of volume "+v.ID, err)
	}
	for _, a := range all {
		ids = append(ids, a.ServerID)
	}
	ids = slices.Sorted(slices.Values(append(ids, p.ambiguousAttaches.servers(v.ID)...)))
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == "" }), nil
}

// attachedInNova reports whether Nova has the volume attached to the server. A server that does not
// exist has no volumes.
func (p *project) attachedInNova(ctx context.Context, serverID, volumeID string) (bool, error) {
	listed, err := p.ServerVolumes(ctx, serverID)
	if errors.Is(err, cloud.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, readError(ctx, "read the volumes of server "+serverID, err)
	}
	for _, a := range listed {
		if a.VolumeID == volumeID {
			return true, nil
		}
	}
	return false, nil
}

// deleteOrphans deletes attachments in Cinder that the caller has just found to be missing in Nova. Cinder checks with
// Nova again, and refuses if the server still has the volume (cinder/volume/api.py, attachment_deletion_allowed).
func (s *Service) deleteOrphans(ctx context.Context, p *project, v block.Volume, orphans []block.Attachment) error {
	for _, a := range orphans {
		if a.ID == "" {
			return withRemedy(aborted("volume %s is attached to server %s, which no longer exists in Nova, and Cinder does not show the ID of the attachment", v.ID, a.ServerID),
				verdict.OrphanNotDeleted(v.ID, a.ID))
		}
		if err := p.DeleteAttachment(ctx, a.ID); err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return withRemedy(writeError(ctx, "delete the attachment of volume "+v.ID+" to server "+a.ServerID+", which no longer exists in Nova", err),
				verdict.OrphanNotDeleted(v.ID, a.ID))
		}
		s.recordEvent(ctx, volumeSubject(v), eventOrphan, a.ID, fmt.Sprintf("Volume %s was still attached to server %s, which no longer exists in Nova. The attachment was removed", v.ID, a.ServerID))
	}
	return nil
}
