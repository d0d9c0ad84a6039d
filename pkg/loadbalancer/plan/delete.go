package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// cleanupSteps returns the steps that delete all cloud resources of the Service. The load balancer is deleted before
// the floating IP, so that the Service keeps its address if Octavia rejects the deletion.
func (v *view) deleteService() []step.Step {
	// Clean up a previous load balancer first if it is healthier than the current one, so that its cleanup does not
	// wait for a repair. A dead amphora is visible only in the statuses of the child resources.
	early := func(b *tree.Balancer) bool {
		if v.balancer == nil || v.deletesBalancer() || b.Provisioning == tree.Failed {
			return false
		}
		healthier := len(v.balancer.Unsettled()) > 0 && len(b.Unsettled()) == 0
		return v.needsRepair() || healthier
	}
	return slices.Concat(v.removeFromFormer(early), v.removeFromBalancer("it is no longer used by any Service"), v.planFloatingIP(), v.pruneSecurityGroups(),
		v.removeFromFormer(func(b *tree.Balancer) bool { return !early(b) }))
}

// removeFromBalancer returns the steps that delete the load balancer or, if it has to stay, only this Service's
// listeners and pools. The Service's tag is removed last, because it shows that the cleanup is unfinished.
func (v *view) removeFromBalancer(why string) []step.Step {
	switch {
	case v.balancer == nil:
		return nil
	case v.deletesBalancer():
		return slices.Concat(v.vacate(), v.deleteBalancer(why))
	case v.broken():
		return nil
	}
	steps := slices.Concat(v.markAbandonedPools(), v.dropParts())
	tags := slices.DeleteFunc(slices.Clone(v.balancer.Tags), v.isName)
	if len(tags) < len(v.balancer.Tags) {
		slices.Sort(tags)
		steps = append(steps, UpdateLoadBalancer{ID: v.balancer.ID, Label: v.balancer.Label(), Tags: tags, Why: "the Service no longer uses it"})
	}
	if len(steps) == 0 {
		return nil
	}
	return append(v.failover(), steps...)
}

// deleteBalancer returns the steps that delete the load balancer, either by cascade or one child resource at a time. A
// load balancer in ERROR always needs a cascade, because Octavia rejects every change to its child resources.
func (v *view) deleteBalancer(why string) []step.Step {
	b := v.balancer
	whole := DeleteLoadBalancer{ID: b.ID, Label: v.balancer.Label(), Cascade: true, Why: why}
	if v.desired.CascadeDelete || v.needsRepair() {
		return []step.Step{whole}
	}
	var steps []step.Step
	for i := range b.Listeners {
		steps = append(steps, DeleteListener{ID: b.Listeners[i].ID, Key: b.Listeners[i].Key(), Why: "its load balancer is being deleted"})
	}
	for _, p := range v.pools {
		steps = append(steps, DeletePool{ID: p.ID, Name: p.Name, Why: "its load balancer is being deleted"})
	}
	whole.Cascade = false
	return append(steps, whole)
}

// failover returns a failover step if the load balancer is in ERROR or unresponsive, and so accepts no other change.
func (v *view) failover() []step.Step {
	if !v.needsRepair() {
		return nil
	}
	return []step.Step{FailoverLoadBalancer{ID: v.balancer.ID, Label: v.balancer.Label(), Why: "it is in ERROR"}}
}

// removeFromPrevious returns the steps that remove the Service from the matching load balancers that it no longer uses.
// A shared load balancer in ERROR is skipped until it is repaired, unless the Service is being cleaned up.
func (v *view) removeFromFormer(which func(*tree.Balancer) bool) []step.Step {
	var steps []step.Step
	for i := range v.actual.Former {
		former := v.formerView(i)
		awaitsRepair := !v.desired.Gone && former.needsRepair() && !former.deletesBalancer()
		if former.balancer == nil || awaitsRepair || !which(former.balancer) {
			continue
		}
		steps = append(steps, v.vacateFormer(former.balancer)...)
		steps = append(steps, former.removeFromBalancer("the Service uses another load balancer")...)
	}
	return steps
}

// plannerForPrevious returns a planner that removes the Service from the previous load balancer actual.Former[i]. The
// Service owns that load balancer only if this cluster created it under the Service's name.
func (v *view) formerView(i int) *view {
	former := &v.actual.Former[i]
	gone := tree.Desired{
		Cluster: v.desired.Cluster, Service: v.desired.Service, BalancerName: v.desired.BalancerName,
		Capabilities: v.desired.Capabilities, Gone: true,
		KeepFloatingIP: v.desired.KeepFloatingIP, CascadeDelete: v.desired.CascadeDelete,
	}
	own := v.madeByCluster(former) && (v.isName(former.Name) || v.desired.Service.MatchesBalancerName(former.Name))
	return newView(gone, tree.Actual{Balancer: former, Owned: own, Aliases: v.actual.Aliases})
}
