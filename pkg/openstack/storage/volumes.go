package storage

import (
	"cmp"
	"context"
	"net/http"

	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// Operations on volumes (https://docs.openstack.org/api-ref/block-storage/v3/#volumes-volumes).
var (
	opVolumeGet    = session.Operation{Name: "volume_get", Method: http.MethodGet}
	opVolumeList   = session.Operation{Name: "volume_list", Method: http.MethodGet}
	opVolumeDelete = session.Operation{Name: "volume_delete", Method: http.MethodDelete, Idempotent: true}
)

// sourceBackup is the key under which Cinder records the backup that a volume was created from, once that is done
// (cinder/backup/manager.py, _finish_restore). No field of the volume shows it.
const sourceBackup = "src_backup_id"

// cinderVolume has the fields of a volume that we read.
type cinderVolume struct {
	ID           string            `json:"id"`
	Name         string            `json:"name"`
	Description  string            `json:"description"`
	Status       string            `json:"status"`
	Size         int64             `json:"size"`
	Type         string            `json:"volume_type"`
	Zone         string            `json:"availability_zone"`
	SourceVolume string            `json:"source_volid"`
	Snapshot     string            `json:"snapshot_id"`
	Encrypted    bool              `json:"encrypted"`
	Multiattach  bool              `json:"multiattach"`
	Group        string            `json:"group_id"`
	Metadata     map[string]string `json:"metadata"`
	CreatedAt    cinderTime        `json:"created_at"`
	UpdatedAt    cinderTime        `json:"updated_at"`
	// Both fields have the same value, and are shown only to administrators or as the policy allows.
	Migration   string `json:"migration_status"`
	Migstat     string `json:"os-vol-mig-status-attr:migstat"`
	Attachments []struct {
		ID     string `json:"attachment_id"`
		Server string `json:"server_id"`
		Device string `json:"device"`
		Host   string `json:"host_name"`
	} `json:"attachments"`
}

func (v cinderVolume) block() block.Volume {
	out := block.Volume{
		ID: v.ID, Name: v.Name, Description: v.Description, Status: block.Status(v.Status), SizeGiB: v.Size, Type: v.Type,
		AvailabilityZone: v.Zone, SourceVolumeID: v.SourceVolume, SourceSnapshotID: v.Snapshot, SourceBackupID: v.Metadata[sourceBackup],
		Encrypted: v.Encrypted, Multiattach: v.Multiattach, GroupID: v.Group,
		MigrationStatus: cmp.Or(v.Migration, v.Migstat), Metadata: v.Metadata, CreatedAt: v.CreatedAt.Time, UpdatedAt: v.UpdatedAt.Time,
	}
	for _, a := range v.Attachments {
		out.Attachments = append(out.Attachments, block.Attachment{ID: a.ID, ServerID: a.Server, Device: a.Device, Host: a.Host})
	}
	return out
}

func volumeName(v cinderVolume) string { return v.Name }

func (c *Client) volumeList() session.Listing {
	return session.Listing{Op: opVolumeList, Service: c.cinder, Path: []string{"volumes", "detail"}, Key: "volumes"}
}

// Volume implements controller.Volumes.
func (c *Client) Volume(ctx context.Context, id string) (block.Volume, error) {
	found, err := read[cinderVolume](ctx, c, session.Request{Op: opVolumeGet, Service: c.cinder, Path: []string{"volumes", id}}, "volume")
	return found.block(), err
}

// VolumesNamed implements controller.Volumes.
func (c *Client) VolumesNamed(ctx context.Context, name string) ([]block.Volume, error) {
	found, err := named(ctx, c, c.volumeList(), name, volumeName)
	return convert(found, err, cinderVolume.block)
}

// VolumePage implements controller.Volumes. A marker that no longer exists yields cloud.ErrNotFound.
func (c *Client) VolumePage(ctx context.Context, marker string, limit int) ([]block.Volume, string, error) {
	found, next, err := page[cinderVolume](ctx, c, c.volumeList(), marker, limit)
	out, err := convert(found, err, cinderVolume.block)
	return out, next, err
}

// DeleteVolume implements controller.Volumes. The deletion is asynchronous.
func (c *Client) DeleteVolume(ctx context.Context, id string) error {
	return c.byID(ctx, session.Request{Op: opVolumeDelete, Service: c.cinder, Path: []string{"volumes", id}})
}
