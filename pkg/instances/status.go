package instances

import (
	"underlay/internal/cloud"
	"underlay/internal/nodestate"
)

// These are the values of a server's status that this package checks. Their sources are nova/api/openstack/common.py
// and "Server concepts" in Nova's API guide.
const (
	statusActive      = "ACTIVE"
	statusBuild       = "BUILD"
	statusShutoff     = "SHUTOFF"
	statusSoftDeleted = "SOFT_DELETED"
	// statusUnknown is the status of a server in a cell that Nova cannot reach
	// (microversion 2.69 and later); names and addresses are missing.
	statusUnknown = "UNKNOWN"
)

// These are values of a server's vm_state, power_state and task_state (nova/objects/fields.py).
const (
	vmStopped       = "stopped"
	powerShutdown   = 4
	taskPoweringOff = "powering-off"
)

// isPoweredOff reports whether the hypervisor has confirmed that the guest is off, and Nova is doing nothing with it.
// The status alone is not enough: it is also SHUTOFF while a stopped server is started, rebooted or shelved.
func isPoweredOff(s *Server) bool {
	stopped := s.Status == statusShutoff && s.VMState == vmStopped && s.PowerState == powerShutdown
	idle := s.TaskState != nil && *s.TaskState == "" && !s.Updated.IsZero()
	return stopped && idle && !cloud.IsHostDown(s.HostStatus)
}

// isStoppedOrStopping reports whether the server is shut down, or Nova was asked to stop it.
func isStoppedOrStopping(s *Server) bool {
	return nodestate.ServerStopped(s.Status) || s.TaskState != nil && *s.TaskState == taskPoweringOff
}

// isComplete reports whether Nova has returned all data of the server. The data is incomplete while the server is being
// built, has no address, or is in an unreachable cell. A newer server list may then have more data.
func isComplete(s *Server) bool {
	return s.Status != statusBuild && s.Status != statusUnknown && len(s.Addresses) > 0
}
