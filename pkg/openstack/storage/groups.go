package storage

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

// Operations on groups of volumes and their snapshots
// (https://docs.openstack.org/api-ref/block-storage/v3/#generic-volume-groups-groups).
var (
	opGroupGet            = session.Operation{Name: "group_get", Method: http.MethodGet}
	opGroupList           = session.Operation{Name: "group_list", Method: http.MethodGet}
	opGroupCreate         = session.Operation{Name: "group_create", Method: http.MethodPost}
	opGroupUpdate         = session.Operation{Name: "group_update", Method: http.MethodPut}
	opGroupDelete         = session.Operation{Name: "group_delete", Method: http.MethodPost, Idempotent: true}
	opGroupSnapshotGet    = session.Operation{Name: "group_snapshot_get", Method: http.MethodGet}
	opGroupSnapshotList   = session.Operation{Name: "group_snapshot_list", Method: http.MethodGet}
	opGroupSnapshotCreate = session.Operation{Name: "group_snapshot_create", Method: http.MethodPost}
	opGroupSnapshotDelete = session.Operation{Name: "group_snapshot_delete", Method: http.MethodDelete, Idempotent: true}
)

type cinderGroup struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Type        string   `json:"group_type"`
	Zone        string   `json:"availability_zone"`
	Status      string   `json:"status"`
	VolumeTypes []string `json:"volume_types"`
	Volumes     []string `json:"volumes"`
}

func (g cinderGroup) block() block.Group {
	return block.Group{
		ID: g.ID, Name: g.Name, Description: g.Description, Type: g.Type, AvailabilityZone: g.Zone,
		Status: block.Status(g.Status), VolumeTypes: g.VolumeTypes, VolumeIDs: g.Volumes,
	}
}

type cinderGroupSnapshot struct {
	ID          string     `json:"id"`
	Name        string     `json:"name"`
	Description string     `json:"description"`
	Group       string     `json:"group_id"`
	Status      string     `json:"status"`
	CreatedAt   cinderTime `json:"created_at"`
}

func (s cinderGroupSnapshot) block() block.GroupSnapshot {
	return block.GroupSnapshot{
		ID: s.ID, Name: s.Name, Description: s.Description, GroupID: s.Group,
		Status: block.SnapshotStatus(s.Status), CreatedAt: s.CreatedAt.Time,
	}
}

// withVolumes makes Cinder include the volumes of a group (3.25).
func withVolumes() url.Values { return url.Values{"list_volume": {"true"}} }

// Group implements controller.Groups.
func (c *Client) Group(ctx context.Context, id string) (block.Group, error) {
	found, err := read[cinderGroup](ctx, c, session.Request{
		Op: opGroupGet, Service: c.cinder, Path: []string{"groups", id}, Query: withVolumes(),
	}, "group")
	return found.block(), err
}

// groupList pages by markers rather than by Cinder's links. Cinder removes former consistency groups from a page before
// it checks whether the page is full, so it can omit the link to the next page (cinder/api/v3/groups.py, _get_groups).
func (c *Client) groupList() session.Listing {
	return session.Listing{
		Op: opGroupList, Service: c.cinder, Path: []string{"groups", "detail"}, Key: "groups", Query: withVolumes(), Paging: session.ByMarkers,
	}
}

// AllGroups implements controller.Groups.
func (c *Client) AllGroups(ctx context.Context) ([]block.Group, error) {
	found, err := session.Collect[cinderGroup](ctx, c.session, c.groupList())
	return convert(found, err, cinderGroup.block)
}

// GroupsNamed implements controller.Groups.
func (c *Client) GroupsNamed(ctx context.Context, name string) ([]block.Group, error) {
	found, err := named(ctx, c, c.groupList(), name, func(g cinderGroup) string { return g.Name })
	return convert(found, err, cinderGroup.block)
}

