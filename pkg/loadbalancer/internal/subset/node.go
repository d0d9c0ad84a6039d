package subset

import "time"

// Node is a node that can be a member.
type Node struct {
	// Zone is empty if it is unknown.
	Name, Zone string
	Status
	// Role is the node's current role. Choose replaces it with the desired one.
	Role Role
	// OnTrial is true if the member was added by the action Widen.
	OnTrial bool
	// Disabled is true if an operator has stopped the member's traffic in Octavia.
	Disabled     bool
	ControlPlane bool
	// Avoided is true if the node may be unable to become a member, so that it gets only the places that no other node takes.
	Avoided bool
	// RejoinDelay is how long the node's condition must have been Working before it gets connections again. It is 0
	// unless the node is known to have failed.
	RejoinDelay time.Duration
	// Health is the number of pools whose health checks the member passes. It is 0 for all nodes if no member fails.
	Health int
	// FailsChecks is true if the member has failed its health checks, and passes none.
	FailsChecks bool
	// HasPod is true if the node runs a ready pod of the Service. Only Widen uses it.
	HasPod bool

	hash uint64
}

// Role is the part that a node has in a Service's pools.
type Role int

const (
	// NoMember means that the node is not in the pools.
	NoMember Role = iota
	// Drained means that the member keeps its open connections and gets no new ones. It does not count towards the limit.
	Drained
	// Serving means that the member gets new connections.
	Serving
)

// Status is what the Node object says about a node's ability to forward traffic.
type Status struct {
	Condition Condition
	// Since is when the node last began or ceased to be Working, or zero if that is unknown.
	Since     time.Time
	Departure Departure
}

// Usable reports whether the node can forward connections and is not about to leave.
func (s Status) Usable() bool { return s.Condition == Working && s.Departure == Staying }

// Condition describes a node's ability to forward traffic. A lower value is better.
type Condition int

const (
	// Working means that the node is initialized, is Ready and has its network.
	Working Condition = iota
	// NotReady means that the kubelet reports a problem, or that the node's network is unavailable.
	NotReady
	// Uninitialized means that the node waits for its cloud provider.
	Uninitialized
	// Unreachable means that the kubelet has stopped reporting.
	Unreachable
	// Down means that the server is shut off, or that the node is out of service.
	Down
)

// Departure describes how certain it is that a node will leave. A lower value is better.
type Departure int

const (
	// Staying means that nothing announces a reboot or a deletion.
	Staying Departure = iota
	// Cordoned means that the node is unschedulable, as it is before a reboot.
	Cordoned
	// Removing means that the node is going to be deleted.
	Removing
)

func isServing(n *Node) bool { return n.Role == Serving }

func isWorkingMember(n *Node) bool { return carriesTraffic(n) && n.Condition == Working }

// carriesTraffic reports whether the node gets new connections.
func carriesTraffic(n *Node) bool { return n.Role == Serving && !n.Disabled }
