package explain

import (
	"fmt"
	"slices"

	"underlay/cli/snapshot"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/nodestate"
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
	case f.isChanging() && len(m.missing) > 0:
		return waiting(hopMembers, joinTruncated(m.missing)+" will be added")
	case len(m.all) == 0 && len(m.missing) == 0 && f.cannotHaveMembers():
		return affected(hopMembers, "the load balancer has no members", "")
	}
	h := mergeWorst(f.memberSetHop(m), f.memberSettingsHop(m))
	if h.Faulty() {
		return h.degradedIf(m.anyServing()).losslessIf(f.healthyMembersSuffice(m))
	}
	if silent := m.names((*backend).failsHealthChecks); len(silent) > 0 {
		evidence := "health checks fail for " + joinTruncated(silent)
		if slices.ContainsFunc(m.all, func(b backend) bool { return b.failsHealthChecks() && b.node != nil }) { // nodePortsHop reports the cause
			return affected(hopMembers, evidence, "").degradedIf(m.anyServing()).losslessIf(f.healthyMembersSuffice(m))
		}
		return f.unhealthyMembersHop(hopMembers, evidence, "The pods do not respond to Octavia's health checks, although the APIs show nothing that blocks them.", m)
	}
	undetected := m.names(func(b *backend) bool {
		lostItsPods := !b.shouldRespond && !nodestate.Ready(b.host)
		return lostItsPods && b.passesHealthChecks() && b.inRotation()
	})
	awaited := m.names(func(b *backend) bool { return b.awaitsMonitor })
	total := len(m.names(func(*backend) bool { return true }))
	answer := len(m.names(func(b *backend) bool { return b.member.Operating == tree.Online }))
	switch {
	case h.State != OK:
		return h
	case len(undetected) > 0:
		return waiting(hopMembers, "the health monitor has not noticed yet that no pod is ready on "+joinTruncated(undetected))
	case len(awaited) > 0:
		return waiting(hopMembers, "the health monitor has not noticed yet that a pod is ready on "+joinTruncated(awaited))
	case !slices.ContainsFunc(m.all, func(b backend) bool { return b.monitored }):
		return ok(hopMembers, step.Count(total, "member")+", without a health monitor")
	case f.hasLocalPolicy():
		return ok(hopMembers, fmt.Sprintf("%d of %d healthy; only nodes with a pod are expected to be healthy", answer, total))
	}
	return ok(hopMembers, fmt.Sprintf("%d of %d healthy", answer, total))
}

// cannotHaveMembers reports whether there is no pool, or no pod that could be a member.
func (f *serviceFacts) cannotHaveMembers() bool {
	noPool := len(f.assignment.Listeners) == 0 || len(f.pools.Value) == 0
	noPod := f.usesPodMembers() && len(readyEndpoints(f.endpoints.Value)) == 0
	return noPool || noPod
}

// memberFailures are the reasons of the events that say why the members are not updated.
var memberFailures = []string{"LoadBalancerMembersRefused", "NoMembers"}

