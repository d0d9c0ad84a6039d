package storage

import (
	"context"
	"errors"
	"net/http"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// Operations on attachments
// (https://docs.openstack.org/api-ref/compute/#servers-with-volume-attachments-servers-os-volume-attachments). Attach
// and detach are not idempotent: a retry takes effect again if another client undid the first call.
var (
	opServerGet            = session.Operation{Name: "server_get", Method: http.MethodGet}
	opVolumeAttach         = session.Operation{Name: "volume_attach", Method: http.MethodPost}
	opVolumeDetach         = session.Operation{Name: "volume_detach", Method: http.MethodDelete}
	opAttachmentList       = session.Operation{Name: "volume_attachment_list", Method: http.MethodGet}
	opCinderAttachmentList = session.Operation{Name: "attachment_list", Method: http.MethodGet}
	opAttachmentDelete     = session.Operation{Name: "attachment_delete", Method: http.MethodDelete, Idempotent: true}
)

// Server implements controller.Attacher. cloud.ErrNotFound is returned only for Nova's own 404.
func (c *Client) Server(ctx context.Context, id string) (block.Server, error) {
	type novaServer struct {
		ID         string `json:"id"`
		Name       string `json:"name"`
		Status     string `json:"status"`
		Zone       string `json:"OS-EXT-AZ:availability_zone"`
		HostStatus string `json:"host_status"`
		TaskState  string `json:"OS-EXT-STS:task_state"`
		Locked     bool   `json:"locked"`
	}
	found, err := read[novaServer](ctx, c, session.Request{Op: opServerGet, Service: c.nova, Path: []string{"servers", id}}, "server")
	return block.Server{
		ID: found.ID, Name: found.Name, Status: block.ServerStatus(found.Status), AvailabilityZone: found.Zone,
		HostStatus: found.HostStatus, TaskState: found.TaskState, Locked: found.Locked,
	}, err
}

// Attach implements controller.Attacher. cloud.ErrNotFound may refer to the server or to the volume.
func (c *Client) Attach(ctx context.Context, serverID, volumeID string) error {
	err := c.session.Send(ctx, session.Request{
		Op: opVolumeAttach, Service: c.nova, Path: []string{"servers", serverID, "os-volume_attachments"},
		Body: body{"volumeAttachment": body{"volumeId": volumeID}},
	})
	if refusal, ok := errors.AsType[*cloud.Error](err); ok {
		if servers := mappedServers(refusal.Message); len(servers) > 0 {
			return &block.MappedError{ServerIDs: servers, Err: err}
		}
	}
	return markHypervisorDown(err)
}

// Detach implements controller.Attacher. cloud.ErrNotFound may refer to the server, the volume or the attachment.
func (c *Client) Detach(ctx context.Context, serverID, volumeID string) error {
	return markHypervisorDown(c.byID(ctx, session.Request{
		Op: opVolumeDetach, Service: c.nova, Path: []string{"servers", serverID, "os-volume_attachments", volumeID},
	}))
}

// ServerVolumes implements controller.Attacher.
func (c *Client) ServerVolumes(ctx context.Context, serverID string) ([]block.ServerVolume, error) {
	type attachment struct {
		ID           string `json:"volumeId"`
		AttachmentID string `json:"attachment_id"`
		Device       string `json:"device"`
	}
	found, err := session.Collect[attachment](ctx, c.session, session.Listing{
		Op: opAttachmentList, Service: c.nova, Path: []string{"servers", serverID, "os-volume_attachments"}, Key: "volumeAttachments",
		Paging: session.ByOffsets,
	})
	return convert(found, err, func(a attachment) block.ServerVolume {
		return block.ServerVolume{VolumeID: a.ID, AttachmentID: a.AttachmentID, Device: a.Device}
	})
}

// Attachments implements controller.Attacher.
func (c *Client) Attachments(ctx context.Context, volumeID string) ([]block.Attachment, error) {
	type attachment struct {
		ID       string `json:"id"`
		VolumeID string `json:"volume_id"`
		Server   string `json:"instance"`
	}
	// The list has pages, but no links (cinder/api/v3/views/attachments.py).
	l := session.Listing{Op: opCinderAttachmentList, Service: c.cinder, Path: []string{"attachments"}, Paging: session.ByMarkers}
	found, err := filtered(ctx, c, l, "volume_id", volumeID, func(a *attachment) bool { return a.VolumeID == volumeID })
	return convert(found, err, func(a attachment) block.Attachment { return block.Attachment{ID: a.ID, ServerID: a.Server} })
}

// DeleteAttachment implements controller.Attacher. If Nova still has the attachment, it returns cloud.ErrBusy.
func (c *Client) DeleteAttachment(ctx context.Context, attachmentID string) error {
	return c.byID(ctx, session.Request{Op: opAttachmentDelete, Service: c.cinder, Path: []string{"attachments", attachmentID}})
}
