package loadbalancer

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Octavia changes one pool at a time, and a terminating pod has to be drained in all pools before it exits. The code in
// this file limits that to the change in progress plus one change for each pool: every write drains the pods that are
// terminating by then, and the pools take turns.

// drainStoppedPods returns the step that is about to be written, without the pods that have stopped serving since it
// was planned, and with weight 0 for those that have begun to terminate.
func (c *Controller) drainStoppedPods(ctx context.Context, r *reconcile, observed *observe.Observation, s plan.SetMembers) plan.SetMembers {
	if c.options.Endpoints == nil || !spec.UsesPodMembers(observed.Kube.Service) {
		return s
	}
	endpoints, err := c.options.Endpoints(ctx, observed.Kube.Service)
	if err != nil {
		return s // the next reconcile reports the error
	}
	members := observed.Intent.WithoutStoppedPods(s.Pool.Key, s.Members, endpoints, observed.Desired.Capabilities)
	updated, differs := withFewerMembers(s, members)
	if differs {
		r.writtenPods[s.Pool.Key] = members
	}
	return updated
}

// withFewerMembers returns s with other members, and reports whether they differ. The members must be a subset of
// s.Members, and may differ from them only in their weights.
func withFewerMembers(s plan.SetMembers, members []tree.Member) (updated plan.SetMembers, differs bool) {
	weights := make(map[tree.Target]int, len(members))
	for _, m := range members {
		weights[m.Target] = ptr.Deref(m.Weight, 1)
	}
	stays := func(t tree.Target) bool { _, found := weights[t]; return found }
	updated = s
	updated.Members, updated.Removed = members, slices.Clone(s.Removed)
	updated.Added, updated.Changed = lists.Filter(s.Added, stays), lists.Filter(s.Changed, stays)
	for _, m := range s.Members {
		if stays(m.Target) && weights[m.Target] == ptr.Deref(m.Weight, 1) {
			continue
		}
		differs = true
		switch {
		case slices.Contains(s.Added, m.Target):
		case !stays(m.Target):
			updated.Removed = append(updated.Removed, m.Target)
		case !slices.Contains(s.Changed, m.Target):
			updated.Changed = append(updated.Changed, m.Target)
		}
	}
	return updated, differs
}

// oldestPoolsFirst reorders consecutive member updates of a Service whose members are pods, so that the pool that has
// gone longest without a change is written first.
func oldestPoolsFirst(observed *observe.Observation, steps []step.Step) []step.Step {
	if observed.Actual.Balancer == nil || !spec.UsesPodMembers(observed.Kube.Service) {
		return steps
	}
	updatedAt := map[string]string{}
	for _, pool := range observed.Actual.Balancer.AllPools() {
		updatedAt[pool.ID] = pool.UpdatedAt
	}
	// lastChange is "" for a step that has to stay in its place.
	lastChange := func(s step.Step) string {
		set, _ := s.(plan.SetMembers)
		return updatedAt[set.Pool.ID]
	}
	steps = slices.Clone(steps)
	for first := 0; first < len(steps); first++ {
		end := first
		for end < len(steps) && lastChange(steps[end]) != "" {
			end++
		}
		slices.SortStableFunc(steps[first:end], func(a, b step.Step) int { return cmp.Compare(lastChange(a), lastChange(b)) })
		first = end
	}
	return steps
}
