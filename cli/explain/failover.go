package explain

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodestate"
	"underlay/pkg/instances"
)

// failoverNote describes what happens to the pods of a shut-off server. The text begins with a space, so that it can be
// appended to a cause. It is "" for a server in any other state.
func failoverNote(node *v1.Node, server *instances.Server) string {
	taint := nodestate.OutOfServiceTaint(node)
	switch {
	case server.Status != "SHUTOFF":
		return ""
	case taint != nil && taint.Value == instances.OutOfServiceValue:
		return " Underlay has added the out-of-service taint, so the node's pods and volumes move to other nodes. The taint is removed when the server is started."
	case taint != nil:
		return " The out-of-service taint was added manually. Remove it when the server runs again."
	case server.Locked:
		return " The server is locked, so its volumes cannot move to other nodes."
	default:
		return " With --node-failover-grace-period, the controller manager moves pods and volumes off a shut-off server, or reports NodeFailoverHeld."
	}
}
