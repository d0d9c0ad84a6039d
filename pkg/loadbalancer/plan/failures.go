package plan

import (
	"cmp"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// A step that returns one of these errors does not block later steps in Runnable, except that ErrPostponed blocks the
// deletion of a security group.
var (
	// ErrPartial means that Octavia accepted only some of the members in a step.
	ErrPartial = errors.New("only some of the members are accepted by Octavia")
	// ErrPostponed means that a step is not urgent and will run later.
	ErrPostponed = errors.New("postponed")
)

// Runnable returns the steps of a plan that can run although other steps have failed, and the errors of the failed
// steps. The caller's failure function returns an error for a step that must not be tried now, for example because it
// failed recently, and nil for any other step. A blocked step counts as failed for the steps after it.
//
//	A failure to                            blocks
//	write the load balancer itself          every later step
//	remove a floating IP                    every later step
//	write a pool, its members or monitor    the pool's listener
//	set up a Service port                   deleting old listeners, pools and rules, except to free quota
//	create a security group rule            adding a monitor to a pool that serves traffic
//	delete a default rule that matters      adding rules to the security group, and adding the group to ports
//	add the group to a substitute's port    adding that node to pools that have enough other members
//	restrict access                         changes to floating IPs
//	apply any step                          deleting a security group, and cleaning up a previous load balancer
func Runnable(steps []step.Step, actual *tree.Actual, failure func(step.Step) error) (run []step.Step, failures []error) {
	b := failureTracker{failedListeners: map[tree.Key]bool{}, targets: NewTargets(actual), newListeners: map[tree.Key]bool{}}
	for _, s := range steps {
		if create, ok := s.(CreateListener); ok {
			b.newListeners[create.Desired.Key()] = true
		}
	}
	waiting := waitingNodes{actual: actual, addresses: sets.New[string]()}
	for _, planned := range steps {
		s := waiting.leaveOutOf(planned)
		if s == nil {
			continue
		}
		if b.blocks(s) && !deletesSupersededCertificate(s, actual, b.targets) {
			b.recordFailure(s, nil)
			waiting.recordSkipped(s)
			continue
		}
		err := failure(s)
		if err != nil {
			waiting.recordSkipped(s)
		}
		switch {
		case err == nil:
			run = append(run, s)
		case errors.Is(err, ErrPostponed):
			b.postponed = true
		case errors.Is(err, ErrPartial):
			failures = append(failures, err)
		default:
			failures = append(failures, err)
			b.recordFailure(s, err)
		}
	}
	return run, failures
}

// failureTracker records which kinds of steps have failed or are blocked, to decide which later steps must not run.
type failureTracker struct {
	targets Targets
	// newListeners contains the ports for which the plan creates a listener.
	newListeners map[tree.Key]bool

	// blockAll is true if a failure blocks every later step. postponed is true if a step returned ErrPostponed.
	blockAll, anyFailed, postponed bool
	// failedListeners contains the ports for which a step on the listener, pool, members or monitor has failed.
	failedListeners                       map[tree.Key]bool
	floatingIPFailed, securityGroupFailed bool
	rulesFailed                           bool
	// restrictionFailed is true if a step that restricts access has failed or is blocked.
	restrictionFailed bool
	// These flags are true if a step failed on an Octavia quota (octaviaQuotaHit) or on the quota of security group
	// rules (ruleQuotaHit). The failure then does not block deleting obsolete listeners or rules, which can free quota.
	octaviaQuotaHit, ruleQuotaHit bool
}

// recordFailure records that s has failed with err. err is nil if an earlier failure blocks s.
func (b *failureTracker) recordFailure(s step.Step, err error) {
	quota := errors.Is(err, cloud.ErrQuota)
	b.anyFailed = true
	if key, ok := listenerKeyOf(s); ok {
		b.failedListeners[key], b.octaviaQuotaHit = true, b.octaviaQuotaHit || quota
	}
	switch s := s.(type) {
	case CreateLoadBalancer, UpdateLoadBalancer, DeleteLoadBalancer, FailoverLoadBalancer, DetachFloatingIP, DeleteFloatingIP:
		b.blockAll = true
	case CreateFloatingIP, AttachFloatingIP, DescribeFloatingIP:
		b.floatingIPFailed = true
	case CreateSecurityGroup:
		b.securityGroupFailed = true
	case DeleteDefaultRule:
		b.securityGroupFailed = b.securityGroupFailed || !s.Redundant
	case CreateRules:
		b.rulesFailed, b.ruleQuotaHit = true, b.ruleQuotaHit || quota
	case UpdateListener:
		existing := b.targets.listeners[s.ID]
		b.restrictionFailed = b.restrictionFailed || existing != nil && changedSet(&differences{}, "", s.Settings.AllowedCIDRs, existing.Settings.AllowedCIDRs) != nil
	case DeleteListener:
		b.restrictionFailed = true
	case DeleteRule:
		admitsClients := s.Rule.Direction != neutron.Egress && (s.Rule.PortMin != s.Rule.PortMax || b.targets.memberPorts[s.Rule.PortMin])
		b.restrictionFailed = b.restrictionFailed || admitsClients
	}
	if b.targets.Former(s) {
		b.blockAll = true
	}
}

// blocks reports whether s must not run because of the failures recorded so far. See the table at Runnable.
func (b *failureTracker) blocks(s step.Step) bool {
	if b.blockAll || b.blocksPreviousBalancerStep(s) {
		return true
	}
	key, _ := listenerKeyOf(s)
	switch s := s.(type) {
	case UpdateListener:
		return s.Pool != nil && b.failedListeners[key]
	case DeleteListener:
		return b.failedListeners[key] || !b.newListeners[key] && len(b.failedListeners) > 0 && !b.octaviaQuotaHit
	case UpdateLoadBalancer:
		// After any failure, do not update the load balancer. The update might remove the Service's tag, which marks
		// its cleanup as unfinished.
		return b.anyFailed
	case DeletePool:
		return b.anyFailed && b.targets.defaultPools[s.ID]
	case CreateFloatingIP, AttachFloatingIP, DetachFloatingIP, DeleteFloatingIP:
		return b.floatingIPFailed || b.restrictionFailed
	case CreateRules, SetPortGroups, DeleteRule, DeleteSecurityGroup:
		return b.blocksSecurityGroupStep(s)
	case CreateMonitor:
		// Do not add a monitor to a pool in use while security group rules are missing. Its health checks might not
		// reach the members, and would then mark them all as down.
		mayMarkAllDown := b.rulesFailed && b.targets.defaultPools[s.Pool.ID]
		return mayMarkAllDown || b.failedListeners[key]
	case DeleteCertificate:
		return len(b.failedListeners) > 0
	default:
		return b.failedListeners[key]
	}
}

// blocksPreviousBalancerStep reports whether s must wait because it changes a previous load balancer of the Service, or
// takes that load balancer's floating IP. After any failure the current load balancer might be incomplete, so the
// previous one has to keep working.
func (b *failureTracker) blocksPreviousBalancerStep(s step.Step) bool {
	attach, _ := s.(AttachFloatingIP)
	takesFromPrevious := attach.Moves || b.targets.Former(s)
	return b.anyFailed && takesFromPrevious
}

func (b *failureTracker) blocksSecurityGroupStep(s step.Step) bool {
	switch s := s.(type) {
	case SetPortGroups:
		return b.securityGroupFailed || len(s.Remove) > 0 && (b.rulesFailed || s.Add == nil && len(b.failedListeners) > 0)
	case DeleteRule:
		return !b.ruleQuotaHit && (b.rulesFailed || len(b.failedListeners) > 0)
	case DeleteSecurityGroup:
		return b.anyFailed || b.postponed
	default:
		return b.securityGroupFailed
	}
}

// listenerKeyOf returns the protocol and port of the listener that a step changes, directly or through its pool,
// members or monitor.
func listenerKeyOf(s step.Step) (key tree.Key, ok bool) {
	switch s := s.(type) {
	case CreateListener:
		return s.Desired.Key(), true
	case UpdateListener:
		return s.Key, true
	case DeleteListener:
		return s.Key, true
	case CreatePool:
		return s.Key, true
	}
	pool, ok := PoolOf(s)
	return pool.Key, ok && pool.Key != tree.Key{}
}

// WhyProbe is the reason shown in messages for the no-op update that Probe returns.
const WhyProbe = "to see whether the load balancer takes any change"

// Probe returns a no-op update of one of the Service's listeners, which tests whether the load balancer still applies
// changes. It returns nil if the Service has no listener.
func Probe(desired tree.Desired, actual tree.Actual) step.Step {
	if l := cmp.Or(newPlanner(desired, actual).ownListeners()...); l != nil {
		return UpdateListener{ID: l.ID, Key: l.Key(), Name: &l.Name, Why: WhyProbe}
	}
	return nil
}

// Serves reports whether the load balancer has a listener that belongs to the Service.
func Serves(desired tree.Desired, actual tree.Actual) bool {
	return len(newPlanner(desired, actual).ownListeners()) > 0
}

// Closes reports whether a step is part of removing the floating IP from a Service that has become internal.
func Closes(desired *tree.Desired, s step.Step) bool {
	switch s.(type) {
	case DescribeFloatingIP, DetachFloatingIP, DeleteFloatingIP:
		return desired.FloatingIP == nil && !desired.Gone
	default:
		return false
	}
}

// Routine reports whether all steps are safe to apply even if they were planned from a cache that is a few seconds old.
// These steps are safe:
//   - updating members, or the security groups of ports, as after a change of nodes or pods;
//   - creating a security group or its rules, or storing a certificate;
//   - creating a load balancer that replaces no other, or a floating IP without a specific address.
func Routine(steps []step.Step) bool {
	return !slices.ContainsFunc(steps, func(s step.Step) bool {
		switch s := s.(type) {
		case SetMembers, SetPortGroups, CreateSecurityGroup, CreateRules, StoreCertificate:
			return false
		case CreateLoadBalancer:
			return s.Why != ""
		case CreateFloatingIP:
			return s.Intent.Address != ""
		default:
			return true
		}
	})
}
