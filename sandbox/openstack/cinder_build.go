package openstack

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
)

// How a volume comes to be: the scheduler finds a backend
// (cinder/scheduler/filters/affinity_filter.py), whose manager makes it
// (cinder/volume/manager.py create_volume).

// cinderBackend is a pool that holds volumes, as "host@backend#pool".
type cinderBackend struct{ host, zone string }

// cinderHints are scheduler hints: ids of volumes.
type cinderHints struct{ same, different []string }

var uuidText = regexp.MustCompile(`^[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}$`)

// readHints reads OS-SCH-HNT:scheduler_hints (cinder/api/schemas/scheduler_hints.py).
func readHints(r *request) (cinderHints, error) {
	var sent map[string]json.RawMessage
	var hints cinderHints
	if err := r.decode("OS-SCH-HNT:scheduler_hints", &sent); err != nil {
		return hints, badCinderField("scheduler_hints", "it is not an object")
	}
	for _, hint := range []struct {
		key  string
		into *[]string
	}{{"same_host", &hints.same}, {"different_host", &hints.different}} {
		raw, found := sent[hint.key]
		if !found {
			continue
		}
		var one string
		if json.Unmarshal(raw, &one) == nil {
			*hint.into = []string{one}
		} else if json.Unmarshal(raw, hint.into) != nil {
			return hints, badCinderField(hint.key, string(raw)+" is not valid under any of the given schemas")
		}
		if slices.ContainsFunc(*hint.into, func(id string) bool { return !uuidText.MatchString(id) }) {
			return hints, badCinderField(hint.key, string(raw)+" is not a 'uuid'")
		}
	}
	return hints, nil
}

// hostsOf are the backends of volumes.
func (c *cinder) hostsOf(ids []string) []string {
	var hosts []string
	for _, id := range ids {
		if v := c.volumes.byID[id]; v != nil && v.host != "" {
			hosts = append(hosts, v.host)
		}
	}
	return hosts
}

// schedule finds the backend with the fewest volumes; "" if there is none.
func (c *cinder) schedule(v *cinderVolume, hints cinderHints) string {
	same, different := c.hostsOf(hints.same), c.hostsOf(hints.different)
	best, fewest := "", 0
	for _, backend := range c.backends {
		if backend.zone != v.zone || v.kind.hasNoBackend() || slices.Contains(different, backend.host) ||
			len(hints.same) > 0 && !slices.Contains(same, backend.host) {
			continue
		}
		load := 0
		for _, other := range c.volumes.rows {
			if other.host == backend.host {
				load++
			}
		}
		if best == "" || load < fewest {
			best, fewest = backend.host, load
		}
	}
	return best
}

// build lets a volume come to be.
func (c *cinder) build(v *cinderVolume, hints cinderHints, requestID string) {
	if v.host = c.schedule(v, hints); v.host == "" {
		c.later(v, c.pace.Create/2, func() {
			c.transitionTo(v, cinderFailed)
			c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventNoBackend, noBackend, requestID)
		})
		return
	}
	var content string
	var found bool
	c.later(v, c.pace.Create/2, func() {
		if content, found = c.sourceContent(v); v.imageID != "" {
			c.transitionTo(v, "downloading")
		}
	})
	duration := c.pace.Create
	if v.snapshotID != "" {
		duration += c.snapshotCopyTime
	}
	c.later(v, duration, func() {
		b := c.backups.byID[v.backupID]
		switch reason, failed := c.fails(CreateVolume); {
		case failed, !found, v.backupID != "" && (b == nil || c.noBackupService):
			c.transitionTo(v, cinderFailed)
			c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventCreateFailed, reason, requestID)
			if reason != "" { // the scheduler tries again, and has nowhere left
				c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventNoBackend, noBackend, requestID)
			}
		case b != nil: // the volume stays "creating"
			c.restore(cinderRestore{backup: b, volume: v, skipZeros: c.version.skipsZeros(), requestID: requestID})
		default:
			v.content = content
			c.transitionTo(v, cinderAvailable)
		}
	})
}

// sourceContent reads the snapshot or volume from which a volume is created. The API does not keep
// it from being deleted before that.
func (c *cinder) sourceContent(v *cinderVolume) (content string, found bool) {
	if n := c.snapshots.byID[v.snapshotID]; n != nil {
		return n.content, true
	}
	if source := c.volumes.byID[v.sourceID]; source != nil {
		return source.content, true
	}
	return "", v.snapshotID == "" && v.sourceID == ""
}

// noBackend is the scheduler's message to the user.
const noBackend = "schedule allocate volume:Could not find any available weighted backend."

// The events of user messages (cinder/message/message_field.py): the action and
// the detail.
const (
	eventNoBackend    = "VOLUME_VOLUME_001_003"
	eventCreateFailed = "VOLUME_VOLUME_003_002"
	eventExtendFailed = "VOLUME_VOLUME_006_008"
	eventAttachFailed = "VOLUME_VOLUME_002_007"
	eventOther        = "VOLUME_VOLUME_004_001"
)

// deleteVolume is cinder/volume/api.py delete.
func (c *cinder) deleteVolume(r *request, v *cinderVolume) (any, error) {
	cascade, force := isYes(r.Query.Get("cascade")), isYes(r.Query.Get("force"))
	if force && !r.Token.Admin {
		return nil, cinderPolicy("volume:force_delete")
	}
	return accepted(c.beginDelete(v, cascade, force))
}

