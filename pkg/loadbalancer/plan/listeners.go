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
func (pl *planner) ensureListeners() []step.Step {
	steps := pl.tagObsoletePools()
	for i := range pl.desired.Balancer.Listeners {
		want := &pl.desired.Balancer.Listeners[i]
		existing := pl.balancer.Listener(want.Key())
		if existing != nil && !pl.mayUseListener(existing) {
			continue // The listener does not belong to this Service. Check reports the conflict.
		}
		pool, ref := pl.ensurePool(want)
		before, after := pl.splitPoolStepsAtAttach(pool)
		steps = append(steps, slices.Concat(before, pl.ensureListener(want, existing, ref), after)...)
	}
	return steps
}

// splitPoolStepsAtAttach splits the steps of a pool into those that run before the pool is attached to its listener,
// and those that run after. With ovn and third-party providers, the health monitor has to be created after:
//   - ovn does not bind an existing monitor when a listener switches pools (ovn_octavia_provider/helper.py, _add_lbhc).
//   - A10's driver fails to create a monitor for a pool without a listener.
func (pl *planner) splitPoolStepsAtAttach(pool []step.Step) (before, after []step.Step) {
	capabilities := pl.desired.Capabilities
	needsListener := capabilities.Provider == tree.OVN || capabilities.ThirdParty()
	i := slices.IndexFunc(pool, step.Is[CreateMonitor])
	if i < 0 || !needsListener {
		return pool, nil
	}
	return pool[:i], pool[i:]
}

func (pl *planner) updateAllowedCIDRs() (steps []step.Step) {
	for _, want := range lists.Pointers(pl.desired.Balancer.Listeners) {
		if existing := pl.balancer.Listener(want.Key()); existing != nil && pl.mayUseListener(existing) && !pl.stuckInCreateIDs.Has(existing.ID) {
			steps = append(steps, setAllowedCIDRs(existing, want.Settings.AllowedCIDRs)...)
		}
	}
	return steps
}

// setAllowedCIDRs returns the step that updates the allowed CIDRs of a listener, if they differ. For a listener in
// ERROR it writes a non-empty list even if it is unchanged, because Octavia can report CIDRs that it failed to apply.
func setAllowedCIDRs(l *tree.Listener, allowed []string) []step.Step {
	d, mayNotBeInEffect := differences{}, len(allowed) > 0 && l.Provisioning == tree.Failed
	if changedSet(&d, "allowed CIDRs", allowed, l.Settings.AllowedCIDRs) == nil && !mayNotBeInEffect {
		return nil
	}
	return []step.Step{UpdateListener{ID: l.ID, Key: l.Key(), Settings: tree.ListenerSettings{AllowedCIDRs: allowed}, Why: cmp.Or(d.summary(), "it is in ERROR")}}
}

func (pl *planner) ensureListener(want, existing *tree.Listener, ref *PoolRef) []step.Step {
	create := CreateListener{Label: pl.balancer.Label(), Desired: *want, Pool: ref}
	create.Desired.Pool, create.PoolHasCertificates = nil, want.Pool != nil && want.Pool.Settings.HasCertificates()
	switch {
	case existing == nil:
		return []step.Step{create}
	case existing.Protocol != want.Protocol:
		drop := DeleteListener{ID: existing.ID, Key: existing.Key(), Why: fmt.Sprintf(
			"its protocol changes from %s to %s, which cannot be updated in place", existing.Protocol, want.Protocol)}
		// The new listener fails if Octavia cannot read its certificates, which only a request can reveal. Setting For
		// makes package apply test that request before it deletes the old listener.
		if want.Protocol == tree.TerminatedHTTPS {
			drop.For = &create
		}
		return []step.Step{drop, create}
	case pl.stuckInCreateIDs.Has(existing.ID):
		return []step.Step{DeleteListener{ID: existing.ID, Key: existing.Key(), Why: "Octavia never finished creating it"}, create}
	default:
		return pl.updateListener(want, existing, ref)
	}
}

