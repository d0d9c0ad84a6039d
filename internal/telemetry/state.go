package telemetry

// State is a state of the object of a Warning event. The event reports that the object is not in that state, so
// `underlay explain` stops showing it when the object is.
type State string

// Expired is for advice and for reports of past incidents. They also apply to an object that works, so they are shown
// until the event expires.
const Expired State = "Expired"

// The states of a Service.
const (
	// Synced: LoadBalancerReady became true after the event, and the load balancer is not in ERROR.
	Synced State = "Synced"
	// Online: the load balancer's operating status is ONLINE.
	Online State = "Online"
	// PodsAdmitted: no pod waits for the load balancer's readiness gate.
	PodsAdmitted State = "PodsAdmitted"
	// Private: the load balancer of an internal Service has no floating IP.
	Private State = "Private"
)

// The states of a Node.
const (
	// Initialized: the Node has the provider ID and the addresses of its server.
	Initialized State = "Initialized"
	// InService: the Node is Ready and has no out-of-service taint, and its server runs.
	InService State = "InService"
	// VolumeZoneCurrent: the label by which volumes are placed names no other zone than that of the Node's server.
	VolumeZoneCurrent State = "VolumeZoneCurrent"
	// Routed: routes and address pairs deliver all of its pod CIDRs to the Node.
	Routed State = "Routed"
	// NetworkAvailable: NetworkUnavailable became false after the event.
	NetworkAvailable State = "NetworkAvailable"
	// RoutesConfigured: pod routes are either managed or no longer used.
	RoutesConfigured State = "RoutesConfigured"
	// ClusterCIDRAllowed: the controller manager runs with --allow-cluster-cidr, or with its key and a range.
	ClusterCIDRAllowed State = "ClusterCIDRAllowed"
)

// The states of a PersistentVolumeClaim.
const (
	// Bound: the PVC has a PersistentVolume.
	Bound State = "Bound"
	// Schedulable: a node matches the topology of the volume.
	Schedulable State = "Schedulable"
	// Attached: the volume is attached to the node that needs it, or is detached and not needed.
	Attached State = "Attached"
	// Resized: the volume has the requested size.
	Resized State = "Resized"
	// Modified: the volume has the requested VolumeAttributesClass.
	Modified State = "Modified"
)
