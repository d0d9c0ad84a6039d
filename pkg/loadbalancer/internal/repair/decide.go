// Package repair decides whether a load balancer is kept, failed over or replaced. It is pure. The controller, the
// condition of a Service, and the dry runs of the tool all read this decision.
package repair

// State is what Octavia can do with a load balancer.
type State int

const (
	// Healthy accepts changes.
	Healthy State = iota
	// Broken is in ERROR, or its amphora accepts no change. It may still forward traffic.
	Broken
	// NeverStarted is in ERROR since its creation.
	NeverStarted
)

// Traffic is what the statistics of a load balancer show.
type Traffic int

const (
	// Unknown means that there are no two readings to compare yet.
	Unknown Traffic = iota
	// Flowing means that a client was connected within the grace period.
	Flowing
	// Quiet means that no client was seen, for less than the grace period.
	Quiet
	// Silent means that no client was seen for the grace period.
	Silent
	// Unreadable means that reads have failed for the grace period.
	Unreadable
	// NotReported means that the provider is not known to count connections.
	NotReported
)

// Progress is how far a second load balancer is.
type Progress int

const (
	// Absent means that there is none.
	Absent Progress = iota
	// Building means that it does not serve all ports yet.
	Building
	// Ready means that it is ACTIVE, and has the ports of all Services.
	Ready
)

// Evidence is all that the decision depends on.
type Evidence struct {
	State   State
	Traffic Traffic
	// Outdated: the load balancer lacks something that one of its Services needs.
	Outdated bool
	// Offline: its operating status says that it serves nothing. That status may be stale.
	Offline bool
	// NoMembers: none of the nodes and pods that it forwards to is left.
	NoMembers bool
	// Movable: its Services publish only a floating IP.
	Movable bool
	// Unsafe: a replacement would lose something, open something, or not serve a Service.
	Unsafe bool
	// Requested: the user has asked for a replacement.
	Requested bool
	// Displaced: an earlier replacement has yet to restore the private address.
	Displaced bool
	// Disabled: cloud.conf turns automatic replacement off.
	Disabled bool
	// CanFailOver: a failover has not been denied, and none was tried recently.
	CanFailOver bool
	// Untested: a new load balancer could show whether new amphorae reach the members, and none has done so recently. A
	// failover cannot be undone.
	Untested    bool
	Replacement Progress
}

// ServesNobody reports whether the load balancer has never started, or shows no sign of serving a client.
func (e Evidence) ServesNobody() bool {
	return e.State == NeverStarted || e.Traffic == Silent || e.NoMembers
}

// ServesAsAsked reports whether the load balancer is healthy, or is known to have clients and all that its Services need.
func (e Evidence) ServesAsAsked() bool {
	return e.State == Healthy || e.Traffic == Flowing && !e.Outdated
}

// MayBeDown reports whether the load balancer is not healthy, and nothing shows that clients get through it.
func (e Evidence) MayBeDown() bool {
	return e.State != Healthy && (e.Traffic != Flowing || e.NoMembers)
}

// Action is what is done with a load balancer.
type Action int

const (
	// Keep leaves it in place, and deletes an unused replacement.
	Keep Action = iota
	// FailOver lets Octavia replace its amphorae.
	FailOver
	// Build creates or completes a second load balancer. It changes nothing for clients.
	Build
	// Move attaches the floating IP to the second load balancer. The old one is deleted afterwards.
	Move
	// Recreate deletes it, and creates another at its addresses.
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

// The reasons for any other action.
const (
	CreateFailed Reason = iota + TurnedOff + 1
	UserRequest
	RestoreAddress
	NoMembersLeft
	NoTraffic
	NeedsChange
	MayBeDown
)

// Verdict is the decision. The zero value keeps the load balancer.
type Verdict struct {
	Action Action
	Reason Reason
}

// Decide returns the verdict for the evidence.
func Decide(e Evidence) Verdict {
	why, wanted := e.cause()
	automatic := e.State == Broken && why != UserRequest
	// A failover keeps all parts and addresses, so it does not wait for the end of the grace period.
	worthFailover := automatic && (wanted || e.Traffic == Quiet)
	failsOver := worthFailover && e.CanFailOver
	downtimeAllowed := why == UserRequest || why == NoMembersLeft || why == NoTraffic
	switch {
	case automatic && e.Disabled && why != HasTraffic:
		return Verdict{Keep, TurnedOff}
	case failsOver && e.awaitsTest():
		return Verdict{Build, reasonToTest(why, wanted)}
	case failsOver && e.Replacement == Absent:
		return Verdict{FailOver, MayBeDown}
	case !wanted:
		return Verdict{Keep, why}
	case e.Unsafe:
		return Verdict{Keep, ReplacementUnsafe}
	case e.State == NeverStarted:
		return Verdict{Recreate, why}
	case !e.Movable && !downtimeAllowed:
		return Verdict{Keep, AddressCannotMove}
	case e.Replacement != Ready:
		return Verdict{Build, why}
	case e.Movable:
		return Verdict{Move, why}
	default:
		return Verdict{Recreate, why}
	}
}

// awaitsTest reports whether a failover has to wait until a new load balancer is ready.
func (e Evidence) awaitsTest() bool {
	mayForward := !e.NoMembers
	canBuild := !e.Unsafe && e.Replacement != Ready
	return e.Untested && mayForward && canBuild
}

func reasonToTest(why Reason, wanted bool) Reason {
	if wanted {
		return why
	}
	return MayBeDown
}

// cause reports whether another load balancer is wanted, and the reason for either answer.
func (e Evidence) cause() (_ Reason, wanted bool) {
	switch {
	case e.Requested:
		return UserRequest, true
	case e.State == NeverStarted:
		return CreateFailed, true
	case e.State == Healthy && e.Displaced:
		return RestoreAddress, true
	case e.State == Healthy:
		return NothingToDo, false
	case e.NoMembers:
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
