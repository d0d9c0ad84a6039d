package openstack

import (
	"encoding/json"
	"net/http"
	"slices"
	"time"
)

// A compute host whose nova-compute service is down, as nova/compute/api.py has it.

// hostOutage is the state of a server whose compute service is down.
type hostOutage struct {
	// stopping is true after a request to stop the server.
	stopping bool
	// disks are the IDs of the volumes that the guest still has after the server was deleted from the database.
	disks []string
}

// SetComputeServiceDown stops or starts nova-compute for a server, whose guest keeps running. While it is down:
//
//   - The server keeps its status, and its host_status is UNKNOWN.
//   - Nova refuses a detachment with 409. An attachment fails with 500, because the host does not respond.
//   - A request to stop the server is accepted, and ends only when the service is back. An administrator can
//     evacuate the server. Other actions that need the host are not simulated.
//   - A deletion removes the server from the database and frees its volumes. GuestHasDisk remains true for them until
//     the service is back.
func (c *Cloud) SetComputeServiceDown(serverID string, down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	s := c.nova.evenDeleted(serverID)
	switch {
	case s == nil || down == (s.outage != nil):
	case down:
		s.outage, s.hostStatus = &hostOutage{}, "UNKNOWN"
	default:
		if s.outage.stopping && c.nova.byID[serverID] != nil { // nova/compute/manager.py, _init_instance
			c.nova.setStatus(s, "SHUTOFF")
		}
		s.outage, s.hostStatus = nil, ""
		s.volumesBusyUntil = time.Time{} // the lock was in the memory of the stopped process
	}
}

// evenDeleted returns a server that exists or has existed, or nil.
func (n *nova) evenDeleted(id string) *server {
	if at := slices.IndexFunc(n.deleted, func(s *server) bool { return s.ID == id }); at >= 0 && n.byID[id] == nil {
		return n.deleted[at]
	}
	return n.byID[id]
}

// task returns the server's task_state: a string or nil.
func (s *server) task() any {
	if s.outage != nil && s.outage.stopping {
		return "powering-off"
	}
	return states[s.status()].task
}

// moveWithoutHost answers an action that the server's state allows while its compute service is down.
func (s *server) moveWithoutHost(a action) response {
	if a.name != "stop" {
		return actionNotSimulated(a.name + " during an outage of nova-compute")
	}
	if refused := s.refuseState(a.name, a.from); refused != nil {
		return *refused
	}
	s.outage.stopping, s.Updated = true, time.Now()
	return response{Status: http.StatusAccepted}
}

// evacuate moves a server with its ports and volumes to a working host. Since microversion 2.95 it leaves the server
// stopped (nova/api/openstack/compute/evacuate.py).
func (n *nova) evacuate(r *request, s *server, raw json.RawMessage) response {
	switch vm := states[s.status()].vm; {
	case !isEmptyValue(raw):
		return actionNotSimulated("evacuate with arguments")
	case !r.Token.Admin:
		return novaError(http.StatusForbidden, "Policy doesn't allow os_compute_api:os-evacuate to be performed.")
	case !slices.Contains([]string{"active", "stopped", "error"}, vm):
		return novaError(http.StatusConflict, "Cannot 'evacuate' instance "+s.ID+" while it is in vm_state "+vm)
	case s.outage == nil:
		return novaError(http.StatusBadRequest, "Compute service of "+s.Host+" is still in use.")
	}
	if slices.ContainsFunc(s.volumes, (*serverVolume).blocksEvacuation) { // the new host fails after the response
		n.setStatus(s, "ERROR")
		return response{Status: http.StatusOK}
	}
	status := "ACTIVE"
	if r.since(95) || s.status() == "SHUTOFF" {
		status = "SHUTOFF"
	}
	s.outage, s.hostStatus, s.volumesBusyUntil = nil, "", time.Time{}
	s.Host += "-spare"
	n.setStatus(s, status)
	return response{Status: http.StatusOK}
}

// blocksEvacuation reports whether Cinder refuses to reserve the volume for its server again (nova/compute/manager.py,
// detach_block_devices; cinder/volume/api.py, _attachment_reserve).
func (v *serverVolume) blocksEvacuation() bool {
	return v.volume.Status != cinderInUse && v.volume.Status != cinderReserved
}

// hostTimeout is the response to a call that waits for a compute host that is down (nova/api/openstack/wsgi.py,
// expected_errors). A real Nova takes a minute or more for it.
func hostTimeout() response {
	return novaError(http.StatusInternalServerError, "Unexpected API Error. <class 'oslo_messaging.exceptions.MessagingTimeout'>")
}
