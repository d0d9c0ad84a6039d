package openstack

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// Actions: POST /volumes/{id}/action, as cinder/api/contrib/volume_actions.py and
// admin_actions.py and the functions of cinder/volume/api.py have them.

type cinderAction func(s *cinder, r *request, v *cinderVolume, raw json.RawMessage) (any, error)

// cinderActions are the actions of volumes. What the drivers of hypervisors do by
// hand (os-attach, os-initialize_connection) is not among them: Nova has attachments.
var cinderActions = map[string]cinderAction{
	"os-extend":               (*cinder).extend,
	"os-retype":               (*cinder).retype,
	"os-set_bootable":         (*cinder).setBootable,
	"os-update_readonly_flag": (*cinder).setReadonly,
	"os-reset_status":         (*cinder).resetStatus,
	"os-force_delete":         (*cinder).forceDelete,
	"os-reserve":              (*cinder).reserveAction,
	"os-unreserve":            (*cinder).unreserve,
	"os-begin_detaching":      (*cinder).beginDetachingAction,
	"os-roll_detaching":       (*cinder).rollDetaching,
}

// cinderActionStatus are the answers of those that do not say 202.
var cinderActionStatus = map[string]int{"os-set_bootable": http.StatusOK}

func (c *cinder) registerActions(t routeTable) {
	t["POST /volumes/{id}/action"] = func(r *request) response {
		v, err := c.volume(r, r.Vars["id"])
		if err != nil {
			return cinderResponse(err)
		}
		var body map[string]json.RawMessage
		if err := json.Unmarshal(r.Body, &body); err != nil || len(body) != 1 {
			return cinderResponse(errCinderBody)
		}
		for name, raw := range body {
			act, known := cinderActions[name]
			if !known {
				return cinderResponse(cinderErrorf(http.StatusBadRequest, "There is no such action: ", name))
			}
			if _, err := act(c, r, v, raw); err != nil {
				return cinderResponse(err)
			}
			if status, special := cinderActionStatus[name]; special {
				return response{Status: status}
			}
		}
		return response{Status: http.StatusAccepted}
	}
}

// extend makes a volume larger: an available one, from 3.42 on also one in use.
func (c *cinder) extend(r *request, v *cinderVolume, raw json.RawMessage) (any, error) {
	var wanted struct {
		Size json.RawMessage `json:"new_size"`
	}
	if err := json.Unmarshal(raw, &wanted); err != nil {
		return nil, errCinderBody
	}
	size, err := cinderSize(wanted.Size)
	if err != nil || size == 0 {
		return nil, badCinderField("new_size", "it must be a positive number")
	}
	expected := cinderAvailable
	if r.since(42) && v.Status == cinderInUse {
		expected = cinderInUse
	}
	switch {
	case size <= v.size:
		return nil, badCinderInput(fmt.Sprintf("New size for extend must be greater than current size. (current: %d, extended: %d).", v.size, size))
	case v.Status != expected:
		return nil, invalidVolume("Volume ", v.ID, " status must be '{'status': '", expected, "'}' to extend, currently ", v.Status, ".")
	}
	if err := c.checkSize(v.ProjectID, size); err != nil {
		return nil, err
	}
	if err := c.checkGigabytes(v.ProjectID, size-v.size); err != nil {
		return nil, err
	}
	c.begin(v, cinderExtending)
	c.later(v, c.pace.Extend, func() { c.grow(v, size, r.RequestID) })
	return accepted(nil)
}

// grow is what the backend does of an extension.
func (c *cinder) grow(v *cinderVolume, size int, requestID string) {
	reason, failed := c.fails(ExtendVolume)
	if failed || c.devices.grow(v.ID, size) != nil {
		c.transitionTo(v, cinderBadExtend)
		c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventExtendFailed, reason, requestID)
		return
	}
	v.size, v.truncated = size, false
	c.transitionTo(v, v.previousStatus)
}

// begin sets the status of a volume for an operation and keeps the previous one.
func (c *cinder) begin(v *cinderVolume, status string) {
	v.previousStatus = v.Status
	c.transitionTo(v, status)
}

// neverRetypes: Cinder 2025.1 stumbles over snapshots with metadata when it saves
// what it has done, and the volume stays retyping (cinder/volume/manager.py, retype;
// cinder/objects/snapshot.py, obj_what_changed, which takes metadata that came in a
// message for a change).
func (c *cinder) neverRetypes(v *cinderVolume) bool {
	return slices.ContainsFunc(c.snapshotsOf(v), func(n *cinderSnapshot) bool { return len(n.Metadata) > 0 })
}

// retype gives a volume another type; with the policy never, only on the same
// backend, which here holds every type, and with the same encryption.
func (c *cinder) retype(r *request, v *cinderVolume, raw json.RawMessage) (any, error) {
	var wanted struct {
		Type   string `json:"new_type"`
		Policy string `json:"migration_policy"`
	}
	if err := json.Unmarshal(raw, &wanted); err != nil || wanted.Type == "" {
		return nil, badCinderField("new_type", "it is a required property")
	}
	if !slices.Contains([]string{"", "never", "on-demand"}, wanted.Policy) {
		return nil, badCinderField("migration_policy", wanted.Policy+" is not one of ['on-demand', 'never']")
	}
	kind := c.typeNamed(r, wanted.Type)
	switch {
	case kind == nil:
		return nil, cinderErrorf(http.StatusNotFound, "Volume type with name ", wanted.Type, " could not be found.")
	case kind.multiattach() != v.multiattach && v.Status != cinderAvailable:
		return nil, badCinderInput("Invalid volume_type passed, retypes affecting multiattach are only allowed on available volumes, ",
			"the specified volume however currently has a status of: ", v.Status, ".")
	case v.Status != cinderAvailable && v.Status != cinderInUse, migrating(v), v.groupID != "", kind == v.kind:
		return nil, invalidVolume("Retype needs volume to be in available or in-use state, not be part of an active migration or a ",
			"consistency group, requested type has to be different that the one from the volume, and for in-use volumes front-end ",
			"qos specs cannot change.")
	}
	c.begin(v, cinderRetyping)
	if c.neverRetypes(v) {
		return accepted(nil)
	}
	c.later(v, c.pace.Retype, func() {
		reason, failed := c.fails(RetypeVolume)
		needsMigration := kind.Encrypted != v.kind.Encrypted && wanted.Policy != "on-demand"
		if failed || kind.hasNoBackend() || needsMigration {
			c.addUserMessage(v.ProjectID, "VOLUME", v.ID, eventOther, reason, r.RequestID)
		} else {
			v.kind, v.multiattach, v.encrypted = kind, kind.multiattach(), kind.Encrypted
		}
		c.transitionTo(v, v.previousStatus)
	})
	return accepted(nil)
}

