package plan

import (
	"cmp"
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// ensureListeners returns the steps that create or update each desired listener, preceded by the steps for its pool.
func (v *view) ensureListeners() []step.Step {
	steps := v.markAbandonedPools()
	for i := range v.desired.Balancer.Listeners {
		want := &v.desired.Balancer.Listeners[i]
		at := v.balancer.Listener(want.Key())
		if at != nil && !v.usable(at) {
			continue // The listener does not belong to this Service. Check reports the conflict.
		}
		pool, ref := v.ensurePool(want)
		before, after := v.aroundListener(pool)
		steps = append(steps, slices.Concat(before, v.ensureListener(want, at, ref), after)...)
	}
	return steps
}

// splitPoolSteps splits the steps of a pool into the steps before and after the pool is attached to its listener. Only
// with the amphora provider is the monitor created before. The ovn provider binds a health check to the listener's port
// when either is created, but not when the listener switches pools (ovn_octavia_provider/helper.py, _add_lbhc). A10's
// driver fails to create a monitor without a listener.
func (v *view) aroundListener(pool []step.Step) (before, after []step.Step) {
	can := v.desired.Capabilities
	needsListener := can.Provider == tree.OVN || can.ThirdParty()
	i := slices.IndexFunc(pool, step.Is[CreateMonitor])
	if i < 0 || !needsListener {
		return pool, nil
	}
	return pool[:i], pool[i:]
}

// updateAllowedCIDRs returns the steps that update the source ranges of existing listeners that are still desired.
func (v *view) updateAllowedCIDRs() (steps []step.Step) {
	for _, want := range lists.Pointers(v.desired.Balancer.Listeners) {
		if at := v.balancer.Listener(want.Key()); at != nil && v.usable(at) && !v.neverCreated.Has(at.ID) {
			steps = append(steps, setAllowedCIDRs(at, want.Settings.AllowedCIDRs)...)
		}
	}
	return steps
}

// setAllowedCIDRs returns the step that updates the allowed CIDRs of a listener, if they differ. They are also
// rewritten on a listener in ERROR, for which Octavia may report a restriction that is not in effect.
func setAllowedCIDRs(l *tree.Listener, allowed []string) []step.Step {
	d, unproven := differences{}, len(allowed) > 0 && l.Provisioning == tree.Failed
	if changedSet(&d, "allowed CIDRs", allowed, l.Settings.AllowedCIDRs) == nil && !unproven {
		return nil
	}
	return []step.Step{UpdateListener{ID: l.ID, Key: l.Key(), Settings: tree.ListenerSettings{AllowedCIDRs: allowed}, Why: cmp.Or(d.why(), "it is in ERROR")}}
}

// ensureListener creates or updates the listener of an existing pool.
func (v *view) ensureListener(want, at *tree.Listener, ref *PoolRef) []step.Step {
	create := CreateListener{Label: v.balancer.Label(), Desired: *want, Pool: ref}
	create.Desired.Pool = nil
	switch {
	case at == nil:
		return []step.Step{create}
	case at.Protocol != want.Protocol:
		drop := DeleteListener{ID: at.ID, Key: at.Key(), Why: fmt.Sprintf(
			"its protocol changes from %s to %s, which cannot be updated in place", at.Protocol, want.Protocol)}
		// Only Octavia can tell whether the certificates are readable, so test the new listener before the deletion.
		if want.Protocol == tree.TerminatedHTTPS {
			drop.For = &create
		}
		return []step.Step{drop, create}
	case v.neverCreated.Has(at.ID):
		return []step.Step{DeleteListener{ID: at.ID, Key: at.Key(), Why: "Octavia never finished creating it"}, create}
	default:
		return v.updateListener(want, at, ref)
	}
}

func (v *view) updateListener(want, at *tree.Listener, ref *PoolRef) []step.Step {
	d := differences{}
	update := UpdateListener{ID: at.ID, Key: at.Key(), Settings: listenerChange(&d, &want.Settings, &at.Settings)}
	if ref != nil && (at.Pool == nil || at.Pool.ID != ref.ID) {
		update.Pool = ref
		d.add("switches to another pool")
	}
	update.Tags, update.Name = v.mark(&d, want.Name, retagged(at.Tags, want.Tags, v.desired.ObsoleteListenerTags), at.Name, at.Tags)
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

// mergeTags returns the actual tags without the obsolete tags, plus the wanted tags. Unrelated tags are preserved.
func retagged(actual, wanted, obsolete []string) []string {
	kept := lists.Filter(actual, func(tag string) bool { return !slices.Contains(obsolete, tag) })
	// The result must not be nil: nil means "unchanged", so the last tag could never be removed.
	return append([]string{}, union(kept, wanted...)...)
}

// tagsOrNameUpdate returns the tags or the name to write so that a listener or pool is identified as this Service's.
// Both are nil if nothing has to change. The name is used only if the API has no tags. The port index in the name is
// not compared, so reordering the ports of a Service causes no update.
func (v *view) mark(d *differences, name string, wanted []string, actualName string, actual []string) ([]string, *string) {
	switch {
	case actual != nil && (!containsAll(actual, wanted) || !containsAll(wanted, actual)):
		d.add("tags")
		return wanted, nil
	case actual == nil && !v.markedOurs(nil, actualName) && name != "":
		d.add("name")
		return nil, &name
	default:
		return nil, nil
	}
}

// NeverCreated describes the Service's listeners, pools and health monitors that Octavia accepted but never finished
// creating.
func NeverCreated(desired tree.Desired, actual tree.Actual) []string {
	v := newView(desired, actual)
	var names []string
	for _, l := range v.ownListeners() {
		if v.neverCreated.Has(l.ID) {
			names = append(names, "listener "+l.Key().String())
		}
	}
	for _, p := range v.pools {
		switch {
		case !v.ownsPool(p):
		case v.neverCreated.Has(p.ID):
			names = append(names, "pool "+cmp.Or(p.Name, p.ID))
		case v.neverCreated.Has(p.MonitorID):
			names = append(names, "the health monitor of pool "+cmp.Or(p.Name, p.ID))
		}
	}
	return names
}

// deleteObsoleteChildren returns the steps that delete the Service's listeners that are no longer desired, and then its
// unused pools.
func (v *view) dropParts() []step.Step {
	if v.desired.Balancer.Listeners == nil && !v.desired.Gone {
		return nil
	}
	var steps []step.Step
	for _, l := range v.ownListeners() {
		if !v.wanted(l) {
			steps = append(steps, DeleteListener{ID: l.ID, Key: l.Key(), Why: "the Service has no such port"})
		}
	}
	for _, p := range v.pools {
		used := v.assignedIDs[p.ID] || v.usedByOthers(p) || v.usedByPolicy(p)
		if v.ownsPool(p) && !used {
			steps = append(steps, DeletePool{ID: p.ID, Name: p.Name, Why: "no listener uses it"})
		}
	}
	return steps
}

// usedByPolicy reports whether an L7 policy of a listener that is still desired sends requests to the pool.
func (v *view) usedByPolicy(p *tree.Pool) bool {
	return slices.ContainsFunc(v.users[p.ID], func(l *tree.Listener) bool { return l.L7Policies > 0 && !isDefault(l, p) && v.wanted(l) })
}
