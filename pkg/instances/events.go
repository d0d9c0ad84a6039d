package instances

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
)

// Events are all events that this package sends.
var Events []telemetry.Event

// event is an entry of Events. Instances.recordEvent accepts only this type, so every event that is sent is also listed
// in Events.
type event struct{ telemetry.Event }

// declareEvent adds an event to Events, and returns it in the form that Instances.recordEvent accepts.
func declareEvent(e telemetry.Event) event {
	Events = append(Events, e)
	return event{e}
}

var (
	eventDeletionHeld = declareEvent(telemetry.Event{
		Reason: "NodeDeletionHeld", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "So many servers are missing that Underlay has stopped removing Nodes.",
		Advice:  "See [Troubleshooting nodes](../how-to/troubleshoot-nodes-and-routes.md#nodedeletionheld-a-deleted-servers-node-remains).",
	})
	eventServerNotFound = declareEvent(telemetry.Event{
		Reason: "NodeServerNotFound", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The Node has no provider ID, and no server in the project matches its system UUID or name.",
		Advice:  "Check the server name, and the project and region in cloud.conf. If the server was deleted and the Node remains, see [Node deletion](nodes.md#node-deletion).",
	})
	eventAmbiguous = declareEvent(telemetry.Event{
		Reason: "NodeServerAmbiguous", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The Node has no provider ID, and several servers have its name. The Node is not initialized.",
		Advice:  "Rename the other servers, or start the kubelet with --provider-id=openstack:///UUID.",
	})
	eventReplaced = declareEvent(telemetry.Event{
		Reason: "NodeServerReplaced", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The server was recreated under the same name, so the provider ID is stale. The Node uses the new server's addresses and routes.",
		Advice:  "[Register the node again](../how-to/troubleshoot-nodes-and-routes.md#register-a-node-again). In the future, delete the Node before you recreate its server.",
	})
	eventNoAddress = declareEvent(telemetry.Event{
		Reason: "NodeWithoutAddress", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The Node cannot be initialized because its server has no usable address.",
		Advice:  "Check the server's ports, and internal-network-name, public-network-name and ipv6-support-disabled in [Networking].",
	})
	eventAddressesKept = declareEvent(telemetry.Event{
		Reason: "NodeAddressesKept", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "internal-network-name or public-network-name matches none of the server's networks. This Node keeps its addresses, but new Nodes would not get any from that network.",
		Advice:  "Correct the name in [Networking] of cloud.conf, and restart the controller manager.",
	})
	eventZoneLabelKept = declareEvent(telemetry.Event{
		Reason: "NodeZoneLabelKept", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The Node's zone label differs from its server's availability zone. Underlay keeps the label, because you may have set it. This is reported once.",
		Advice:  "If you did not set the label, [correct it](../how-to/troubleshoot-nodes-and-routes.md#a-zone-label-is-outdated).",
	})
	eventVolumeZoneOutdated = declareEvent(telemetry.Event{
		Reason: "NodeVolumeZoneOutdated", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.VolumeZoneCurrent, Harm: telemetry.NoLoss,
		Meaning: "The server has moved to another availability zone, but the Node's label `topology.cinder.csi.openstack.org/zone` still names the old one. Pods with volumes of the old zone can be scheduled on the Node.",
		Advice:  "[Correct the label](../how-to/troubleshoot-nodes-and-routes.md#a-zone-label-is-outdated).",
	})
	eventNodeIPNotOnServer = declareEvent(telemetry.Event{
		Reason: "NodeIPNotOnServer", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The kubelet's --node-ip is not an address of the server, so the Node's addresses cannot be set.",
		Advice:  "Correct --node-ip, or [Networking] in cloud.conf if it hides that address.",
	})
	eventNotInitialized = declareEvent(telemetry.Event{
		Reason: "NodeNotInitialized", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Initialized, Harm: telemetry.NoLoss,
		Meaning: "The kubelet was started without --cloud-provider=external. The Node gets no provider ID or cloud labels.",
		Advice:  "Initialize it now: kubectl taint nodes NODE node.cloudprovider.kubernetes.io/uninitialized=true:NoSchedule. The taint is removed automatically. Start the kubelets of new machines with --cloud-provider=external.",
	})
	eventOutOfService = declareEvent(telemetry.Event{
		Reason: "NodeOutOfService", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.InService, Harm: telemetry.NoLoss,
		Meaning: "The server was deleted, so Underlay [tainted the Node](nodes.md#volumes-of-a-deleted-server) to release its volumes.",
		Advice:  "None. kubectl get volumeattachments shows what is still attached.",
	})
	eventFailover = declareEvent(telemetry.Event{
		Reason: "NodeFailover", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.InService, Harm: telemetry.PossibleLoss,
		Meaning: "The server has been off for --node-failover-grace-period, so its pods and volumes are moved to other nodes.",
		Advice:  "openstack server event list SERVER shows why the server stopped. Start it, or delete it while it is SHUTOFF; the taint is removed automatically.",
	})
	eventFailoverHeld = declareEvent(telemetry.Event{
		Reason: "NodeFailoverHeld", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.InService, Harm: telemetry.PossibleLoss,
		Meaning: "Failover is blocked because more than half of the workers are cordoned, down or were restarted, or because RBAC does not allow the taint.",
		Advice:  "None if you stopped the cluster. Otherwise start the server, or follow the message.",
	})
	eventBackInService = declareEvent(telemetry.Event{
		Reason: "NodeBackInService", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "Underlay removed its out-of-service taint because the server or kubelet returned, or failover was disabled.",
		Advice:  "This is expected after NodeFailover. Otherwise, Nova temporarily reported the server as missing. Check its cells and database, and the project in cloud.conf.",
	})
)
