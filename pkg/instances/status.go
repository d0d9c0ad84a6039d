package instances

import (
	"underlay/internal/hypervisor"
	"underlay/internal/nodestate"
)

// Nova's statuses that matter here. Source: Nova, nova/api/openstack/common.py
// and the API guide, "Server concepts".
const (
	statusActive      = "ACTIVE"
	statusBuild       = "BUILD"
	statusShutoff     = "SHUTOFF"
	statusSoftDeleted = "SOFT_DELETED"
	// statusUnknown is the status of a server in a cell that Nova cannot reach
	// (microversion 2.69 and later); names and addresses are missing.
	statusUnknown = "UNKNOWN"
)

// Values of a server's extended status (nova/objects/fields.py).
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
	return stopped && idle && !hypervisor.IsDown(s.HostStatus)
}

// isStoppedOrStopping reports whether the server is shut down, or Nova was asked to stop it.
func isStoppedOrStopping(s *Server) bool {
	return nodestate.ServerStopped(s.Status) || s.TaskState != nil && *s.TaskState == taskPoweringOff
}

// isComplete reports whether a listed server has all its data: before that (just being built, its cell unreachable) a
// newer list may have more.
func isComplete(s *Server) bool {
	return s.Status != statusBuild && s.Status != statusUnknown && len(s.Addresses) > 0
}
