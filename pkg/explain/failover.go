package explain

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/instances"
)

func isOutOfServiceTaint(t v1.Taint) bool { return t.Key == v1.TaintNodeOutOfService }

// failoverNote returns sentences, each after a space, on what happens to the pods of a shut-off server. For another
// server it returns "".
func failoverNote(node *v1.Node, server *instances.Server) string {
	at := slices.IndexFunc(node.Spec.Taints, isOutOfServiceTaint)
	switch {
	case server.Status != "SHUTOFF":
		return ""
	case at >= 0 && node.Spec.Taints[at].Value == instances.OutOfServiceValue:
		return " Underlay has put the node out of service, so its pods and volumes move to other nodes. It returns to service when the server is started."
	case at >= 0:
		return " The node was put out of service manually. Remove that taint when the server runs again."
	case server.Locked:
		return " The server is locked, so its volumes cannot move to other nodes."
	default:
		return " With --node-failover-grace-period, the controller manager moves pods and volumes off a shut-off server, or reports NodeFailoverHeld."
	}
}
