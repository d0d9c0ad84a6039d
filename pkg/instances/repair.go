package instances

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/nodestate"
	"underlay/internal/text"
)

// These are the sections of the manual to which events and `underlay explain` refer.
const (
	ManualDeletionHeld  advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#nodedeletionheld-a-deleted-servers-node-remains"
	ManualRegisterAgain advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#register-a-node-again"
	ManualZoneLabels    advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#a-zone-label-is-outdated"
	ManualServerOrPort  advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#the-server-or-its-port-does-not-work"
)

// repairTarget returns what is known about a Node that this package has decided not to repair.
func repairTarget(node *v1.Node) advice.Target {
	return advice.Target{Fails: nodestate.Unreachable(node)}
}

// releaseVolumesRepair returns the repair that moves the pods and volumes of a Node whose server is shut off.
func releaseVolumesRepair(node *v1.Node) advice.Repair {
	return advice.NewRepair("give node "+node.Name+" the out-of-service taint if its server should stay off",
		text.Commandf("kubectl taint nodes %s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute", node.Name),
		"the node's pods are deleted and its volumes detached, and it runs no pods until you remove the taint", ManualServerOrPort)
}
