// Package hypervisor recognizes a compute host that Nova cannot reach, and has the advice for its servers. The host may
// have crashed, or only its nova-compute service: the API does not show whether the guests still run.
package hypervisor

import "errors"

// ErrDown marks a request that Nova refused because the compute service of the server's host is down.
var ErrDown = errors.New("the hypervisor is down")

// StatusUnknown is the host_status of a host that has stopped reporting. It is DOWN only after its operator has forced
// it down (nova/compute/api.py, get_instance_host_status).
const StatusUnknown = "UNKNOWN"

// IsDown reports whether a server's host_status shows that its host is down. By default, only administrators see it.
func IsDown(hostStatus string) bool { return hostStatus == StatusUnknown || hostStatus == "DOWN" }

// DeletionWarning belongs in every message that suggests deleting a server with volumes. If the host is down, Nova
// deletes the server only from its database, and frees the volumes (nova/compute/api.py, _local_delete).
const DeletionWarning = "delete the server only after it is SHUTOFF or your OpenStack administrator has confirmed that its host is powered off, " +
	"because it may still write to its volumes"

// Advice returns what to do about a server whose hypervisor is down, as a clause with its command in backquotes.
func Advice(serverID string) string {
	return "ask your OpenStack administrator to repair the hypervisor, or to power it off and run `openstack server evacuate " + serverID + "`; " + DeletionWarning
}
