// Package repair decides whether a load balancer is kept, failed over or replaced. It has no side effects. The
// controller's actions, the Service's condition and the dry runs of the command-line tool all use this decision.
package repair

// BalancerState classifies a load balancer by whether Octavia can still update it.
type BalancerState int

const (
	// Healthy means that the load balancer accepts changes.
	Healthy BalancerState = iota
	// Broken means that the load balancer is in ERROR, or that its amphora accepts no changes. It might still forward
	// traffic.
	Broken
	// NeverStarted means that the load balancer has been in ERROR since its creation.
	NeverStarted
)

// Traffic classifies a load balancer's client activity according to its statistics.
type Traffic int

const (
	// Unknown means that the statistics have not been read twice yet, so there is nothing to compare.
	Unknown Traffic = iota
	// Flowing means that a client was connected within the last health.GracePeriod.
	Flowing
	// BrieflyIdle means that there is no traffic, but health.GracePeriod has not elapsed yet.
	BrieflyIdle
	// LongIdle means that there has been no traffic for at least health.GracePeriod.
	LongIdle
	// Unreadable means that reads of the statistics fail, and the last result can no longer be trusted.
	Unreadable
	// NotReported means that the statistics show no traffic, but the provider is not known to count connections.
	NotReported
)

// ReplacementState is the state of the new load balancer that is to replace the current one.
type ReplacementState int

const (
	// Absent means that no new load balancer exists.
	Absent ReplacementState = iota
	// Preparing means that the new load balancer does not serve all ports yet.
	Preparing
	// Ready means that the new load balancer is ACTIVE and has the ports of all its Services.
	Ready
)

// BalancerFacts holds the facts about a load balancer that Decide uses.
type BalancerFacts struct {
	State   BalancerState
	Traffic Traffic
	// Outdated is true if the load balancer is missing a change that one of its Services needs.
	Outdated bool
	// Offline is true if the operating status says that the load balancer serves no traffic. That status can be stale.
	Offline bool
	// OnlyStaleMembers is true if all members point to nodes or pods that no longer exist.
	OnlyStaleMembers bool
	// AddressMovable is true if clients reach the load balancer only through a floating IP, which can be moved to a new
	// load balancer.
	AddressMovable bool
	// Unsafe is true if replacing the load balancer would lose configuration, widen access or break a Service.
	Unsafe bool
	// Requested is true if the user has requested that the load balancer be replaced.
	Requested bool
	// HasTemporaryVIP is true if the load balancer replaced another one, and should have the old load balancer's
	// private VIP but still has a different address.
	HasTemporaryVIP bool
	// AutoReplaceDisabled is true if cloud.conf turns automatic replacement off.
	AutoReplaceDisabled bool
	// CanFailOver is true if the cloud has not denied a failover, and none was tried recently.
	CanFailOver bool
	// NewAmphoraeUntested is true if it is not known whether newly created amphorae can reach the members. A failover
	// cannot be undone, so this is first tested by creating a second load balancer.
	NewAmphoraeUntested bool
	Replacement         ReplacementState
}

// AppearsToServeNoClients reports whether the load balancer has never started, or shows no sign of serving a client.
func (e BalancerFacts) AppearsToServeNoClients() bool {
	return e.State == NeverStarted || e.Traffic == LongIdle || e.OnlyStaleMembers
}

// WorksAsDesired reports whether the load balancer is healthy, or at least has traffic and an up-to-date configuration.
func (e BalancerFacts) WorksAsDesired() bool {
	return e.State == Healthy || e.Traffic == Flowing && !e.Outdated
}

// MayBeDown reports whether the load balancer is unhealthy and there is no proof that it still serves clients.
func (e BalancerFacts) MayBeDown() bool {
	return e.State != Healthy && (e.Traffic != Flowing || e.OnlyStaleMembers)
}

// Action is the next operation to perform on a load balancer.
type Action int

