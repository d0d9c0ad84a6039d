package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// cleanupSteps returns the steps that delete all cloud resources of the Service. The load balancer is deleted before
// the floating IP, so that the Service keeps its address if Octavia rejects the deletion.
func (pl *planner) cleanupSteps() []step.Step {
	// cleanUpFirst selects the previous load balancers to clean up before the current one. If the current one is broken
	// and has to be repaired first, the cleanup of a healthy previous one should not wait for that.
	// A load balancer also counts as broken if a child resource is PENDING or in ERROR, because a load balancer with a
	// dead amphora can itself still be ACTIVE.
	cleanUpFirst := func(b *tree.Balancer) bool {
		if pl.balancer == nil || pl.deletesBalancerWithService() || b.Provisioning == tree.Failed {
			return false
		}
		healthier := len(pl.balancer.Unsettled()) > 0 && len(b.Unsettled()) == 0
		return pl.balancerNeedsRepair() || healthier
	}
	return slices.Concat(pl.removeFromPreviousBalancers(cleanUpFirst), pl.removeServiceFromBalancer("it is no longer used by any Service"), pl.planFloatingIP(), pl.pruneSecurityGroups(),
		pl.removeFromPreviousBalancers(func(b *tree.Balancer) bool { return !cleanUpFirst(b) }))
}

// removeServiceFromBalancer returns the steps that delete the load balancer, with why as the reason shown in messages.
// If the load balancer has to stay, the steps delete only this Service's listeners and pools, and then its tag. The tag
// goes last, because it shows that the cleanup is unfinished.
func (pl *planner) removeServiceFromBalancer(why string) []step.Step {
	switch {
	case pl.balancer == nil:
		return nil
	case pl.deletesBalancerWithService():
		return slices.Concat(pl.prepareFloatingIPsForDeletion(), pl.deleteBalancer(why))
	case pl.needsExternalRepair():
		return nil
	}
	steps := slices.Concat(pl.tagObsoletePools(), pl.deleteObsoleteChildren())
	tags := slices.DeleteFunc(slices.Clone(pl.balancer.Tags), pl.isOwnName)
	if len(tags) < len(pl.balancer.Tags) {
		slices.Sort(tags)
		steps = append(steps, UpdateLoadBalancer{ID: pl.balancer.ID, Label: pl.balancer.Label(), Tags: tags, Why: "the Service no longer uses it"})
	}
	if len(steps) == 0 {
		return nil
	}
	return append(pl.failoverIfNeeded(), steps...)
}

// deleteBalancer returns the steps that delete the load balancer, either by cascade or one child resource at a time. A
// load balancer in ERROR always needs a cascade, because Octavia rejects every change to its child resources.
func (pl *planner) deleteBalancer(why string) []step.Step {
	b := pl.balancer
	deletion := DeleteLoadBalancer{ID: b.ID, Label: pl.balancer.Label(), Cascade: true, Why: why}
	if pl.desired.CascadeDelete || pl.balancerNeedsRepair() {
		return []step.Step{deletion}
	}
	var steps []step.Step
	for i := range b.Listeners {
		steps = append(steps, DeleteListener{ID: b.Listeners[i].ID, Key: b.Listeners[i].Key(), Why: "its load balancer is being deleted"})
	}
	for _, p := range pl.pools {
		steps = append(steps, DeletePool{ID: p.ID, Name: p.Name, Why: "its load balancer is being deleted"})
	}
	deletion.Cascade = false
	return append(steps, deletion)
}

func (pl *planner) failoverIfNeeded() []step.Step {
	if !pl.balancerNeedsRepair() {
		return nil
	}
	return []step.Step{FailoverLoadBalancer{ID: pl.balancer.ID, Label: pl.balancer.Label(), Why: "it is in ERROR"}}
}

// removeFromPreviousBalancers returns the steps that remove the Service's resources from each previous load balancer
// for which matches returns true.
//
// Removing listeners from a load balancer in ERROR requires a failover first. That cleanup is postponed until the
// Service is deleted or no longer needs a load balancer. Deleting a whole load balancer is not postponed.
func (pl *planner) removeFromPreviousBalancers(matches func(*tree.Balancer) bool) []step.Step {
	var steps []step.Step
	for i := range pl.actual.Former {
		previous := pl.plannerForPreviousBalancer(i)
		awaitsRepair := !pl.desired.Gone && previous.balancerNeedsRepair() && !previous.deletesBalancerWithService()
		if previous.balancer == nil || awaitsRepair || !matches(previous.balancer) {
			continue
		}
		steps = append(steps, pl.cleanUpPreviousFloatingIPs(previous.balancer)...)
		steps = append(steps, previous.removeServiceFromBalancer("the Service uses another load balancer")...)
	}
	return steps
}

// plannerForPreviousBalancer returns a planner that removes the Service from its old load balancer actual.Former[i].
func (pl *planner) plannerForPreviousBalancer(i int) *planner {
	previous := &pl.actual.Former[i]
	cleanup := tree.Desired{
		Cluster: pl.desired.Cluster, Service: pl.desired.Service, BalancerName: pl.desired.BalancerName,
		Capabilities: pl.desired.Capabilities, Gone: true,
		KeepFloatingIP: pl.desired.KeepFloatingIP, CascadeDelete: pl.desired.CascadeDelete,
	}
	own := pl.createdByCluster(previous) && (pl.isOwnName(previous.Name) || pl.desired.Service.MatchesBalancerName(previous.Name))
	return newPlanner(cleanup, tree.Actual{Balancer: previous, Owned: own, Aliases: pl.actual.Aliases})
}
