package storage

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// Operations that write volumes. Extend and retype are not idempotent, because Cinder rejects a repetition with an
// error that looks permanent. Setting metadata is idempotent.
var (
	opVolumeCreate   = session.Operation{Name: "volume_create", Method: http.MethodPost}
	opVolumeExpand   = session.Operation{Name: "volume_expand", Method: http.MethodPost}
	opVolumeRetype   = session.Operation{Name: "volume_retype", Method: http.MethodPost}
	opVolumeReset    = session.Operation{Name: "volume_reset_status", Method: http.MethodPost}
	opVolumeMetadata = session.Operation{Name: "volume_metadata_update", Method: http.MethodPost, Idempotent: true}
	opTypeList       = session.Operation{Name: "volume_type_list", Method: http.MethodGet}
)

// body holds the fields of one object in a request.
type body map[string]any

// set adds a string field unless its value is empty.
func (b body) set(key, value string) body {
	if value != "" {
		b[key] = value
	}
	return b
}

func (b body) setMetadata(metadata map[string]string) body {
	if len(metadata) > 0 {
		b["metadata"] = metadata
	}
	return b
}

// CreateVolume implements controller.Volumes. A snapshot, volume, backup or group that does not exist yields
// cloud.ErrNotFound, a type that does not exist cloud.ErrInvalid.
func (c *Client) CreateVolume(ctx context.Context, wanted block.VolumeRequest) (block.Volume, error) {
	volume := body{"size": wanted.SizeGiB}.set("name", wanted.Name).set("description", wanted.Description).
		set("volume_type", wanted.Type).set("availability_zone", wanted.AvailabilityZone).
		set("source_volid", wanted.SourceVolumeID).set("snapshot_id", wanted.SourceSnapshotID).
		set("backup_id", wanted.SourceBackupID).set("group_id", wanted.GroupID).setMetadata(wanted.Metadata)
	payload := body{"volume": volume}
	hints := map[string][]string{}
	if len(wanted.SameHost) > 0 {
		hints["same_host"] = wanted.SameHost
	}
	if len(wanted.DifferentHost) > 0 {
		hints["different_host"] = wanted.DifferentHost
	}
	if len(hints) > 0 {
		payload["OS-SCH-HNT:scheduler_hints"] = hints
	}
	service := c.cinder
	if wanted.SourceBackupID != "" {
		service = c.backups
	}
	var resp struct{ Volume cinderVolume }
	err := c.session.Send(ctx, session.Request{
		Op: opVolumeCreate, Service: service, Path: []string{"volumes"}, Into: &resp,
		BodyAt: func(minor int) (any, error) {
			if wanted.SourceBackupID != "" && minor < fromBackup {
				// An older Cinder ignores the backup and creates an empty volume.
				return nil, unsupported(opVolumeCreate, fromBackup, "creating a volume from a backup")
			}
			return payload, nil
		},
	})
	created := resp.Volume.block()
	created.SourceBackupID = wanted.SourceBackupID
	return created, withQuota(err)
}

// volumeAction sends an action, such as os-extend, for a volume.
func (c *Client) volumeAction(ctx context.Context, op session.Operation, id, action string, what any) error {
	if err := session.CheckID(id); err != nil {
		return &cloud.Error{Class: cloud.ErrNotFound, Request: op.Name, Message: err.Error()}
	}
	return c.session.Send(ctx, session.Request{
		Op: op, Service: c.cinder, Path: []string{"volumes", id, "action"}, Body: body{action: what},
	})
}

// ExtendVolume implements controller.Volumes.
func (c *Client) ExtendVolume(ctx context.Context, id string, sizeGiB int64) error {
	err := withQuota(c.volumeAction(ctx, opVolumeExpand, id, "os-extend", body{"new_size": sizeGiB}))
	var cloudErr *cloud.Error
	if !errors.As(err, &cloudErr) || !errors.Is(cloudErr.Class, cloud.ErrBusy) || !strings.HasSuffix(cloudErr.Message, "currently in-use.") {
		return err
	}
	if minor, versionErr := c.session.Minor(ctx, c.cinder); versionErr == nil && minor < extendInUse {
		return unsupported(opVolumeExpand, extendInUse, "extending an in-use volume")
	}
	return err
}

// Retype implements controller.VolumeChanger.
func (c *Client) Retype(ctx context.Context, id, volumeType string, migrate bool) error {
	policy := "never"
	if migrate {
		policy = "on-demand"
	}
	return c.volumeAction(ctx, opVolumeRetype, id, "os-retype", body{"new_type": volumeType, "migration_policy": policy})
}

// ResetError implements controller.VolumeChanger.
func (c *Client) ResetError(ctx context.Context, id string) error {
	return c.volumeAction(ctx, opVolumeReset, id, "os-reset_status", body{"status": string(block.StatusAvailable)})
}

// SetMetadata implements controller.VolumeChanger.
func (c *Client) SetMetadata(ctx context.Context, id string, metadata map[string]string) error {
	if err := session.CheckID(id); err != nil {
		return &cloud.Error{Class: cloud.ErrNotFound, Request: opVolumeMetadata.Name, Message: err.Error()}
	}
	return c.session.Send(ctx, session.Request{
		Op: opVolumeMetadata, Service: c.cinder, Path: []string{"volumes", id, "metadata"}, Body: body{"metadata": metadata},
	})
}

// Type implements controller.VolumeChanger. It lists the types that the project may use, because Cinder can get a
// single type only by ID. A matching ID takes precedence over a matching name.
func (c *Client) Type(ctx context.Context, nameOrID string) (block.Type, error) {
	type cinderType struct {
		ID    string            `json:"id"`
		Name  string            `json:"name"`
		Specs map[string]string `json:"extra_specs"`
	}
	all, err := session.Collect[cinderType](ctx, c.session, session.Listing{
		Op: opTypeList, Service: c.cinder, Path: []string{"types"}, Key: "volume_types",
	})
	if err != nil {
		return block.Type{}, err
	}
	var found block.Type
	for _, one := range all {
		if one.ID != nameOrID && one.Name != nameOrID {
			continue
		}
		// cinder/volume/volume_utils.py, is_boolean_str
		multiattach := strings.EqualFold(one.Specs["multiattach"], "<is> true")
		found = block.Type{ID: one.ID, Name: one.Name, Multiattach: multiattach, ExtraSpecs: one.Specs}
		if one.ID == nameOrID {
			break
		}
	}
	if found.ID == "" {
		return found, &cloud.Error{Class: cloud.ErrNotFound, Request: opTypeList.Name, Message: "there is no volume type " + nameOrID}
	}
	return found, nil
}