// CreateGroup implements controller.Groups. Cinder's response has only the ID and the name, so the other fields of the
// result are copied from the request, and the status is creating.
func (c *Client) CreateGroup(ctx context.Context, wanted block.Group) (block.Group, error) {
	group := body{"group_type": wanted.Type, "volume_types": wanted.VolumeTypes}.set("name", wanted.Name).
		set("description", wanted.Description).set("availability_zone", wanted.AvailabilityZone)
	var resp struct{ Group cinderGroup }
	err := c.session.Send(ctx, session.Request{
		Op: opGroupCreate, Service: c.cinder, Path: []string{"groups"}, Body: body{"group": group}, Into: &resp,
	})
	wanted.ID, wanted.Status, wanted.VolumeIDs = resp.Group.ID, block.StatusCreating, nil
	return wanted, err
}

// SetGroupVolumes implements controller.Groups.
func (c *Client) SetGroupVolumes(ctx context.Context, id string, add, remove []string) error {
	change := body{}.set("add_volumes", strings.Join(add, ",")).set("remove_volumes", strings.Join(remove, ","))
	if len(change) == 0 {
		return nil
	}
	return c.byID(ctx, session.Request{Op: opGroupUpdate, Service: c.cinder, Path: []string{"groups", id}, Body: body{"group": change}})
}

// DeleteGroup implements controller.Groups. It never deletes volumes, so Cinder refuses to delete a group that is not
// empty.
func (c *Client) DeleteGroup(ctx context.Context, id string) error {
	if err := session.CheckID(id); err != nil {
		return &cloud.Error{Class: cloud.ErrNotFound, Request: opGroupDelete.Name, Message: err.Error()}
	}
	return c.session.Send(ctx, session.Request{
		Op: opGroupDelete, Service: c.cinder, Path: []string{"groups", id, "action"}, Body: body{"delete": body{"delete-volumes": false}},
	})
}

// GroupSnapshot implements controller.Groups.
func (c *Client) GroupSnapshot(ctx context.Context, id string) (block.GroupSnapshot, error) {
	found, err := read[cinderGroupSnapshot](ctx, c, session.Request{
		Op: opGroupSnapshotGet, Service: c.cinder, Path: []string{"group_snapshots", id},
	}, "group_snapshot")
	return found.block(), err
}

// GroupSnapshotsNamed implements controller.Groups.
func (c *Client) GroupSnapshotsNamed(ctx context.Context, name string) ([]block.GroupSnapshot, error) {
	found, err := named(ctx, c, session.Listing{
		Op: opGroupSnapshotList, Service: c.cinder, Path: []string{"group_snapshots", "detail"}, Key: "group_snapshots",
	}, name, func(s cinderGroupSnapshot) string { return s.Name })
	return convert(found, err, cinderGroupSnapshot.block)
}

// CreateGroupSnapshot implements controller.Groups. Cinder's response has only the ID and the name, so the status of
// the result is set to creating.
func (c *Client) CreateGroupSnapshot(ctx context.Context, name, groupID string) (block.GroupSnapshot, error) {
	var resp struct {
		Made cinderGroupSnapshot `json:"group_snapshot"`
	}
	err := c.session.Send(ctx, session.Request{
		Op: opGroupSnapshotCreate, Service: c.cinder, Path: []string{"group_snapshots"},
		Body: body{"group_snapshot": body{"group_id": groupID, "name": name}}, Into: &resp,
	})
	return block.GroupSnapshot{ID: resp.Made.ID, Name: name, GroupID: groupID, Status: block.SnapshotCreating}, err
}

// DeleteGroupSnapshot implements controller.Groups.
func (c *Client) DeleteGroupSnapshot(ctx context.Context, id string) error {
	return c.byID(ctx, session.Request{Op: opGroupSnapshotDelete, Service: c.cinder, Path: []string{"group_snapshots", id}})
}

// SnapshotsOfGroup implements controller.Groups. Cinder does not list
// by group snapshot (etc/cinder/resource_filters.json), so all of the project's
// snapshots are read.
func (c *Client) SnapshotsOfGroup(ctx context.Context, groupSnapshotID string) ([]block.Snapshot, error) {
	found, err := session.Select(ctx, c.session, c.snapshotList(), func(s *cinderSnapshot) bool { return s.GroupSnapshot == groupSnapshotID })
	return convert(found, err, cinderSnapshot.block)
}
