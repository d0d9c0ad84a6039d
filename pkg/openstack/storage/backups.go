package storage

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// Operations on backups (https://docs.openstack.org/api-ref/block-storage/v3/#backups-backups).
var (
	opBackupGet    = session.Operation{Name: "backup_get", Method: http.MethodGet}
	opBackupList   = session.Operation{Name: "backup_list", Method: http.MethodGet}
	opBackupCreate = session.Operation{Name: "backup_create", Method: http.MethodPost}
	opBackupDelete = session.Operation{Name: "backup_delete", Method: http.MethodDelete, Idempotent: true}
	// A restore is not idempotent, because repeating it would overwrite the volume again.
	opBackupRestore = session.Operation{Name: "backup_restore", Method: http.MethodPost, Optional: true}
)

type cinderBackup struct {
	ID          string            `json:"id"`
	Name        string            `json:"name"`
	Description string            `json:"description"`
	Volume      string            `json:"volume_id"`
	Snapshot    string            `json:"snapshot_id"`
	Status      string            `json:"status"`
	Size        int64             `json:"size"`
	Zone        string            `json:"availability_zone"`
	FailReason  string            `json:"fail_reason"`
	Metadata    map[string]string `json:"metadata"`
	CreatedAt   cinderTime        `json:"created_at"`
	UpdatedAt   cinderTime        `json:"updated_at"`
	Incremental bool              `json:"is_incremental"`
	DataAt      cinderTime        `json:"data_timestamp"`
	KeyID       string            `json:"encryption_key_id"`
	ObjectCount *int              `json:"object_count"`
}

func (b cinderBackup) block() block.Backup {
	out := block.Backup{
		ID: b.ID, Name: b.Name, Description: b.Description, VolumeID: b.Volume, SnapshotID: b.Snapshot,
		Status: block.SnapshotStatus(b.Status), SizeGiB: b.Size, AvailabilityZone: b.Zone, FailReason: b.FailReason,
		Metadata: b.Metadata, CreatedAt: b.CreatedAt.Time, UpdatedAt: b.UpdatedAt.Time, Incremental: b.Incremental, DataAt: b.DataAt.Time,
		HasKey: b.KeyID != "",
	}
	out.NoObjects = out.IsComplete() && b.ObjectCount != nil && *b.ObjectCount == 0
	return out
}

func (c *Client) backupList() session.Listing {
	return session.Listing{Op: opBackupList, Service: c.backups, Path: []string{"backups", "detail"}, Key: "backups"}
}

// Backup implements controller.Backups.
func (c *Client) Backup(ctx context.Context, id string) (block.Backup, error) {
	found, err := read[cinderBackup](ctx, c, session.Request{Op: opBackupGet, Service: c.backups, Path: []string{"backups", id}}, "backup")
	return found.block(), err
}

// BackupsNamed implements controller.Backups.
func (c *Client) BackupsNamed(ctx context.Context, name string) ([]block.Backup, error) {
	found, err := named(ctx, c, c.backupList(), name, func(b cinderBackup) string { return b.Name })
	return convert(found, err, cinderBackup.block)
}

// BackupPage implements controller.Backups.
func (c *Client) BackupPage(ctx context.Context, volumeID, marker string, limit int) ([]block.Backup, string, error) {
	found, next, err := pageOfVolume(ctx, c, c.backupList(), volumeID, marker, limit, func(b cinderBackup) string { return b.Volume })
	out, err := convert(found, err, cinderBackup.block)
	return out, next, err
}

// NewestBackups implements controller.Backups.
func (c *Client) NewestBackups(ctx context.Context, limit int) (backups []block.Backup, more bool, err error) {
	list := c.backupList()
	list.Query = url.Values{"sort": {"created_at:desc"}, "limit": {strconv.Itoa(limit)}}
	found, next, err := session.ListPage[cinderBackup](ctx, c.session, list)
	slices.Reverse(found)
	backups, err = convert(found, err, cinderBackup.block)
	return backups, next != nil, err
}

// BackupMicroversion implements controller.Backups. For example, it returns 59 for OpenStack Train.
func (c *Client) BackupMicroversion(ctx context.Context) (int, error) {
	return c.session.Renegotiate(ctx, c.backups)
}

// CreateBackup implements controller.Backups. Cinder's response has only the ID and the name, so the other fields of
// the result are copied from the request, and the status is creating.
//
// Before microversion 3.43 it returns cloud.ErrUnsupported, because Cinder stores no backup metadata, without which the
// backup cannot be found again. Before 3.51 the zone is not sent.
func (c *Client) CreateBackup(ctx context.Context, wanted block.BackupRequest) (block.Backup, error) {
	var resp struct{ Backup cinderBackup }
	err := c.session.Send(ctx, session.Request{
		Op: opBackupCreate, Service: c.backups, Path: []string{"backups"}, Into: &resp,
		BodyAt: func(minor int) (any, error) {
			if minor < backupMetadata {
				return nil, unsupported(opBackupCreate, backupMetadata, "storing metadata on a backup")
			}
			backup := body{"volume_id": wanted.VolumeID, "force": wanted.Force}.set("name", wanted.Name).
				set("description", wanted.Description).set("snapshot_id", wanted.SnapshotID).setMetadata(wanted.Metadata)
			if wanted.Incremental {
				backup["incremental"] = true
			}
			if minor >= backupZone {
				backup.set("availability_zone", wanted.AvailabilityZone)
			}
			return body{"backup": backup}, nil
		},
	})
	return block.Backup{
		ID: resp.Backup.ID, Name: wanted.Name, Description: wanted.Description, VolumeID: wanted.VolumeID, SnapshotID: wanted.SnapshotID,
		Status: block.SnapshotCreating, AvailabilityZone: wanted.AvailabilityZone, Metadata: wanted.Metadata,
	}, withQuota(err)
}

// RestoreBackup implements controller.Backups. When it returns, the volume has the status restoring-backup, or the
// restore has already ended.
func (c *Client) RestoreBackup(ctx context.Context, backupID, volumeID string) error {
	if err := cmp.Or(session.CheckID(backupID), session.CheckID(volumeID)); err != nil {
		return &cloud.Error{Class: cloud.ErrNotFound, Request: opBackupRestore.Name, Message: err.Error()}
	}
	return c.session.Send(ctx, session.Request{
		Op: opBackupRestore, Service: c.backups, Path: []string{"backups", backupID, "restore"}, Body: body{"restore": body{"volume_id": volumeID}},
	})
}

// RulesAllowRestore implements controller.Backups. It checks the access rules in the current token.
func (c *Client) RulesAllowRestore(ctx context.Context) bool {
	identity, err := c.session.Identity(ctx)
	return err != nil || identity.Allows == nil || identity.Allows(http.MethodPost, "/v3/"+identity.Project+"/backups/ID/restore")
}

// DeleteBackup implements controller.Backups. The deletion is asynchronous.
func (c *Client) DeleteBackup(ctx context.Context, id string) error {
	return c.byID(ctx, session.Request{Op: opBackupDelete, Service: c.backups, Path: []string{"backups", id}})
}
