package explain

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodestate"
	"underlay/pkg/instances"
)

// failoverNote returns sentences, each after a space, on what happens to the pods of a shut-off server. For another
// server it returns "".
func failoverNote(node *v1.Node, server *instances.Server) string {
	taint := nodestate.OutOfServiceTaint(node)
	switch {
	case server.Status != "SHUTOFF":
		return ""
	case taint != nil && taint.Value == instances.OutOfServiceValue:
		return " Underlay has put the node out of service, so its pods and volumes move to other nodes. It returns to service when the server is started."
	case taint != nil:
		return " The node was put out of service manually. Remove that taint when the server runs again."
	case server.Locked:
		return " The server is locked, so its volumes cannot move to other nodes."
	default:
		return " With --node-failover-grace-period, the controller manager moves pods and volumes off a shut-off server, or reports NodeFailoverHeld."
	}
}
