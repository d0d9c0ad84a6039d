// Package repair decides whether a load balancer is kept, failed over or replaced. It has no side effects. The
// controller's actions, the Service's condition and the dry runs of the command-line tool all use this decision.
package repair

// State classifies a load balancer by whether Octavia can still update it.
type State int

const (
	// Healthy means that the load balancer accepts changes.
	Healthy State = iota
	// Broken means that the load balancer is in ERROR, or that its amphora accepts no changes. It may still forward
	// traffic.
	Broken
	// NeverStarted means that the load balancer has been in ERROR since its creation.
	NeverStarted
)

// Traffic classifies a load balancer's client activity according to its statistics.
type Traffic int

const (
	// Unknown means that there are no two readings to compare yet.
	Unknown Traffic = iota
	// Flowing means that a client was connected within the grace period.
	Flowing
	// Quiet means that there is no traffic, but health.GracePeriod has not elapsed yet.
	Quiet
	// Silent means that there has been no traffic for at least health.GracePeriod.
	Silent
	// Unreadable means that the statistics could not be read for the grace period, or since they were Silent.
	Unreadable
	// NotReported means that the provider is not known to count connections.
	NotReported
)

// Progress is the state of the replacement load balancer.
type Progress int

const (
	// Absent means that there is no replacement.
	Absent Progress = iota
	// Preparing means that the replacement exists, but does not serve all ports yet.
	Preparing
	// Ready means that the replacement is ACTIVE and has the ports of all Services.
	Ready
)

// Evidence holds the facts about a load balancer that Decide uses.
type Evidence struct {
	State   State
	Traffic Traffic
	// Outdated is true if the load balancer is missing a change that one of its Services needs.
	Outdated bool
	// Offline is true if the operating status says that the load balancer serves no traffic. That status may be stale.
	Offline bool
	// OnlyStaleMembers is true if none of the nodes and pods that the load balancer forwards to exists any longer.
	OnlyStaleMembers bool
	// AddressMovable is true if the Services publish only a floating IP, which can be moved to a replacement.
	AddressMovable bool
	// Unsafe is true if a replacement would lose configuration, allow additional clients, or not work for a Service.
	Unsafe bool
	// Requested is true if the user has requested a replacement.
	Requested bool
	// HasTemporaryVIP is true if an earlier replacement changed the private address, and it has not been restored yet.
	HasTemporaryVIP bool
	// AutoReplaceDisabled is true if cloud.conf turns automatic replacement off.
	AutoReplaceDisabled bool
	// CanFailOver is true if the cloud has not denied a failover, and none was tried recently.
	CanFailOver bool
	// NewAmphoraeUntested is true if creating a load balancer could show whether new amphorae reach the members, and this
	// has not been tested recently. The test precedes a failover, because a failover cannot be undone.
	NewAmphoraeUntested bool
	Replacement         Progress
}

// ServesNobody reports whether the load balancer has never started, or shows no sign of serving a client.
func (e Evidence) ServesNobody() bool {
	return e.State == NeverStarted || e.Traffic == Silent || e.OnlyStaleMembers
}

// WorksAsDesired reports whether the load balancer is healthy, or at least has traffic and an up-to-date configuration.
func (e Evidence) WorksAsDesired() bool {
	return e.State == Healthy || e.Traffic == Flowing && !e.Outdated
}

// MayBeDown reports whether the load balancer is not healthy, and nothing shows that clients get through it.
func (e Evidence) MayBeDown() bool {
	return e.State != Healthy && (e.Traffic != Flowing || e.OnlyStaleMembers)
}

// Action is the next operation to perform on a load balancer.
type Action int

const (
	// Keep leaves the load balancer in place, and deletes any unused replacement.
	Keep Action = iota
	// FailOver makes Octavia replace the load balancer's amphorae.
	FailOver
	// PrepareReplacement creates or finishes configuring a second load balancer. It does not affect clients.
	PrepareReplacement
	// MoveFloatingIP attaches the floating IP to the replacement. The old load balancer is deleted afterwards.
	MoveFloatingIP
	// Recreate deletes the load balancer, and creates another at its addresses.
	Recreate
)

// Reason is why an action is taken.
type Reason int

// The reasons to keep a load balancer.
const (
	NothingToDo Reason = iota
	HasTraffic
	MayHaveTraffic
	AddressCannotMove
	ReplacementUnsafe
	TurnedOff
)

// The reasons to fail over or replace a load balancer.
const (
	CreateFailed Reason = iota + TurnedOff + 1
	UserRequest
	RestoreAddress
	NoMembersLeft
	NoTraffic
	NeedsChange
	MayBeDown
)

// Decision is an action together with its reason. The zero value keeps the load balancer.
type Decision struct {
	Action Action
	Reason Reason
}

// Decide chooses whether to keep, fail over or replace the load balancer that e describes.
func Decide(e Evidence) Decision {
	reason, wanted := e.needsReplacement()
	automatic := e.State == Broken && reason != UserRequest
	// A failover keeps all child resources and addresses, so it need not wait until traffic has been absent for the whole
	// grace period.
	worthFailover := automatic && (wanted || e.Traffic == Quiet)
	failsOver := worthFailover && e.CanFailOver
	downtimeAllowed := reason == UserRequest || reason == NoMembersLeft || reason == NoTraffic
	switch {
	case automatic && e.AutoReplaceDisabled && reason != HasTraffic:
		return Decision{Keep, TurnedOff}
	case failsOver && e.awaitsTest():
		return Decision{PrepareReplacement, reasonToTest(reason, wanted)}
	case failsOver && e.Replacement == Absent:
		return Decision{FailOver, MayBeDown}
	case !wanted:
		return Decision{Keep, reason}
	case e.Unsafe:
		return Decision{Keep, ReplacementUnsafe}
	case e.State == NeverStarted:
		return Decision{Recreate, reason}
	case !e.AddressMovable && !downtimeAllowed:
		return Decision{Keep, AddressCannotMove}
	case e.Replacement != Ready:
		return Decision{PrepareReplacement, reason}
	case e.AddressMovable:
		return Decision{MoveFloatingIP, reason}
	default:
		return Decision{Recreate, reason}
	}
}

// awaitsTest reports whether a failover has to wait until a new load balancer is ready.
func (e Evidence) awaitsTest() bool {
	mayForward := !e.OnlyStaleMembers
	canBuild := !e.Unsafe && e.Replacement != Ready
	return e.NewAmphoraeUntested && mayForward && canBuild
}

func reasonToTest(reason Reason, wanted bool) Reason {
	if wanted {
		return reason
	}
	return MayBeDown
}

// needsReplacement reports whether the load balancer should be replaced, and the reason for either answer.
func (e Evidence) needsReplacement() (_ Reason, wanted bool) {
	switch {
	case e.Requested:
		return UserRequest, true
	case e.State == NeverStarted:
		return CreateFailed, true
	case e.State == Healthy && e.HasTemporaryVIP:
		return RestoreAddress, true
	case e.State == Healthy:
		return NothingToDo, false
	case e.OnlyStaleMembers:
		return NoMembersLeft, true
	case e.Traffic == Silent:
		return NoTraffic, true
	case e.Outdated:
		return NeedsChange, true
	case e.Traffic == Flowing:
		return HasTraffic, false
	case e.Offline, e.Traffic == Unreadable:
		return MayBeDown, true
	default:
		return MayHaveTraffic, false
	}
}
