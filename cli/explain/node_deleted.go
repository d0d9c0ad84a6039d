package explain

import (
	"time"

	"underlay/internal/nodestate"
	"underlay/internal/text"
	"underlay/pkg/instances"
)

// taintTime is longer than the controller manager needs to add the out-of-service taint to a node that is not Ready and
// has no server.
const taintTime = 30 * time.Second

// deletedServerHop returns the hop for a node whose server is not found. It suggests neither the out-of-service taint nor
// the deletion of the Node. The controller manager does both once the deletion is proven, and until then the server may be
// running in another project, region or cell.
func (f *nodeFacts) deletedServerHop(serverID string) Hop {
	const deleted = "The server was deleted, or is not in the project of these credentials. "
	const keep = "# do not delete the node while it has volumes, because Kubernetes would then wait six minutes to detach them"
	evidence := serverID + " does not exist"
	list := text.Commandf("openstack server list --name %s", f.node.Name)
	overdue := nodestate.NotReady(f.node) && f.now.Sub(nodestate.ReadyCondition(f.node).LastTransitionTime.Time) > taintTime
	switch {
	case nodestate.Ready(f.node) && f.seesNoNode():
		return broken(hopServer, serverID+" is not visible", "The node is Ready, and these credentials see the port of no node. They are probably for another project or region.",
			"# use the credentials of the cluster, with --cloud-config or --os-cloud")
	case len(f.node.Status.VolumesAttached) == 0:
		return broken(hopServer, evidence, deleted+"Underlay removes a node whose server is gone, unless many servers disappear at once.",
			list, seeManual(instances.ManualDeletionHeld))
	case nodestate.OutOfService(f.node):
		return broken(hopServer, evidence, deleted+"The node has the out-of-service taint, so Kubernetes is moving its pods and volumes to other nodes.",
			keep, "kubectl get volumeattachments")
	case overdue:
		return broken(hopServer, evidence, deleted+"Underlay has not released the node's volumes: many servers are missing at once, or the controller manager is not working.",
			list, keep, seeManual(instances.ManualDeletionHeld))
	}
	return broken(hopServer, evidence, deleted+"When the node is no longer Ready, Underlay releases its volumes and then removes it, unless many servers disappear at once.",
		list, keep, "# if the node is still there in two minutes, run explain again")
}

// seesNoNode reports whether the cluster has several nodes, and the credentials see the port of none of them.
func (n *network) seesNoNode() bool {
	return n.ports.Err == nil && len(n.nodes) > 1 && len(n.peers) == 0
}
