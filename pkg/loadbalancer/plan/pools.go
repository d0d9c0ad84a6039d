package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// ensurePool creates or updates the pool of a wanted listener and returns it;
// nil for a listener without a pool.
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

// fillPool gives a pool its members and its monitor. A misconfigured monitor is handled before the members that it
// would mark as down; a new monitor comes after them.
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
	if v.balancer.Provisioning == tree.Failed { // it is failed over, and no members are moved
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
	// A pool of openstack-cloud-controller-manager has no tag, but its name
	// identifies the Service.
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

// updateMonitor changes what differs. Older releases of the provider ovn drop the timing values that an update omits
// (ovn_octavia_provider/helper.py, hm_update).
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

// withCurrentSubnets are the wanted members, each in the subnet that it has.
func withCurrentSubnets(want, have []tree.Member) []tree.Member {
	want = slices.Clone(want)
	for i := range want {
		if at := memberAt(have, want[i].Target); at != nil {
			want[i].SubnetID = at.SubnetID
		}
	}
	return want
}

// markAbandonedPools marks pools that only their listener identifies as this Service's, before that listener leaves
// them. Otherwise they could not be identified after a crash.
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

// keyOf is the key of the listener in front of the pool; the zero key for an idle pool.
func (v *view) keyOf(p *tree.Pool) tree.Key {
	if users := v.users[p.ID]; len(users) > 0 && isDefault(users[0], p) {
		return users[0].Key()
	}
	return tree.Key{}
}

// assignPools assigns existing pools to listeners: the current one, else an
// unused one from an interrupted change. Protocols never change in place, so
// only a pool of the right one will do.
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

// assignable reports whether a listener may keep or get a pool. One whose health monitor was never created is replaced
// with it: to delete that monitor alone leaves the load balancer in PENDING_UPDATE forever
// (ovn_octavia_provider/helper.py, hm_delete).
func (v *view) assignable(p *tree.Pool, want *tree.Listener) bool {
	claimed := p.ID == want.Pool.ID && len(v.servicesOf(p.Tags, p.Name)) == 0
	available := (v.ownsPool(p) || claimed) && !v.assignedIDs[p.ID]
	created := !v.neverCreated.Has(p.ID) && !v.neverCreated.Has(p.MonitorID)
	return p.Protocol == want.Pool.Protocol && available && created
}

// idlePools are those that are no listener's default pool, by name, the fullest first.
func (v *view) idlePools() map[string][]*tree.Pool {
	idle := map[string][]*tree.Pool{}
	for _, p := range slices.SortedStableFunc(slices.Values(v.pools), func(x, y *tree.Pool) int { return len(y.MemberIDs) - len(x.MemberIDs) }) {
		if v.keyOf(p) == (tree.Key{}) {
			idle[p.Name] = append(idle[p.Name], p)
		}
	}
	return idle
}
