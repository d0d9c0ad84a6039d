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
func (v *view) ensurePool(want *tree.Listener) ([]step.Step, *PoolRef) {
	if want.Pool == nil {
		return nil, nil
	}
	ref := PoolRef{Key: want.Key()}
	// The pool itself comes first, because Octavia accepts neither members nor a monitor in a pool in ERROR.
	if at := v.assigned[ref.Key]; at != nil {
		ref.ID = at.ID
		return append(v.updatePool(ref, want.Pool, at), v.fillPool(ref, want.Pool, at)...), &ref
	}
	create := CreatePool{Label: v.balancer.Label(), Key: ref.Key, Desired: *want.Pool}
	create.Desired.Members, create.Desired.Monitor = nil, nil
	return append([]step.Step{create}, v.fillPool(ref, want.Pool, &tree.Pool{})...), &ref
}

// ensureMembersAndMonitor returns the steps that update the members and the health monitor of a pool. An obsolete
// monitor is deleted first, because it could mark the new members as down. A new monitor is created after the members.
func (v *view) fillPool(ref PoolRef, want, at *tree.Pool) (steps []step.Step) {
	replace := at.MonitorID != "" && (want.Monitor == nil || at.Monitor != nil && at.Monitor.Type != want.Monitor.Type)
	if replace {
		why := "health checks are disabled"
		if want.Monitor != nil {
			why = "its type is " + at.Monitor.Type + " and cannot be updated in place"
		}
		steps = append(steps, DeleteMonitor{ID: at.MonitorID, Pool: ref, Why: why})
	}
	members := want.Members
	// Do not move members to another subnet while the load balancer needs a failover.
	if v.balancer.Provisioning == tree.Failed {
		members = withCurrentSubnets(members, at.Members)
	}
	steps = append(steps, setMembers(ref, members, at, v.balancer.VIP.SubnetID)...)
	switch {
	case want.Monitor == nil:
	case at.MonitorID == "" || replace:
		steps = append(steps, CreateMonitor{Pool: ref, Desired: *want.Monitor})
	case at.Monitor != nil:
		steps = append(steps, v.updateMonitor(ref, want.Monitor, at.Monitor)...)
	}
	return steps
}

func (v *view) updatePool(ref PoolRef, want, at *tree.Pool) []step.Step {
	d := differences{}
	update := UpdatePool{Pool: ref, Settings: poolChange(&d, &want.Settings, &at.Settings)}
	// A pool created by openstack-cloud-controller-manager has no tag. It needs none, because its name identifies the
	// Service.
	tags := lists.Filter(want.Tags, func(tag string) bool { return tag != v.desired.BalancerName })
	if !v.markedOurs(at.Tags, at.Name) {
		tags = union(tags, v.desired.BalancerName)
	}
	update.Tags, update.Name = v.mark(&d, want.Name, retagged(at.Tags, tags, v.desired.ObsoletePoolTags), at.Name, at.Tags)
	if at.Provisioning == tree.Failed {
		update.Settings = want.Settings
		d.add("it is in ERROR")
	}
	if d.none() {
		return nil
	}
	update.Why = d.why()
	return []step.Step{update}
}

// updateMonitor returns the step that updates the differing settings of a health monitor. With the ovn provider it
// sends all timing values, because older releases drop the values that an update omits (ovn_octavia_provider/helper.py,
// hm_update).
func (v *view) updateMonitor(ref PoolRef, want, at *tree.Monitor) []step.Step {
	d := differences{}
	change := monitorChange(&d, want, at)
	if !d.none() && v.balancer.Provider == tree.OVN {
		change.Delay, change.Timeout, change.MaxRetries, change.MaxRetriesDown = want.Delay, want.Timeout, want.MaxRetries, want.MaxRetriesDown
	}
	if at.Provisioning == tree.Failed {
		change = *want
		change.Name, change.Type = "", ""
		d.add("it is in ERROR")
	}
	if d.none() {
		return nil
	}
	return []step.Step{UpdateMonitor{ID: at.ID, Pool: ref, Change: change, Why: d.why()}}
}

