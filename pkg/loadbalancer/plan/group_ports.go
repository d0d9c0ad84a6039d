package plan

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// ExtendGroupToAllNodes adds the ports of the nodes that are not members to the desired security group, if the group has a
// rule that they may depend on: one that a user added, or a default rule that CheckDefaultRules keeps. The argument all
// lists the project's security groups.
func ExtendGroupToAllNodes(desired *tree.Desired, actual tree.Actual, all []*neutron.SecurityGroup) {
	intent := desired.SecurityGroup
	if len(intent.OtherPortIDs) == 0 {
		return
	}
	pl := newPlanner(*desired, actual)
	for _, group := range pl.findManagedGroups().owned {
		current := lists.Filter(lists.Pointers(actual.Ports), func(p *neutron.Port) bool { return portHasGroup(p, group.ID) })
		defaults := pl.defaultRules(group, len(current) > 0)
		mayBeNeeded := func(rule neutron.GroupRule) bool {
			if slices.ContainsFunc(defaults, func(r neutron.GroupRule) bool { return r.ID == rule.ID }) {
				return len(portsLacking(&rule, current, all)) > 0
			}
			return !tree.IsManagedRule(desired.Cluster, group, &rule)
		}
		if slices.ContainsFunc(group.Rules, mayBeNeeded) {
			intent.PortIDs = lists.Unique(slices.Concat(intent.PortIDs, intent.OtherPortIDs))
			return
		}
	}
}

// waitingNodes are the nodes that do not become members yet, because their ports have not got the managed security group.
type waitingNodes struct {
	actual    *tree.Actual
	addresses sets.Set[string]
	// removalCanWait is SetPortGroups.RemovalCanWait.
	removalCanWait bool
}

// recordSkipped records that s does not run now.
func (w *waitingNodes) recordSkipped(s step.Step) {
	set, ok := s.(SetPortGroups)
	if !ok || !set.BeforeJoining {
		return
	}
	w.removalCanWait = set.RemovalCanWait
	if port := lists.First(w.actual.Ports, func(p neutron.Port) bool { return p.ID == set.PortID }); port != nil {
		w.addresses.Insert(lists.Map(port.FixedIPs, func(ip neutron.FixedIP) string { return ip.Address })...)
	}
}

// leaveOutOf returns s without the addition of the waiting nodes, or nil if s changes nothing else. If fewer than half of the
// members would serve then, it returns nil while the old members work. Otherwise it returns s unchanged, because the nodes'
// own groups may admit the load balancer.
func (w *waitingNodes) leaveOutOf(s step.Step) step.Step {
	if ports, ok := s.(SetPortGroups); ok && ports.Add == nil && w.removalCanWait {
		return nil // the port's node may still be a member
	}
	set, ok := s.(SetMembers)
	if !ok || len(w.addresses) == 0 {
		return s
	}
	waiting := sets.New(lists.Filter(set.Added, func(t tree.Target) bool { return w.addresses.Has(t.Address) })...)
	if !servesWithout(&set, len(waiting)) {
		if w.removalCanWait {
			return nil
		}
		return s
	}
	set.Members = slices.DeleteFunc(slices.Clone(set.Members), func(m tree.Member) bool { return waiting.Has(m.Target) })
	set.Added = slices.DeleteFunc(slices.Clone(set.Added), waiting.Has)
	if len(set.Added)+len(set.Changed)+len(set.Removed) == 0 {
		return nil
	}
	return set
}

// servesWithout reports whether at least half of the step's serving members remain without this many of them.
func servesWithout(set *SetMembers, waiting int) bool {
	return 2*waiting <= len(lists.Filter(set.Members, func(m tree.Member) bool { return ptr.Deref(m.Weight, 1) > 0 }))
}

// DelaysRemoval reports whether the steps remove or drain members only after they have prepared the ports of substitutes,
// although the removal should not wait for that. It should wait if the members still work, and too few others would remain.
func DelaysRemoval(steps []step.Step) bool {
	ports := lists.Filter(steps, PreparesSubstitute)
	if len(ports) == 0 {
		return false
	}
	first, _ := ports[0].(SetPortGroups)
	return slices.ContainsFunc(steps, func(s step.Step) bool {
		set, ok := s.(SetMembers)
		return ok && len(set.Removed)+len(set.Changed) > 0 && (!first.RemovalCanWait || servesWithout(&set, len(ports)))
	})
}

// PreparesSubstitute reports whether s adds the managed security group to the port of a node that is about to join a pool.
func PreparesSubstitute(s step.Step) bool {
	set, ok := s.(SetPortGroups)
	return ok && set.BeforeJoining
}
