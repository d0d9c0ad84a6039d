package instances

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
)

// Events are all events that this package sends.
var Events []telemetry.Event

// event is an entry of Events. Only these can be sent.
type event struct{ telemetry.Event }

// declare adds an event to Events.
func declare(e telemetry.Event) event {
	Events = append(Events, e)
	return event{e}
}

var (
	eventHeld = declare(telemetry.Event{
		Reason: "NodeDeletionHeld", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The server is missing, and so are the servers of many other Nodes: more than the deletion brake allows, or all of them while a Node is still Ready. None of these Nodes is removed.",
		Advice:  "If the servers are really gone, delete the Nodes with kubectl delete node, or raise --node-deletion-brake (0 turns it off). If not, check the project, the region and Nova's cells.",
	})
	eventUnmatched = declare(telemetry.Event{
		Reason: "NodeServerNotFound", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The Node has no provider ID, and no server of the project has its system UUID or its name. It is kept.",
		Advice:  "Check that the Node's name is the server's name and that the project and region in cloud.conf are right. If the server is gone, delete the Node with kubectl delete node.",
	})
	eventAmbiguous = declare(telemetry.Event{
		Reason: "NodeServerAmbiguous", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The Node has no provider ID, and several servers have its name. None is chosen.",
		Advice:  "Rename or delete the other servers, or start the kubelet with --provider-id=openstack:///UUID.",
	})
	eventReplaced = declare(telemetry.Event{
		Reason: "NodeServerReplaced", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The Node's provider ID names a deleted server, and its kubelet runs on another one: the machine was recreated under the same name before the Node was removed. The Node is kept and gets the addresses and routes of the new server.",
		Advice:  "Drain the Node, delete it with kubectl delete node, remove /etc/cni/net.d/10-containerd-net.conflist on the machine, then restart its kubelet: it registers a new Node with the correct provider ID, which is immutable. Next time, delete the Node before the new machine starts.",
	})
	eventNoAddress = declare(telemetry.Event{
		Reason: "NodeWithoutAddress", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The server has no address that is usable as a Node address; the Node is not initialized until it has one.",
		Advice:  "Check the server's ports, and internal-network-name, public-network-name and ipv6-support-disabled in [Networking].",
	})
	eventAddressesKept = declare(telemetry.Event{
		Reason: "NodeAddressesKept", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "internal-network-name or public-network-name names none of the server's networks, as after a network was renamed. The Node keeps the addresses that it has; a new Node would not get them.",
		Advice:  "Correct the name in [Networking] of cloud.conf, and restart the controller manager.",
	})
	eventForeignNodeIP = declare(telemetry.Event{
		Reason: "NodeIPNotOnServer", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The kubelet was started with a --node-ip that is not one of the server's addresses; Kubernetes refuses to set the Node's addresses.",
		Advice:  "Correct --node-ip, or [Networking] in cloud.conf if it hides that address.",
	})
	eventUntainted = declare(telemetry.Event{
		Reason: "NodeNotInitialized", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The Node has neither a provider ID nor the taint that tells the controller manager to initialize it: its kubelet was started without --cloud-provider=external. It gets no instance type and zone labels, and is not removed when its server is deleted.",
		Advice:  "Initialize it now: kubectl taint nodes NODE node.cloudprovider.kubernetes.io/uninitialized=true:NoSchedule. The taint is removed automatically. Start the kubelets of new machines with --cloud-provider=external.",
	})
	eventOutOfService = declare(telemetry.Event{
		Reason: "NodeOutOfService", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The server of a NotReady Node no longer exists, and the Node still has volumes attached. It gets the taint node.kubernetes.io/out-of-service=server-deleted:NoExecute, so Kubernetes terminates its pods and detaches its volumes immediately instead of after six minutes. The Node is then removed, within two minutes at most.",
		Advice:  "None. kubectl get volumeattachments shows what is still attached.",
	})
	eventFailover = declare(telemetry.Event{
		Reason: "NodeFailover", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The server of a NotReady Node has been shut off for --node-failover-grace-period. The Node gets the taint node.kubernetes.io/out-of-service, so Kubernetes moves its pods and volumes to other nodes. The Node is kept.",
		Advice:  "openstack server event list SERVER shows why the server stopped. Start it or delete it; the taint is removed automatically.",
	})
	eventFailoverHeld = declare(telemetry.Event{
		Reason: "NodeFailoverHeld", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The server has been shut off for --node-failover-grace-period, but the Node is not put out of service: more than half of the workers are cordoned, down or were restarted, or RBAC does not allow the taint.",
		Advice:  "None if you stopped the cluster. Otherwise start the server, or follow the message.",
	})
	eventBackInService = declare(telemetry.Event{
		Reason: "NodeBackInService", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The Node was put out of service because its server was shut off or repeatedly not found. Now the server is back, the kubelet is reporting (possibly from a new machine with the same name), or failover was turned off. The taint is removed.",
		Advice:  "None after NodeFailover. Otherwise find out why Nova did not return the server for a while: check its cells, its database and the project in cloud.conf. The pods on the Node were terminated.",
	})
)
