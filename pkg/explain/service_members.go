package explain

import (
	"fmt"
	"slices"

	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// membersHop checks the set of members, their settings, and the results of their health checks.
func (f *serviceFacts) membersHop(m *backends) Hop {
	b := f.balancer.Value
	switch {
	case f.members.Err != nil:
		return unknown(hopMembers, f.members.Err)
	case b == nil:
		return f.missingHop(hopMembers)
	case b.Provisioning.Pending() && len(m.missing) > 0:
		return waiting(hopMembers, joinTruncated(m.missing)+" will be added")
	case len(m.all) == 0 && len(m.missing) == 0 && f.cannotHaveMembers():
		return affected(hopMembers, "the load balancer has no members", "")
	}
	if h := worst(f.memberSetHop(m), f.memberSettingsHop(m)); h.State != OK {
		return h.degradedIf(m.serving()).losslessIf(f.othersServe(m))
	}
	if silent := m.names((*backend).fails); len(silent) > 0 {
		evidence := "health checks fail for " + joinTruncated(silent)
		if slices.ContainsFunc(m.all, func(b backend) bool { return b.fails() && b.node != nil }) { // the hop of the NodePorts has the cause
			return affected(hopMembers, evidence, "").degradedIf(m.serving())
		}
		return f.silence(hopMembers, evidence, "The pods do not respond to Octavia's health checks, although the APIs show nothing that blocks them.", m)
	}
	total := len(m.names(func(*backend) bool { return true }))
	answer := len(m.names(func(b *backend) bool { return b.member.Operating == tree.Online }))
	switch {
	case !slices.ContainsFunc(m.all, func(b backend) bool { return b.monitored }):
		return ok(hopMembers, step.Count(total, "member")+", without a health monitor")
	case f.local():
		return ok(hopMembers, fmt.Sprintf("%d of %d healthy; only nodes with a pod are expected to be healthy", answer, total))
	}
	return ok(hopMembers, fmt.Sprintf("%d of %d healthy", answer, total))
}

// cannotHaveMembers reports whether there is no pool, or no pod that could be a member.
func (f *serviceFacts) cannotHaveMembers() bool {
	noPool := len(f.holding.Listeners) == 0 || len(f.pools.Value) == 0
	noPod := f.byPods() && len(readyEndpoints(f.endpoints.Value)) == 0
	return noPool || noPod
}

// memberSetHop checks whether the members are the nodes or pods that serve.
func (f *serviceFacts) memberSetHop(m *backends) Hop {
	byController := func(evidence string) Hop {
		return f.waitsForController(hopMembers, evidence, "The members are out of date. If the controller manager is running, it updates them within seconds.", "LoadBalancerMembersRefused", "NoMembers")
	}
	stray := m.names(func(b *backend) bool { return b.stray && b.chosen() })
	empty := first(f.keys(), func(key *tree.Key) bool {
		return f.hasOwnPool(f.listener(*key)) && !slices.ContainsFunc(m.all, func(b backend) bool { return b.key == *key })
	})
	hasPods := len(readyEndpoints(f.endpoints.Value)) > 0
	noMemberHasPod := len(m.all) > 0 && !slices.ContainsFunc(m.all, func(b backend) bool { return b.expected })
	switch {
	case len(m.missing) > 0:
		return byController("missing from the pool: " + joinTruncated(m.missing))
	case empty != nil:
		h := byController("the pool for " + empty.String() + " has no members")
		if why := first(f.preview.Value.Warnings, isAboutMembers); why != nil {
			return broken(hopMembers, h.Evidence, "No members can be added: "+why.Message+".", f.kubectl("describe"))
		}
		return h
	case len(stray) > 0 && hasPods:
		return byController("these members are neither nodes nor pods of the Service: " + joinTruncated(stray))
	case f.local() && hasPods && noMemberHasPod:
		return broken(hopMembers, "no member node runs a pod of the Service", "With externalTrafficPolicy Local, a node forwards connections only to its own pods, but the pods run on nodes that are not members.",
			f.listPods(), "kubectl get nodes -L node.kubernetes.io/exclude-from-external-load-balancers")
	}
	return ok(hopMembers)
}

// memberSettingsHop checks whether the members that should take connections do.
func (f *serviceFacts) memberSettingsHop(m *backends) Hop {
	fault := func(what, cause string, verb text.Command, has func(*backend) bool) Hop {
		var fix []text.Command
		for i := range m.all {
			if b := &m.all[i]; has(b) {
				fix = append(fix, text.Commandf("openstack loadbalancer member %s --wait %s %s", verb, b.poolID, b.member.ID))
			}
		}
		if len(fix) == 0 {
			return ok(hopMembers)
		}
		return broken(hopMembers, what+joinTruncated(m.names(has)), cause, f.whenActive(fix...)...)
	}
	offline := m.names(func(b *backend) bool {
		return b.takes() && b.member.Operating == tree.Offline && b.member.Provisioning == tree.Active
	})
	h := worst(
		fault("members in ERROR: ", "Octavia could not add these members: check their subnet and your quota. After you delete them, the controller manager adds them again.", "delete",
			func(b *backend) bool { return b.member.Provisioning == tree.Failed }),
		fault("disabled members: ", "These members were disabled.", "set --enable", func(b *backend) bool { return b.member.Disabled && !b.stray }),
		fault("members with weight 0: ", "Members with weight 0 receive no new connections.", "set --weight 1", func(b *backend) bool { return b.drained() && !b.leaving && !b.stray }),
	)
	if h.State == OK && len(offline) > 0 && f.balancer.Value.Provisioning == tree.Active {
		return unchecked(hopMembers, "Octavia has no health status for "+joinTruncated(offline))
	}
	return h
}