// memberSetHop checks whether the pools have exactly the nodes or pods that should be members.
func (f *serviceFacts) memberSetHop(m *backends) Hop {
	byController := func(evidence string) Hop {
		return f.notReconciledHop(hopMembers, evidence, "The members are out of date. If the controller manager is running, it updates them within seconds.", memberFailures...)
	}
	harmless := f.controllerWorks() && f.healthyMembersSuffice(m)
	stray := m.names(func(b *backend) bool { return b.unrecognized && b.inRotation() })
	empty := first(f.listenerKeys(), func(key *tree.Key) bool {
		return f.hasOwnPool(f.listener(*key)) && !slices.ContainsFunc(m.all, func(b backend) bool { return b.key == *key })
	})
	hasPods := len(readyEndpoints(f.endpoints.Value)) > 0
	noMemberHasPod := len(m.all) > 0 && !slices.ContainsFunc(m.all, func(b backend) bool { return b.shouldRespond })
	switch {
	case len(m.missing) > 0 && harmless:
		return waiting(hopMembers, joinTruncated(m.missing)+" will be added")
	case len(m.missing) > 0:
		return byController("missing from the pool: " + joinTruncated(m.missing))
	case empty != nil:
		h := byController("the pool for " + empty.String() + " has no members")
		if why := first(f.preview.Value.Warnings, isAboutMembers); why != nil {
			return broken(hopMembers, h.Evidence, "No members can be added: "+why.Message+".", f.describeCommand())
		}
		return h
	case len(stray) > 0 && harmless:
		return waiting(hopMembers, joinTruncated(stray)+" will be removed")
	case len(stray) > 0 && hasPods:
		return byController("these members are neither nodes nor pods of the Service: " + joinTruncated(stray))
	case f.hasLocalPolicy() && hasPods && noMemberHasPod:
		return broken(hopMembers, "no member node runs a pod of the Service", "With externalTrafficPolicy Local, a node forwards connections only to its own pods, but the pods run on nodes that are not members.",
			f.listPods(), "kubectl get nodes -L node.kubernetes.io/exclude-from-external-load-balancers")
	case f.preview.Value.Members == nil:
		return f.notPlannedHop(hopMembers, "it is not known which members the pools should have")
	}
	return ok(hopMembers)
}

// memberSettingsHop checks for members that receive no connections because they are in ERROR, are disabled or have
// weight 0.
func (f *serviceFacts) memberSettingsHop(m *backends) Hop {
	fault := func(what, cause string, fix func(*backend) []text.Command, has func(*backend) bool) Hop {
		var all []text.Command
		for _, b := range lists.Filter(lists.Pointers(m.all), has) {
			all = append(all, fix(b)...)
		}
		if len(all) == 0 {
			return ok(hopMembers)
		}
		return broken(hopMembers, what+joinTruncated(m.names(has)), cause, f.whenActive(all...)...)
	}
	enable := func(b *backend) []text.Command {
		return []text.Command{text.Commandf("openstack loadbalancer member set --enable --wait %s %s", b.poolID, b.member.ID)}
	}
	var targets snapshot.Memo[tree.Key, advice.Target]
	resetWeight := func(b *backend) []text.Command {
		t := targets.Get(b.key, func() advice.Target {
			return f.repairTarget(serviceRepair{mends: portDown, port: b.key, members: m, reconciled: true})
		})
		return advice.NewRepair("set the weight of these members of "+b.key.String()+" to 1",
			text.Commandf("openstack loadbalancer member set --weight 1 --wait %s %s", b.poolID, b.member.ID),
			"the member receives connections even if somebody has drained it on purpose", manualDrift).Lines(t)
	}
	inError := ok(hopMembers)
	if failed := m.names(func(b *backend) bool { return b.member.Provisioning == tree.Failed }); len(failed) > 0 {
		inError = broken(hopMembers, "members in ERROR: "+joinTruncated(failed),
			"Octavia could not add or update these members, but those that worked before may still serve. Underlay tries again within minutes. If that fails, check their subnet and your quota.",
			f.partInErrorFix()...)
	}
	offline := m.names(func(b *backend) bool {
		return b.shouldServe() && b.member.Operating == tree.Offline && b.member.Provisioning == tree.Active
	})
	var cutOff snapshot.Memo[tree.Key, bool]
	// A working controller manager gives a node its weight back shortly after an uncordon.
	restoresWeights := f.controllerWorks()
	drainedByMistake := func(b *backend) bool {
		if !b.drained() || b.unrecognized {
			return false
		}
		cutsOffPort := b.shouldRespond && cutOff.Get(b.key, func() bool { return m.noneUsable(b.key) })
		return cutsOffPort || b.planned && !restoresWeights
	}
	h := mergeWorst(
		inError,
		fault("disabled members: ", "These members were disabled.", enable, func(b *backend) bool { return b.member.Disabled && !b.unrecognized }),
		fault("members with weight 0: ", "Members with weight 0 receive no new connections.", resetWeight, drainedByMistake),
	)
	if h.State == OK && len(offline) > 0 && f.balancer.Value.Provisioning == tree.Active {
		return unchecked(hopMembers, "Octavia has no health status for "+joinTruncated(offline))
	}
	return h
}
