package verdict

// This file has the remedies for the state of a server.

import (
	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// OfServer returns the remedy for a server on which Nova neither attaches nor detaches the volume
// (nova/compute/api.py, check_instance_lock and check_instance_state).
func OfServer(s block.Server, v block.Volume) Remedy {
	switch {
	case cloud.IsHostDown(s.HostStatus): // the other commands need the hypervisor
		return remedy(0, cloud.HypervisorAdvice).WithRepair(v.Evacuation(s.ID))
	case s.Locked:
		return remedy(0, "the server is locked; run `openstack server unlock %s`", s.ID)
	case s.Status == block.ServerSuspended:
		return remedy(0, "run `openstack server resume %s`", s.ID)
	case s.Status == block.ServerRescue:
		return remedy(0, "the server is in rescue mode").
			WithRepair(advice.NewRepair("end the rescue of server "+s.ID,
				text.Commandf("openstack server unrescue %s", s.ID), "the rescue session ends", block.ManualHeld))
	case s.Status == block.ServerError: // the guest may still run, for example after a failed migration
		return remedy(0, "the server is in ERROR").WithRepair(hardReboot(s.ID, block.ManualHeld))
	case s.Status == block.ServerBuild:
		return remedy(2*operationGrace, "if Nova is no longer building the server, send your OpenStack administrator the output of `openstack server event list %s`", s.ID)
	case s.TaskState == "powering-off": // Nova accepts a request to stop a server whose hypervisor is down
		return remedy(retryGrace, "if the server does not stop, %s", cloud.HypervisorMayBeDown)
	case s.TaskState != "":
		return remedy(2*operationGrace, "Nova may have lost the server's task %s", s.TaskState).withRecordRepair(
			advice.NewRepair("have an administrator reset server "+s.ID+" to active",
				text.Commandf("openstack server set --state active %s", s.ID), "a task that still runs may fail", block.ManualReset).
				Requires("# if Nova is no longer processing it", asAdministrator))
	default:
		return Remedy{}
	}
}

// hardReboot returns the repair that restarts a server. The driver does not know the name of the server's node. The
// alternative is to delete the server, for which the manual has the precautions.
func hardReboot(serverID string, manual advice.Section) advice.Repair {
	return advice.NewRepair("drain the node and hard-reboot server "+serverID,
		text.Commandf("openstack server reboot --hard %s", serverID), "all Pods of that node restart", manual).
		Requires("# drain the server's node if it is Ready").
		FollowedBy("# uncordon the node", text.Command("# and if that does not help, see "+manual))
}