const (
	// Keep leaves the load balancer in place. If a second load balancer was created to replace it, the second is
	// deleted.
	Keep Action = iota
	// FailOver makes Octavia replace the load balancer's amphorae.
	FailOver
	// PrepareReplacement creates or finishes configuring a second load balancer. It does not affect clients.
	PrepareReplacement
	// MoveFloatingIP attaches the floating IP to the new load balancer. The old one is deleted afterwards.
	MoveFloatingIP
	// Recreate deletes the load balancer, and then creates a new one with the same addresses.
	Recreate
)

// Reason is why an action is taken.
type Reason int

// The reasons to keep a load balancer.
const (
	// NothingToDo means that the load balancer is healthy and needs no replacement.
	NothingToDo Reason = iota
	// HasTraffic means that the load balancer is broken, but up to date and serving clients.
	HasTraffic
	// MayHaveTraffic means that the load balancer is broken, but it is not known whether clients still use it.
	MayHaveTraffic
	// AddressCannotMove means that a replacement would cause downtime, because BalancerFacts.AddressMovable is false.
	AddressCannotMove
	// ReplacementUnsafe means that a replacement is needed, but BalancerFacts.Unsafe is true.
	ReplacementUnsafe
	// TurnedOff means that cloud.conf disables automatic replacement.
	TurnedOff
)

// The reasons to fail over or replace a load balancer.
const (
	// CreateFailed means that the load balancer has been in ERROR since its creation.
	CreateFailed Reason = iota + TurnedOff + 1
	// UserRequest means that the user has requested a replacement.
	UserRequest
	// RestoreAddress means that the load balancer is healthy, but lacks the private VIP of the one that it replaced.
	RestoreAddress
	// NoMembersLeft means that the load balancer is broken, and none of its members exists any more.
	NoMembersLeft
	// NoTraffic means that the load balancer is broken, and has had no traffic for health.GracePeriod.
	NoTraffic
	// NeedsChange means that the load balancer is broken, and is missing a change that a Service needs.
	NeedsChange
	// MayBeDown means that the load balancer is broken, and might have stopped serving clients. Every FailOver decision
	// has this reason.
	MayBeDown
)

// Decision is an action together with its reason. The zero value keeps the load balancer.
type Decision struct {
	Action Action
	Reason Reason
}

// Decide chooses whether to keep, fail over or replace the load balancer that e describes.
func Decide(e BalancerFacts) Decision {
	reason, wanted := e.needsReplacement()
	automatic := e.State == Broken && reason != UserRequest
	// Unlike a replacement, a failover loses no configuration or address. It is therefore already worth trying after a
	// short time without traffic (BrieflyIdle).
	worthFailover := automatic && (wanted || e.Traffic == BrieflyIdle)
	failsOver := worthFailover && e.CanFailOver
	downtimeAllowed := reason == UserRequest || reason == NoMembersLeft || reason == NoTraffic
	switch {
	case automatic && e.AutoReplaceDisabled && reason != HasTraffic:
		return Decision{Keep, TurnedOff}
	case failsOver && e.needsTestBeforeFailover():
		return Decision{PrepareReplacement, reasonForTestBalancer(reason, wanted)}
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

// needsTestBeforeFailover reports whether a test load balancer must first prove that new amphorae work.
func (e BalancerFacts) needsTestBeforeFailover() bool {
	mayForward := !e.OnlyStaleMembers
	canBuild := !e.Unsafe && e.Replacement != Ready
	return e.NewAmphoraeUntested && mayForward && canBuild
}

// reasonForTestBalancer returns the reason to report when a second load balancer is created to test new amphorae before
// a failover. Its arguments are the results of needsReplacement.
func reasonForTestBalancer(reason Reason, wanted bool) Reason {
	if wanted {
		return reason
	}
	return MayBeDown
}

// needsReplacement reports whether the load balancer should be replaced, and the reason for either answer.
func (e BalancerFacts) needsReplacement() (_ Reason, wanted bool) {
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
	case e.Traffic == LongIdle:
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