// withCurrentSubnets returns the desired members, but with each existing member in its current subnet.
func withCurrentSubnets(want, have []tree.Member) []tree.Member {
	want = slices.Clone(want)
	for i := range want {
		if at := memberAt(have, want[i].Target); at != nil {
			want[i].SubnetID = at.SubnetID
		}
	}
	return want
}

// tagObsoletePools returns the steps that tag or rename obsolete pools that only their listener identifies as this
// Service's. The steps run before the listener is deleted or switches pools. Otherwise the pools could not be
// identified after a crash.
func (v *view) markAbandonedPools() []step.Step {
	var steps []step.Step
	for _, p := range v.pools {
		if v.assignedIDs[p.ID] || !v.ownsPool(p) || v.markedOurs(p.Tags, p.Name) {
			continue
		}
		d := differences{}
		update := UpdatePool{Pool: PoolRef{ID: p.ID, Key: v.keyOf(p)}}
		update.Tags, update.Name = v.mark(&d, owner.PartName("pool", 0, v.desired.BalancerName),
			union(p.Tags, v.desired.BalancerName), p.Name, p.Tags)
		update.Why = cmp.Or(d.why(), "mark")
		steps = append(steps, update)
	}
	return steps
}

// listenerKeyOfPool returns the key of the listener that has p as its default pool, or the zero key if there is none.
func (v *view) keyOf(p *tree.Pool) tree.Key {
	if users := v.users[p.ID]; len(users) > 0 && isDefault(users[0], p) {
		return users[0].Key()
	}
	return tree.Key{}
}

// assignPools selects an existing pool for each desired listener: the listener's current pool, or else an unused pool
// left by an interrupted change. The pool must have the desired protocol, because the protocol is immutable.
func (v *view) assignPools() {
	idle := v.idlePools()
	for i := range v.desired.Balancer.Listeners {
		want := &v.desired.Balancer.Listeners[i]
		at := v.balancer.Listener(want.Key())
		if want.Pool == nil || at != nil && !v.usable(at) {
			continue
		}
		candidates := idle[want.Pool.Name]
		if at != nil && at.Pool != nil {
			candidates = append([]*tree.Pool{at.Pool}, candidates...)
		}
		if i := slices.IndexFunc(candidates, func(p *tree.Pool) bool { return v.assignable(p, want) }); i >= 0 && v.assigned[want.Key()] == nil {
			v.assigned[want.Key()], v.assignedIDs[candidates[i].ID] = candidates[i], true
		}
	}
}

// canReusePool reports whether an existing pool can be used for the desired listener. A pool whose health monitor is
// stuck in PENDING_CREATE has to be replaced, because deleting only the monitor leaves the load balancer in
// PENDING_UPDATE forever (ovn_octavia_provider/helper.py, hm_delete).
func (v *view) assignable(p *tree.Pool, want *tree.Listener) bool {
	claimed := p.ID == want.Pool.ID && len(v.servicesOf(p.Tags, p.Name)) == 0
	available := (v.ownsPool(p) || claimed) && !v.assignedIDs[p.ID]
	created := !v.neverCreated.Has(p.ID) && !v.neverCreated.Has(p.MonitorID)
	return p.Protocol == want.Pool.Protocol && available && created
}

// unattachedPools returns the pools that are not the default pool of any listener, grouped by name. Pools with more
// members come first.
func (v *view) idlePools() map[string][]*tree.Pool {
	idle := map[string][]*tree.Pool{}
	for _, p := range slices.SortedStableFunc(slices.Values(v.pools), func(x, y *tree.Pool) int { return len(y.MemberIDs) - len(x.MemberIDs) }) {
		if v.keyOf(p) == (tree.Key{}) {
			idle[p.Name] = append(idle[p.Name], p)
		}
	}
	return idle
}
