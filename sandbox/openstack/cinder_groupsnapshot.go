package openstack

import (
	"net/http"
	"time"
)

// Group snapshots since 3.14, as cinder/api/v3/group_snapshots.py and
// cinder/group/api.py (create_group_snapshot) have them.

func (c *cinder) registerGroupSnapshots(t routeTable) {
	list := cinderList[*cinderGroupSnapshot]{
		cloud: c.cloud, links: "group_snapshot_links",
		name: "group_snapshots", what: "GroupSnapshot", table: &c.groupSnapshots,
		brief: groupSnapshotBrief, detail: c.groupSnapshotDetail,
		filters: map[string]func(*cinderGroupSnapshot) string{"group_id": func(n *cinderGroupSnapshot) string { return n.groupID }},
	}
	c.on(t, "POST /group_snapshots", 14, http.StatusAccepted, c.createGroupSnapshot)
	c.on(t, "GET /group_snapshots", 14, http.StatusOK, list.serve)
	c.on(t, "GET /group_snapshots/detail", 14, http.StatusOK, list.serve)
	c.on(t, "GET /group_snapshots/{id}", 14, http.StatusOK, c.oneGroupSnapshot(func(r *request, n *cinderGroupSnapshot) (any, error) {
		return map[string]any{"group_snapshot": c.groupSnapshotDetail(r, n)}, nil
	}))
	c.on(t, "DELETE /group_snapshots/{id}", 14, http.StatusAccepted, c.oneGroupSnapshot(c.deleteGroupSnapshot))
	c.on(t, "POST /group_snapshots/{id}/action", 19, http.StatusAccepted, c.oneGroupSnapshot(c.resetGroupSnapshot))
}

func (c *cinder) oneGroupSnapshot(run func(r *request, n *cinderGroupSnapshot) (any, error)) cinderOperation {
	return func(r *request) (any, error) {
		n, err := c.groupSnapshots.visible(r, "GroupSnapshot", r.Vars["id"])
		if err != nil {
			return nil, err
		}
		return run(r, n)
	}
}

func groupSnapshotBrief(_ *request, n *cinderGroupSnapshot) map[string]any {
	return map[string]any{"id": n.ID, "name": nullable(n.Name)}
}

func (c *cinder) groupSnapshotDetail(r *request, n *cinderGroupSnapshot) map[string]any {
	view := map[string]any{
		"id": n.ID, "name": nullable(n.Name), "description": nullable(n.Description), "group_id": n.groupID, "status": n.Status,
		"created_at": cinderTime(n.Created), "group_type_id": nil,
	}
	if g := c.groups.byID[n.groupID]; g != nil {
		view["group_type_id"] = g.kind.ID
	}
	if r.since(58) {
		view["project_id"] = n.ProjectID
	}
	return view
}

// partsOf are the snapshots of a group snapshot.
func (c *cinder) partsOf(n *cinderGroupSnapshot) []*cinderSnapshot {
	return c.snapshots.where(func(part *cinderSnapshot) bool { return part.groupSnapshotID == n.ID })
}

func (c *cinder) createGroupSnapshot(r *request) (any, error) {
	var wanted struct {
		GroupID     string  `json:"group_id"`
		Name        *string `json:"name"`
		Description *string `json:"description"`
	}
	if err := r.decode("group_snapshot", &wanted); err != nil || wanted.GroupID == "" {
		return nil, badCinderField("group_snapshot", "'group_id' is a required property")
	}
	g, err := c.groups.visible(r, "Group", wanted.GroupID)
	if err != nil {
		return nil, err
	}
	volumes := c.volumesOf(g)
	if err := c.mayTakeGroup(g, volumes); err != nil {
		return nil, err
	}
	n := &cinderGroupSnapshot{cinderBase: c.newBase(g.ProjectID, r.Token.UserID, cinderCreating), groupID: g.ID}
	n.Name, n.Description = given(wanted.Name), given(wanted.Description)
	c.groupSnapshots.add(n)
	for i, v := range volumes {
		part, err := c.take(v, n.Name, n.ID, r)
		if err != nil {
			c.dropGroupSnapshot(n)
			return nil, err
		}
		// The parts become available with the whole.
		c.forgetWork(part)
		delay := c.pace.Snapshot
		if c.ceph { // RBD has no group snapshots, so Cinder takes them one by one
			delay = delay * time.Duration(i+1) / time.Duration(len(volumes))
		}
		c.later(part, delay, func() { part.content = v.content })
	}
	c.later(n, c.pace.Snapshot, func() {
		status := cinderAvailable
		if reason, failed := c.fails(CreateGroupSnapshot); failed {
			status = cinderFailed
			c.addUserMessage(n.ProjectID, "GROUP_SNAPSHOT", n.ID, eventOther, reason, r.RequestID)
		}
		for _, part := range c.partsOf(n) {
			c.transitionTo(part, status)
		}
		c.transitionTo(n, status)
	})
	return map[string]any{"group_snapshot": groupSnapshotBrief(r, n)}, nil
}

func (c *cinder) mayTakeGroup(g *cinderGroup, volumes []*cinderVolume) error {
	switch {
	case g.Status != cinderAvailable:
		return cinderErrorf(http.StatusBadRequest, "Invalid Group: Group status must be available, but the current status is: ", g.Status, ".")
	case len(volumes) == 0:
		return cinderErrorf(http.StatusBadRequest, "Invalid Group: The group ", g.ID, " has no volumes, so there is nothing to take a snapshot of.")
	}
	size := 0
	for _, v := range volumes {
		if err := c.mayTakeSnapshot(v, true); err != nil {
			return err
		}
		size += v.size
	}
	if err := c.checkCount(g.ProjectID, "snapshots", "SnapshotLimitExceeded", len(volumes)); err != nil {
		return err
	}
	return c.checkGigabytes(g.ProjectID, size)
}

func (c *cinder) deleteGroupSnapshot(_ *request, n *cinderGroupSnapshot) (any, error) {
	if n.Status != cinderAvailable && n.Status != cinderFailed {
		return nil, cinderErrorf(http.StatusBadRequest, "Invalid group snapshot: GroupSnapshot status must be available or error")
	}
	c.transitionTo(n, cinderDeleting)
	for _, part := range c.partsOf(n) {
		c.transitionTo(part, cinderDeleting)
	}
	c.later(n, c.pace.Snapshot, func() { c.dropGroupSnapshot(n) })
	return accepted(nil)
}

// resetGroupSnapshot is an admin's. It leaves the parts as they are (cinder/group/api.py, reset_group_snapshot_status).
func (c *cinder) resetGroupSnapshot(r *request, n *cinderGroupSnapshot) (any, error) {
	var wanted struct {
		Status string `json:"status"`
	}
	if err := r.decode("reset_status", &wanted); err != nil || wanted.Status == "" {
		return nil, badCinderField("reset_status", "'status' is a required property")
	}
	if !r.Token.Admin {
		return nil, cinderPolicy("group:reset_group_snapshot_status")
	}
	c.forgetWork(n)
	c.transitionTo(n, wanted.Status)
	return accepted(nil)
}

// dropGroupSnapshot takes a group snapshot away with its parts.
func (c *cinder) dropGroupSnapshot(n *cinderGroupSnapshot) {
	for _, part := range c.partsOf(n) {
		c.dropSnapshot(part)
	}
	c.groupSnapshots.remove(n.ID)
}
