package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// ensurePool returns the steps that create or update the pool of a desired listener, and a reference to that pool. Both
// are nil for a listener without a pool.
func (pl *planner) ensurePool(want *tree.Listener) ([]step.Step, *PoolRef) {
	if want.Pool == nil {
		return nil, nil
	}
	ref := PoolRef{Key: want.Key()}
	// Update the pool before its members and monitor. Octavia rejects those while the pool is in ERROR, and the update
	// repairs the pool.
	if existing := pl.assignedPools[ref.Key]; existing != nil {
		ref.ID = existing.ID
		return append(pl.updatePool(ref, want.Pool, existing), pl.ensureMembersAndMonitor(ref, want.Pool, existing)...), &ref
	}
	create := CreatePool{Label: pl.balancer.Label(), Key: ref.Key, Desired: *want.Pool}
	create.Desired.Members, create.Desired.Monitor = nil, nil
	return append([]step.Step{create}, pl.ensureMembersAndMonitor(ref, want.Pool, &tree.Pool{})...), &ref
}

// ensureMembersAndMonitor returns the steps that update the members and the health monitor of a pool. An obsolete
// monitor is deleted first, because it could mark the new members as down. A new monitor is created after the members.
func (pl *planner) ensureMembersAndMonitor(ref PoolRef, want, existing *tree.Pool) (steps []step.Step) {
	replace := existing.MonitorID != "" && (want.Monitor == nil || existing.Monitor != nil && existing.Monitor.Type != want.Monitor.Type)
	if replace {
		why := "health checks are disabled"
		if want.Monitor != nil {
			why = "its type is " + existing.Monitor.Type + " and cannot be updated in place"
		}
		steps = append(steps, DeleteMonitor{ID: existing.MonitorID, Pool: ref, Why: why})
	}
	members := want.Members
	// Do not move members to another subnet while the load balancer needs a failover.
	if pl.balancer.Provisioning == tree.Failed {
		members = withCurrentSubnets(members, existing.Members)
	}
	steps = append(steps, setMembers(ref, members, existing, pl.balancer.VIP.SubnetID, want.FollowsPods)...)
	switch {
	case want.Monitor == nil:
	case existing.MonitorID == "" || replace:
		steps = append(steps, CreateMonitor{Pool: ref, Desired: *want.Monitor})
	case existing.Monitor != nil:
		steps = append(steps, pl.updateMonitor(ref, want.Monitor, existing.Monitor)...)
	}
	return steps
}

func (pl *planner) updatePool(ref PoolRef, want, existing *tree.Pool) []step.Step {
	d := differences{}
	update := UpdatePool{Pool: ref, Settings: changedSettings(&d, &want.Settings, &existing.Settings)}
	// Add the Service's tag only if nothing else identifies the Service. A pool created by
	// openstack-cloud-controller-manager has no tag and needs none, because its name identifies the Service.
	tags := lists.Filter(want.Tags, func(tag string) bool { return tag != pl.desired.BalancerName })
	if !pl.identifiesService(existing.Tags, existing.Name) {
		tags = union(tags, pl.desired.BalancerName)
	}
	update.Tags, update.Name = pl.changedTagsOrName(&d, want.Name, mergeTags(existing.Tags, tags, pl.desired.ObsoletePoolTags), existing.Name, existing.Tags)
	if existing.Provisioning == tree.Failed {
		update.Settings = want.Settings
		d.add("it is in ERROR")
	}
	if d.empty() {
		return nil
	}
	update.Why = d.summary()
	return []step.Step{update}
}

// updateMonitor returns the step that updates the differing settings of a health monitor. With the ovn provider it
// sends all timing values, because older releases drop the values that an update omits (ovn_octavia_provider/helper.py,
// hm_update).
func (pl *planner) updateMonitor(ref PoolRef, want, existing *tree.Monitor) []step.Step {
	d := differences{}
	change := changedSettings(&d, want, existing)
	if !d.empty() && pl.balancer.Provider == tree.OVN {
		change.Delay, change.Timeout, change.MaxRetries, change.MaxRetriesDown = want.Delay, want.Timeout, want.MaxRetries, want.MaxRetriesDown
	}
	if existing.Provisioning == tree.Failed {
		change = *want
		change.Name, change.Type = "", ""
		d.add("it is in ERROR")
	}
	if d.empty() {
		return nil
	}
	return []step.Step{UpdateMonitor{ID: existing.ID, Pool: ref, Change: change, Why: d.summary()}}
}