func isYes(word string) bool { return slices.Contains(trueStrings, word) || word == "True" }

// beginDelete checks whether a volume may be deleted and lets it go.
func (c *cinder) beginDelete(v *cinderVolume, cascade, force bool) error {
	statuses := []string{cinderAvailable, cinderFailed, cinderBadRestore, cinderBadExtend, "error_managing"}
	snapshots := c.snapshotsOf(v)
	attached := slices.ContainsFunc(c.attachmentsOf(v), func(a *cinderAttachment) bool { return a.Status == cinderAttached })
	deletable := !slices.ContainsFunc(snapshots, func(n *cinderSnapshot) bool {
		return n.Status != cinderAvailable && n.Status != cinderFailed && n.Status != cinderDeleting || n.groupSnapshotID != ""
	})
	switch {
	case !force && !slices.Contains(statuses, v.Status), attached, migrating(v), v.groupID != "",
		!cascade && len(snapshots) > 0, cascade && !deletable:
		return invalidVolume("Volume status must be available or error or error_restoring or error_extending or error_managing and " +
			"must not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be disassociated from " +
			"snapshots after volume transfer.")
	}
	c.endVolume(v)
	return nil
}

func migrating(v *cinderVolume) bool {
	return !slices.Contains([]string{"", "deleting", "error", "success"}, v.migration)
}

// endVolume deletes a volume with its snapshots.
func (c *cinder) endVolume(v *cinderVolume) {
	c.forgetWork(v)
	c.transitionTo(v, cinderDeleting)
	for _, snapshot := range c.snapshotsOf(v) {
		c.transitionTo(snapshot, cinderDeleting)
	}
	c.later(v, c.pace.Delete, func() {
		if reason, failed := c.fails(DeleteVolume); failed {
			c.transitionTo(v, cinderBadDelete)
			c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventOther, reason, "")
			return
		}
		for _, snapshot := range c.snapshotsOf(v) {
			c.dropSnapshot(snapshot)
		}
		if c.hasLinkedClone(v.ID) {
			c.transitionTo(v, cinderAvailable)
			return
		}
		c.dropVolume(v)
	})
}

// hasLinkedClone reports whether the backend keeps a volume or snapshot for one that was created from it.
func (c *cinder) hasLinkedClone(id string) bool {
	return c.linkedClones && slices.ContainsFunc(c.volumes.rows, func(v *cinderVolume) bool { return v.sourceID == id || v.snapshotID == id })
}

// dropVolume takes a volume away, with what is attached still.
func (c *cinder) dropVolume(v *cinderVolume) {
	c.forgetWork(v)
	for _, a := range c.attachmentsOf(v) {
		c.forgetWork(a)
		c.attachments.remove(a.ID)
	}
	c.volumes.remove(v.ID)
	c.devices.remove(v.ID)
}

// dropSnapshot takes a snapshot away.
func (c *cinder) dropSnapshot(n *cinderSnapshot) {
	c.forgetWork(n)
	c.snapshots.remove(n.ID)
	c.devices.remove(n.ID)
}

// addUserMessage stores a message for the user, unless the reason is empty.
func (c *cinder) addUserMessage(projectID, resource, id, event, reason, requestID string) {
	if reason == "" {
		return
	}
	m := &cinderMessage{
		cinderBase: c.newBase(projectID, "", ""), resource: resource, resourceID: id, event: event, text: reason, requestID: requestID,
	}
	m.Created = c.now()
	c.messages.add(m)
}

// registerMessages is cinder/api/v3/messages.py, since 3.3.
func (c *cinder) registerMessages(t routeTable) {
	view := func(r *request, m *cinderMessage) map[string]any {
		return map[string]any{
			"id": m.ID, "event_id": m.event, "user_message": m.text, "message_level": "ERROR", "request_id": m.requestID,
			"resource_type": m.resource, "resource_uuid": m.resourceID, "created_at": cinderTime(m.Created),
			"guaranteed_until": cinderTime(m.Created.AddDate(0, 0, 30)), "links": cinderLinks(r, "/messages/"+m.ID),
		}
	}
	list := cinderList[*cinderMessage]{
		cloud: c.cloud, links: "messages_links",
		name: "messages", what: "Message", table: &c.messages, brief: view, detail: view,
		filters: map[string]func(*cinderMessage) string{
			"resource_uuid": func(m *cinderMessage) string { return m.resourceID },
			"resource_type": func(m *cinderMessage) string { return m.resource },
			"event_id":      func(m *cinderMessage) string { return m.event },
			"request_id":    func(m *cinderMessage) string { return m.requestID },
			"message_level": func(*cinderMessage) string { return "ERROR" },
		},
	}
	c.on(t, "GET /messages", 3, http.StatusOK, list.serve)
	c.on(t, "GET /messages/{id}", 3, http.StatusOK, func(r *request) (any, error) {
		m, err := c.messages.visible(r, "Message", r.Vars["id"])
		if err != nil {
			return nil, err
		}
		return map[string]any{"message": view(r, m)}, nil
	})
	c.on(t, "DELETE /messages/{id}", 3, http.StatusNoContent, func(r *request) (any, error) {
		m, err := c.messages.visible(r, "Message", r.Vars["id"])
		if err == nil {
			c.messages.remove(m.ID)
		}
		return accepted(err)
	})
}
