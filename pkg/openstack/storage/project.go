package storage

import (
	"context"
	"net/http"
	"net/url"

	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

var (
	opLimits      = session.Operation{Name: "limits_get", Method: http.MethodGet, Optional: true}
	opMessageList = session.Operation{Name: "message_list", Method: http.MethodGet, Optional: true}
)

// Limits implements controller.Project.
func (c *Client) Limits(ctx context.Context) (block.Limits, error) {
	var resp struct {
		Limits struct {
			Absolute struct {
				Volumes             int64 `json:"maxTotalVolumes"`
				VolumesUsed         int64 `json:"totalVolumesUsed"`
				Gigabytes           int64 `json:"maxTotalVolumeGigabytes"`
				GigabytesUsed       int64 `json:"totalGigabytesUsed"`
				Backups             int64 `json:"maxTotalBackups"`
				BackupsUsed         int64 `json:"totalBackupsUsed"`
				BackupGigabytes     int64 `json:"maxTotalBackupGigabytes"`
				BackupGigabytesUsed int64 `json:"totalBackupGigabytesUsed"`
			}
		}
	}
	absolute := &resp.Limits.Absolute
	absolute.Backups, absolute.BackupGigabytes = -1, -1 // unlimited, unless the response has them
	err := c.session.Send(ctx, session.Request{Op: opLimits, Service: c.cinder, Path: []string{"limits"}, Into: &resp})
	return block.Limits{
		MaxVolumes: absolute.Volumes, UsedVolumes: absolute.VolumesUsed,
		MaxGigabytes: absolute.Gigabytes, UsedGigabytes: absolute.GigabytesUsed,
		MaxBackups: absolute.Backups, UsedBackups: absolute.BackupsUsed,
		MaxBackupGigabytes: absolute.BackupGigabytes, UsedBackupGigabytes: absolute.BackupGigabytesUsed,
	}, err
}

// Messages implements controller.Project.
func (c *Client) Messages(ctx context.Context, resourceID string) ([]block.Message, error) {
	type message struct {
		ID       string `json:"id"`
		Resource string `json:"resource_uuid"`
		Text     string `json:"user_message"`
		Event    string `json:"event_id"`
	}
	all, err := filtered(ctx, c, session.Listing{
		Op: opMessageList, Service: c.cinder, Path: []string{"messages"},
		Query: url.Values{"sort": {"created_at:desc"}},
	}, "resource_uuid", resourceID, func(m *message) bool { return m.Resource == resourceID })
	if isNotFoundOrUnsupported(err) {
		return nil, nil
	}
	return convert(all, err, func(m message) block.Message {
		return block.Message{ResourceID: m.Resource, Text: m.Text, EventID: m.Event}
	})
}
