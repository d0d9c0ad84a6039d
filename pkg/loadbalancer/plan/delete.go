package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// deleteService removes everything of the Service, the load balancer first: if
// Octavia refuses the deletion, the Service keeps its address.
func (v *view) deleteService() []step.Step {
	early := func(b *tree.Balancer) bool { // need not wait for a repair; a dead amphora shows only in the parts
		if v.balancer == nil || v.deletesBalancer() || b.Provisioning == tree.Failed {
			return false
		}
		healthier := len(v.balancer.Unsettled()) > 0 && len(b.Unsettled()) == 0
		return v.needsRepair() || healthier
	}
	return slices.Concat(v.removeFromFormer(early), v.removeFromBalancer("it is no longer used by any Service"), v.planFloatingIP(), v.pruneSecurityGroups(),
		v.removeFromFormer(func(b *tree.Balancer) bool { return !early(b) }))
}

// removeFromBalancer deletes the load balancer or, where other Services use it, only
// the parts of this Service. Its tag goes last: it marks that there is more to remove.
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

// deleteBalancer deletes it in one call or part by part. One in ERROR refuses
// every change of a part.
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

// failover repairs a load balancer in ERROR, which refuses every other change.
func (v *view) failover() []step.Step {
	if !v.needsRepair() {
		return nil
	}
	return []step.Step{FailoverLoadBalancer{ID: v.balancer.ID, Label: v.balancer.Label(), Why: "it is in ERROR"}}
}

// removeFromFormer removes the Service from some of the load balancers that it no longer uses. From one in ERROR with
// other Services on it, it is removed after the repair.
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

// formerView returns the view in which the Service leaves a former load balancer. The Service owns it only if this
// cluster created it under the Service's name.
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