func (c *cinder) setBootable(_ *request, v *cinderVolume, raw json.RawMessage) (any, error) {
	var wanted struct {
		Bootable *bool `json:"bootable"`
	}
	if err := json.Unmarshal(raw, &wanted); err != nil || wanted.Bootable == nil {
		return nil, badCinderField("bootable", "it is a required property")
	}
	v.bootable = *wanted.Bootable
	return accepted(nil)
}

func (c *cinder) setReadonly(_ *request, v *cinderVolume, raw json.RawMessage) (any, error) {
	var wanted struct {
		Readonly *bool `json:"readonly"`
	}
	if err := json.Unmarshal(raw, &wanted); err != nil || wanted.Readonly == nil {
		return nil, badCinderField("readonly", "it is a required property")
	}
	if v.Status != cinderAvailable {
		return nil, invalidVolume("Volume ", v.ID, " status must be available to update readonly flag, but current status is: ", v.Status, ".")
	}
	v.readonly = *wanted.Readonly
	return accepted(nil)
}

// resetStatus is an admin's.
func (c *cinder) resetStatus(r *request, v *cinderVolume, raw json.RawMessage) (any, error) {
	var wanted struct {
		Status    string `json:"status"`
		Migration string `json:"migration_status"`
		Attached  string `json:"attach_status"`
	}
	if !r.Token.Admin {
		return nil, cinderPolicy("volume_extension:volume_admin_actions:reset_status")
	}
	if err := json.Unmarshal(raw, &wanted); err != nil {
		return nil, errCinderBody
	}
	attachments := c.attachmentsOf(v)
	switch {
	case !slices.Contains([]string{"", "attached", "detached"}, wanted.Attached):
		return nil, badCinderField("attach_status", wanted.Attached+" is not one of ['attached', 'detached']")
	case wanted.Status == cinderInUse && len(attachments) == 0:
		return nil, cinderErrorf(http.StatusBadRequest, "Cannot reset-state to in-use because volume does not have any attachments.")
	}
	if wanted.Status != "" {
		c.forgetWork(v)
		c.transitionTo(v, wanted.Status)
		connected := slices.ContainsFunc(attachments, func(a *cinderAttachment) bool { return !a.attachedAt.IsZero() })
		v.markedDetached = wanted.Status == cinderInUse && !connected
	}
	switch wanted.Attached {
	case "attached":
		v.markedDetached = false
	case "detached": // changes only the database, so Nova keeps its record of each attachment
		v.markedDetached = v.Status == cinderInUse
		for _, a := range attachments {
			c.release(a)
		}
	}
	switch wanted.Migration {
	case "":
	case "none": // cinder/api/contrib/admin_actions.py, validate_update
		v.migration = ""
	default:
		v.migration = wanted.Migration
	}
	return accepted(nil)
}

func (c *cinder) forceDelete(r *request, v *cinderVolume, _ json.RawMessage) (any, error) {
	if !r.Token.Admin {
		return nil, cinderPolicy("volume_extension:volume_admin_actions:force_delete")
	}
	return accepted(c.beginDelete(v, false, true))
}

func (c *cinder) reserveAction(_ *request, v *cinderVolume, _ json.RawMessage) (any, error) {
	if v.Status != cinderAvailable && (!v.multiattach || v.Status != cinderInUse) {
		return nil, invalidVolume("Volume status must be available to reserve, but the status is ", v.Status, ".")
	}
	c.transitionTo(v, cinderAttaching)
	return accepted(nil)
}

func (c *cinder) unreserve(_ *request, v *cinderVolume, _ json.RawMessage) (any, error) {
	if v.Status == cinderAttaching {
		status := cinderAvailable
		if len(c.attachmentsOf(v)) > 0 {
			status = cinderInUse
		}
		c.transitionTo(v, status)
	}
	return accepted(nil)
}

// beginDetaching marks a volume in use as one that is let go of.
func (c *cinder) beginDetaching(v *cinderVolume) error {
	if v.Status != cinderInUse || v.markedDetached {
		return invalidVolume("Unable to detach volume. Volume status must be 'in-use' and attach_status must be 'attached' to detach.")
	}
	c.transitionTo(v, cinderDetaching)
	return nil
}

func (c *cinder) beginDetachingAction(_ *request, v *cinderVolume, _ json.RawMessage) (any, error) {
	return accepted(c.beginDetaching(v))
}

func (c *cinder) rollDetaching(_ *request, v *cinderVolume, _ json.RawMessage) (any, error) {
	if v.Status == cinderDetaching {
		c.transitionTo(v, cinderInUse)
	}
	return accepted(nil)
}