func (pl *planner) updateListener(want, existing *tree.Listener, ref *PoolRef) []step.Step {
	d := differences{}
	update := UpdateListener{ID: existing.ID, Key: existing.Key(), Settings: changedSettings(&d, &want.Settings, &existing.Settings)}
	if ref != nil && (existing.Pool == nil || existing.Pool.ID != ref.ID) {
		update.Pool, update.PoolHasCertificates = ref, want.Pool.Settings.HasCertificates()
		d.add("switches to another pool")
	}
	update.Tags, update.Name = pl.changedTagsOrName(&d, want.Name, mergeTags(existing.Tags, want.Tags, pl.desired.ObsoleteListenerTags), existing.Name, existing.Tags)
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

// mergeTags returns the actual tags without the obsolete tags, plus the wanted tags. Unrelated tags are preserved.
func mergeTags(actual, wanted, obsolete []string) []string {
	kept := lists.Filter(actual, func(tag string) bool { return !slices.Contains(obsolete, tag) })
	// The result must not be nil: nil means "unchanged", so the last tag could never be removed.
	return append([]string{}, union(kept, wanted...)...)
}

// changedTagsOrName returns the new tags that mark a listener or pool as this Service's or, if the API has no tags, the
// new name. name and wanted are the desired name and tags; actualName and actual are the current ones. Both results are
// nil if nothing has to change.
//
// A name that already identifies the Service is kept. Names contain the index of the Service port, so reordering the
// ports would otherwise cause renames.
func (pl *planner) changedTagsOrName(d *differences, name string, wanted []string, actualName string, actual []string) ([]string, *string) {
	switch {
	case actual != nil && (!containsAll(actual, wanted) || !containsAll(wanted, actual)):
		d.add("tags")
		return wanted, nil
	case actual == nil && !pl.identifiesService(nil, actualName) && name != "":
		d.add("name")
		return nil, &name
	default:
		return nil, nil
	}
}

// NeverCreated returns a text for messages, such as "listener TCP/80", for each of the Service's listeners, pools and
// health monitors that Octavia accepted but never finished creating.
func NeverCreated(desired tree.Desired, actual tree.Actual) []string {
	pl := newPlanner(desired, actual)
	var names []string
	for _, l := range pl.ownListeners() {
		if pl.stuckInCreateIDs.Has(l.ID) {
			names = append(names, "listener "+l.Key().String())
		}
	}
	for _, p := range pl.pools {
		switch {
		case !pl.ownsPool(p):
		case pl.stuckInCreateIDs.Has(p.ID):
			names = append(names, "pool "+cmp.Or(p.Name, p.ID))
		case pl.stuckInCreateIDs.Has(p.MonitorID):
			names = append(names, "the health monitor of pool "+cmp.Or(p.Name, p.ID))
		}
	}
	return names
}

// deleteObsoleteChildren returns the steps that delete the Service's listeners that are no longer desired, and then its
// unused pools.
func (pl *planner) deleteObsoleteChildren() []step.Step {
	if pl.desired.Balancer.Listeners == nil && !pl.desired.Gone {
		return nil
	}
	var steps []step.Step
	for _, l := range pl.ownListeners() {
		if !pl.isPortDesired(l) {
			steps = append(steps, DeleteListener{ID: l.ID, Key: l.Key(), Why: "the Service has no such port"})
		}
	}
	for _, p := range pl.pools {
		used := pl.assignedPoolIDs[p.ID] || pl.usedByOtherListeners(p) || pl.usedByL7Policy(p)
		if pl.ownsPool(p) && !used {
			steps = append(steps, DeletePool{ID: p.ID, Name: p.Name, Why: "no listener uses it"})
		}
	}
	return steps
}

// usedByL7Policy reports whether an L7 policy might redirect to the pool. It assumes so if a listener that stays has L7
// policies and refers to the pool other than as its default pool.
func (pl *planner) usedByL7Policy(p *tree.Pool) bool {
	return slices.ContainsFunc(pl.listenersByPool[p.ID], func(l *tree.Listener) bool { return l.L7Policies > 0 && !isDefaultPool(l, p) && pl.isPortDesired(l) })
}
