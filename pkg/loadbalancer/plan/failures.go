package plan

import (
	"cmp"
	"errors"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Failures of a step that hold up no other step.
var (
	// ErrPartial: the step was applied as far as the cloud allows.
	ErrPartial = errors.New("only some of the members are accepted by Octavia")
	// ErrPostponed: the step can wait, and nothing is wrong meanwhile.
	ErrPostponed = errors.New("postponed")
)

// Runnable returns the steps of a plan that may be applied although others have failed, and the errors of those others.
// failure returns the error of a step that is not to be tried now.
//
//	this fails                                       and holds up
//	a write of the load balancer itself              every later step
//	the removal of a floating IP                     every later step
//	a pool, its members or its monitor               the listener in front of it
//	anything of a port                               the removal of what it may replace, unless a quota needs that
//	a rule of the security group                     a new monitor of a pool that serves
//	a step that shuts clients out                    a floating IP
//	anything                                         the removal of a group, and of what is on a former load balancer
func Runnable(steps []step.Step, actual *tree.Actual, failure func(step.Step) error) (run []step.Step, failures []error) {
	b := blockers{ports: map[tree.Key]bool{}, targets: NewTargets(actual), replaced: map[tree.Key]bool{}}
	for _, s := range steps {
		if create, ok := s.(CreateListener); ok {
			b.replaced[create.Desired.Key()] = true
		}
	}
	for _, s := range steps {
		if b.blocks(s) && !dropsInterim(s, actual, b.targets) {
			b.note(s, nil)
			continue
		}
		switch err := failure(s); {
		case err == nil:
			run = append(run, s)
		case errors.Is(err, ErrPostponed):
			b.postponed = true
		case errors.Is(err, ErrPartial):
			failures = append(failures, err)
		default:
			failures = append(failures, err)
			b.note(s, err)
		}
	}
	return run, failures
}

// blockers record which kinds of steps have failed, or wait for one that has.
type blockers struct {
	targets Targets
	// replaced are the ports that get a new listener.
	replaced map[tree.Key]bool

	all, some, postponed bool
	ports                map[tree.Key]bool
	address, group       bool
	rules                bool
	// open: clients can still reach what they should not.
	open bool
	// portQuota and ruleQuota: a removal may make room.
	portQuota, ruleQuota bool
}

func (b *blockers) note(s step.Step, err error) {
	quota := errors.Is(err, cloud.ErrQuota)
	b.some = true
	if key, ok := keyOf(s); ok {
		b.ports[key], b.portQuota = true, b.portQuota || quota
	}
	switch s := s.(type) {
	case CreateLoadBalancer, UpdateLoadBalancer, DeleteLoadBalancer, FailoverLoadBalancer, DetachFloatingIP, DeleteFloatingIP:
		b.all = true
	case CreateFloatingIP, AttachFloatingIP, DescribeFloatingIP:
		b.address = true
	case CreateSecurityGroup:
		b.group = true
	case CreateRules:
		b.rules, b.ruleQuota = true, quota
	case UpdateListener:
		at := b.targets.listeners[s.ID]
		b.open = b.open || at != nil && changedSet(&differences{}, "", s.Settings.AllowedCIDRs, at.Settings.AllowedCIDRs) != nil
	case DeleteListener:
		b.open = true
	case DeleteRule:
		b.open = b.open || s.Rule.PortMin != s.Rule.PortMax || b.targets.memberPorts[s.Rule.PortMin]
	}
	if b.targets.Former(s) {
		b.all = true
	}
}

func (b *blockers) blocks(s step.Step) bool {
	if b.all || b.holdsFormer(s) {
		return true
	}
	key, _ := keyOf(s)
	switch s := s.(type) {
	case UpdateListener:
		return s.Pool != nil && b.ports[key]
	case DeleteListener:
		return b.ports[key] || !b.replaced[key] && len(b.ports) > 0 && !b.portQuota
	case UpdateLoadBalancer:
		return b.some // the tag of a Service that leaves
	case DeletePool:
		return b.some && b.targets.defaultPools[s.ID]
	case CreateFloatingIP, AttachFloatingIP, DetachFloatingIP, DeleteFloatingIP:
		return b.address || b.open
	case CreateRules, SetPortGroups, DeleteRule, DeleteSecurityGroup:
		return b.blocksGroup(s)
	case CreateMonitor:
		mayFailAll := b.rules && b.targets.defaultPools[s.Pool.ID]
		return mayFailAll || b.ports[key]
	case DeleteCertificate:
		return len(b.ports) > 0
	default:
		return b.ports[key]
	}
}

// holdsFormer reports whether a step takes a part or a floating IP from a former load balancer, while the next one lacks
// something.
func (b *blockers) holdsFormer(s step.Step) bool {
	attach, _ := s.(AttachFloatingIP)
	takes := attach.Moves || b.targets.Former(s)
	return b.some && takes
}

// blocksGroup is blocks for the steps on security groups.
func (b *blockers) blocksGroup(s step.Step) bool {
	switch s := s.(type) {
	case SetPortGroups:
		return b.group || len(s.Remove) > 0 && (b.rules || s.Add == nil && len(b.ports) > 0)
	case DeleteRule:
		return !b.ruleQuota && (b.rules || len(b.ports) > 0)
	case DeleteSecurityGroup:
		return b.some || b.postponed
	default:
		return b.group
	}
}

// keyOf returns the port whose listener, pool, members or monitor a step writes.
func keyOf(s step.Step) (key tree.Key, ok bool) {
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

// Undo reports whether s, which wrote TLS settings, has left its listener in ERROR, and returns the step that takes them
// back; nil if they were there before. HAProxy has one configuration for all ports: while it refuses a part of it, no
// other change arrives. before and after are the load balancer around s.
func Undo(s step.Step, before, after *tree.Balancer) (undo step.Step, failed bool) {
	key, _ := keyOf(s)
	if after == nil || after.Listener(key) == nil || after.Listener(key).Provisioning != tree.Failed {
		return nil, false
	}
	const why = "the load balancer refuses its TLS settings"
	is := after.Listener(key)
	if before == nil || before.Listener(key) == nil || before.Listener(key).ID != is.ID {
		return DeleteListener{ID: is.ID, Key: key, Why: why}, true
	}
	d, old, now := differences{}, before.Listener(key).Settings.TLS(), is.Settings.TLS()
	if back := listenerChange(&d, &old, &now); !d.none() {
		return UpdateListener{ID: is.ID, Key: key, Settings: back, Why: why}, true
	}
	return nil, true
}

// WhyProbe is the reason of a Probe.
const WhyProbe = "to see whether the load balancer takes any change"

// Probe returns a write to one of the Service's listeners that changes nothing; nil if it has none.
func Probe(desired tree.Desired, actual tree.Actual) step.Step {
	if l := cmp.Or(newView(desired, actual).ownListeners()...); l != nil {
		return UpdateListener{ID: l.ID, Key: l.Key(), Name: &l.Name, Why: WhyProbe}
	}
	return nil
}

// Serves reports whether the Service has a listener.
func Serves(desired tree.Desired, actual tree.Actual) bool {
	return len(newView(desired, actual).ownListeners()) > 0
}

// Closes reports whether a step belongs to the removal of a floating IP from a Service that has become internal.
func Closes(desired *tree.Desired, s step.Step) bool {
	switch s.(type) {
	case DescribeFloatingIP, DetachFloatingIP, DeleteFloatingIP:
		return desired.FloatingIP == nil && !desired.Gone
	default:
		return false
	}
}

// WritesTLS reports whether a step writes settings of a listener that Octavia accepts and HAProxy may refuse.
func WritesTLS(s step.Step) bool {
	switch s := s.(type) {
	case CreateListener:
		return s.Desired.Protocol == tree.TerminatedHTTPS
	case UpdateListener:
		tls := s.Settings.TLS()
		return len(tls.Refs())+len(tls.TLSVersions)+len(tls.ALPNProtocols) > 0 || tls.TLSCiphers != nil
	default:
		return false
	}
}

// Routine reports whether the steps only follow nodes and pods, or build a new load balancer with any address. Lists
// that are some seconds old are good enough for those.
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
