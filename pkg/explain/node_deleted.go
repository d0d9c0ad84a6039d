package explain

import (
	"time"

	"underlay/internal/nodestate"
	"underlay/internal/text"
)

// taintTime is more than the controller manager needs to put a node out of service that is not ready and has no server.
const taintTime = 30 * time.Second

// deletedServerHop is the hop of a node whose server does not exist. It never deletes a Node that has volumes: the
// out-of-service taint works only while the Node exists, and without it Kubernetes waits six minutes to detach them.
//
// The taint is advised only after the controller manager should have added it. A node that is still Ready may run on a
// server in another project.
func (f *nodeFacts) deletedServerHop(serverID string) Hop {
	const deleted = "The server was deleted, or is not in the project that cloud.conf specifies. "
	const keep = "# do not delete the node while it has volumes, because Kubernetes would then wait six minutes to detach them"
	name, evidence := f.node.Name, serverID+" does not exist"
	list := text.Commandf("openstack server list --name %s", name)
	sinceChange := f.now.Sub(nodestate.ReadyCondition(f.node).LastTransitionTime.Time)
	switch {
	case len(f.node.Status.VolumesAttached) == 0:
		return broken(hopServer, evidence, deleted+"Underlay removes a node whose server is gone, unless many servers disappear at once.",
			list, "# if the server was deleted:", text.Commandf("kubectl delete node %s", name))
	case nodestate.OutOfService(f.node):
		return broken(hopServer, evidence, deleted+"The node has the out-of-service taint, so Kubernetes is moving its pods and volumes to other nodes.",
			keep, "kubectl get volumeattachments")
	case nodestate.NotReady(f.node) && sinceChange > taintTime:
		return broken(hopServer, evidence, deleted+"Underlay has not released the node's volumes: many servers are missing at once, or the controller manager is not working.",
			list, keep, "# if the server was deleted, this releases the volumes:", taintOutOfService(name))
	}
	return broken(hopServer, evidence, deleted+"When the node is no longer Ready, Underlay releases its volumes and then removes it, unless many servers disappear at once.",
		list, keep, "# if the node is still there in two minutes, run explain again")
}

// taintOutOfService releases the pods and volumes of a node whose server does not run.
func taintOutOfService(node string) text.Command {
	return text.Commandf("kubectl taint nodes %s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute --overwrite", node)
}
