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
	"underlay/internal/hypervisor"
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
	if errors.Is(refusal, hypervisor.ErrDown) {
		server.HostStatus = hypervisor.StatusUnknown
	}
	return server, err
}

// holder returns the first server of the attachments that exists, or the last if all are gone. It
// is the zero value if an attachment has no server.
func (p *project) holder(ctx context.Context, attachments []block.Attachment) (server block.Server, err error) {
	for _, a := range attachments {
		if a.ServerID == "" {
			return block.Server{}, nil
		}
		if server, err = p.server(ctx, a.ServerID); err != nil || verdict.Classify(server) != verdict.Gone {
			return server, err
		}
	}
	return server, nil
}

// holderRemedy returns the way out for a volume that is refused. holder is the server that has it
// or that it is reserved for, or the zero value.
func holderRemedy(v block.Volume, holder block.Server) verdict.Remedy {
	switch r := verdict.OfServer(holder); {
	case r.Text != "":
		r.Held = true
		return r
	case holder.ID == "" || len(v.Attachments) > 0:
		return verdict.OfVolume(v)
	case verdict.Classify(holder) == verdict.Offloaded:
		return verdict.OfHolder(v, block.Attachment{ServerID: holder.ID})
	default:
		return verdict.OfMapping(v, holder.ID)
	}
}

// heldError returns the status for a volume that is refused, with the server that has it.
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

// mappingError returns the status for a wait that ends with err while Nova lists the volume at a
// server and Cinder shows no such attachment. The wait has seen that since began.
func mappingError(ctx context.Context, v block.Volume, serverID string, began time.Time, err error) error {
	if ctx.Err() == nil { // a read has failed, so the state is not known
		return err
	}
	r := verdict.OfMapping(v, serverID)
	if r.Since.IsZero() {
		r.Since = began
	}
	what := fmt.Sprintf("Nova still lists volume %s as attached to server %s; its status in Cinder is %s", v.ID, serverID, v.Status)
	return withRemedy(readError(ctx, what, context.Cause(ctx)), r)
}

// findOrphans returns the attachments that Nova does not know. Nova reserves a volume before it
// asks the compute host and does not release it if that fails (nova/compute/api.py,
// _attach_volume). Of the other attachments, it returns one server. A server that is being built
// does not list its volumes yet and counts as a holder.
func (p *project) findOrphans(ctx context.Context, volumeID string, all []block.Attachment) (orphans []block.Attachment, holder block.Server, err error) {
	for _, a := range all {
		if a.ServerID == "" {
			continue
		}
		server, err := p.server(ctx, a.ServerID)
		if err != nil {
			return nil, block.Server{}, err
		}
		state := verdict.Classify(server)
		known := state == verdict.Building
		if state != verdict.Gone && !known {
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

// holders returns the servers that have the volume or are about to get it. Cinder shows the latter
// only in its attachments, and ambiguous requests nowhere.
func (p *project) holders(ctx context.Context, v block.Volume) ([]string, error) {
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

// deleteOrphans deletes attachments in Cinder that Nova does not know. The caller has just asked
// Nova. Cinder asks it again and refuses if Nova still has the volume (cinder/volume/api.py,
// attachment_deletion_allowed).
func (s *Service) deleteOrphans(ctx context.Context, p *project, v block.Volume, orphans []block.Attachment) error {
	for _, a := range orphans {
		if a.ID == "" {
			return withRemedy(aborted("volume %s is attached to server %s, which no longer exists in Nova, and Cinder does not show the ID of the attachment", v.ID, a.ServerID),
				verdict.OrphanStays(v.ID, a.ID))
		}
		if err := p.DeleteAttachment(ctx, a.ID); err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return withRemedy(writeError(ctx, "delete the attachment of volume "+v.ID+" to server "+a.ServerID+", which no longer exists in Nova", err),
				verdict.OrphanStays(v.ID, a.ID))
		}
		s.recordEvent(ctx, volumeSubject(v), eventOrphan, a.ID, fmt.Sprintf("Volume %s was still attached to server %s, which no longer exists in Nova. The attachment was removed", v.ID, a.ServerID))
	}
	return nil
}