// withCurrentSubnets returns the desired members, but with each existing member in its current subnet.
func withCurrentSubnets(want, have []tree.Member) []tree.Member {
	want = slices.Clone(want)
	for i := range want {
		if existing := findMember(have, want[i].Target); existing != nil {
			want[i].SubnetID = existing.SubnetID
		}
	}
	return want
}

// tagObsoletePools returns the steps that mark obsolete pools as this Service's, by tag or name, before they lose their
// listener. A pool with a legacy name can be traced to the Service only through its listener. It would leak if the
// controller crashed after deleting the listener and before deleting the pool.
func (pl *planner) tagObsoletePools() []step.Step {
	var steps []step.Step
	for _, p := range pl.pools {
		if pl.assignedPoolIDs[p.ID] || !pl.ownsPool(p) || pl.identifiesService(p.Tags, p.Name) {
			continue
		}
		d := differences{}
		update := UpdatePool{Pool: PoolRef{ID: p.ID, Key: pl.listenerKeyOfPool(p)}}
		update.Tags, update.Name = pl.changedTagsOrName(&d, owner.PartName("pool", 0, pl.desired.BalancerName),
			union(p.Tags, pl.desired.BalancerName), p.Name, p.Tags)
		update.Why = cmp.Or(d.summary(), "mark")
		steps = append(steps, update)
	}
	return steps
}

// listenerKeyOfPool returns the key of the listener that has p as its default pool, or the zero key if there is none.
func (pl *planner) listenerKeyOfPool(p *tree.Pool) tree.Key {
	if users := pl.listenersByPool[p.ID]; len(users) > 0 && isDefaultPool(users[0], p) {
		return users[0].Key()
	}
	return tree.Key{}
}

// assignPools selects an existing pool for each desired listener: the listener's current pool, or else an unused pool
// left by an interrupted change. The pool must have the desired protocol, because the protocol is immutable.
func (pl *planner) assignPools() {
	unattached := pl.unattachedPools()
	for i := range pl.desired.Balancer.Listeners {
		want := &pl.desired.Balancer.Listeners[i]
		existing := pl.balancer.Listener(want.Key())
		if want.Pool == nil || existing != nil && !pl.mayUseListener(existing) {
			continue
		}
		candidates := unattached[want.Pool.Name]
		if existing != nil && existing.Pool != nil {
			candidates = append([]*tree.Pool{existing.Pool}, candidates...)
		}
		if i := slices.IndexFunc(candidates, func(p *tree.Pool) bool { return pl.canReusePool(p, want) }); i >= 0 && pl.assignedPools[want.Key()] == nil {
			pl.assignedPools[want.Key()], pl.assignedPoolIDs[candidates[i].ID] = candidates[i], true
		}
	}
}

// canReusePool reports whether an existing pool can be used for the desired listener. A pool whose health monitor is
// stuck in PENDING_CREATE has to be replaced, because deleting only the monitor leaves the load balancer in
// PENDING_UPDATE forever (ovn_octavia_provider/helper.py, hm_delete).
func (pl *planner) canReusePool(p *tree.Pool, want *tree.Listener) bool {
	claimed := p.ID == want.Pool.ID && len(pl.owningServices(p.Tags, p.Name)) == 0
	available := (pl.ownsPool(p) || claimed) && !pl.assignedPoolIDs[p.ID]
	created := !pl.stuckInCreateIDs.Has(p.ID) && !pl.stuckInCreateIDs.Has(p.MonitorID)
	return p.Protocol == want.Pool.Protocol && available && created
}

// unattachedPools returns the pools that are not the default pool of any listener, grouped by name. Pools with more
// members come first.
func (pl *planner) unattachedPools() map[string][]*tree.Pool {
	unattached := map[string][]*tree.Pool{}
	for _, p := range slices.SortedStableFunc(slices.Values(pl.pools), func(x, y *tree.Pool) int { return len(y.MemberIDs) - len(x.MemberIDs) }) {
		if pl.listenerKeyOfPool(p) == (tree.Key{}) {
			unattached[p.Name] = append(unattached[p.Name], p)
		}
	}
	return unattached
}
