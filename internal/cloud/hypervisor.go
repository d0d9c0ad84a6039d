package cloud

import (
	"errors"

	"underlay/internal/advice"
	"underlay/internal/text"
)

// ErrHypervisorDown marks a request that Nova refused because the compute service of the server's host is down. The host may
// have crashed, or only its nova-compute service: the API does not show whether the guests still run.
var ErrHypervisorDown = errors.New("the hypervisor is down")

// HostStatusUnknown is the host_status of a host that has stopped reporting. It is DOWN only after its operator has forced
// it down (nova/compute/api.py, get_instance_host_status).
const HostStatusUnknown = "UNKNOWN"

// IsHostDown reports whether a server's host_status shows that its host is down. By default, only administrators see it.
func IsHostDown(hostStatus string) bool {
	return hostStatus == HostStatusUnknown || hostStatus == "DOWN"
}

// ServerDeletionWarning belongs in every message that suggests deleting a server with volumes. If the host is down, Nova
// deletes the server only from its database, and frees the volumes (nova/compute/api.py, _local_delete).
const ServerDeletionWarning = "delete the server only after it is SHUTOFF or your OpenStack administrator has confirmed that its host is powered off, " +
	"because it may still write to its volumes"

const hypervisorManual advice.Section = "docs/how-to/troubleshoot-volumes.md#the-hypervisor-is-down"

// HypervisorAdvice is the advice for a server whose hypervisor is down that interrupts nothing.
const HypervisorAdvice = "ask your OpenStack administrator to repair the hypervisor; " + ServerDeletionWarning

// HypervisorMayBeDown is the advice for a server that behaves as if its hypervisor were down, if Nova does not confirm that.
const HypervisorMayBeDown = "its hypervisor may be down: " + HypervisorAdvice + "; see " + string(hypervisorManual)

// Evacuation returns the repair that moves a server away from a hypervisor that is down. Nova reserves each of its volumes
// again, which Cinder refuses unless the volume is in-use or reserved (cinder/volume/api.py, _attachment_reserve).
// blocking has the IDs of the volumes that are known to have another status.
func Evacuation(serverID string, blocking ...string) advice.Repair {
	r := advice.NewRepair("have an administrator power off the host and evacuate server "+serverID,
		text.Commandf("openstack server evacuate %s", serverID),
		"all servers of the host stop, and a local root disk is rebuilt from its image", hypervisorManual).
		Requires("# to move the server instead, drain its node if it is Ready", "# power off the host as an OpenStack administrator")
	for _, id := range blocking {
		r = r.Requires(text.Commandf("openstack volume set --state in-use %s", id))
	}
	return r.Requires("# reset every volume of the server to in-use that is not in-use or reserved").
		FollowedBy("# start the server if it is stopped, and uncordon its node")
}
