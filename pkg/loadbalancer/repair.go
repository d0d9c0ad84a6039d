package loadbalancer

import (
	"context"
	"errors"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// needsRepair reports whether the Service is to be served by a load balancer that is in ERROR, or unresponsive.
func (seen *observation) needsRepair() bool {
	b := seen.actual.Balancer
	if b == nil || seen.desired.Gone {
		return false
	}
	return b.Provisioning == tree.Failed || seen.actual.Unresponsive
}

// chooseRepair sets how a load balancer in ERROR is repaired, or returns an error while that has to wait. Unless it is
// kept, the first attempt is a failover, and the others recreate it.
func (c *Controller) chooseRepair(ctx context.Context, rec *record, seen *observation) error {
	if seen.dependsOnTraffic() {
		c.watchTraffic(ctx, &rec.traffic, seen.balancerID())
	}
	if !seen.needsRepair() {
		return nil
	}
	recreate, err := c.repairs.Choose(&rec.memory, seen.actual.Balancer)
	if because := rec.reasonToKeep(seen); because != "" {
		c.keepOrFailOver(ctx, rec, seen, because, err != nil)
		if rec.lacksSomething(seen) {
			return seen.kept // the steps beside the load balancer could open what the Service has closed
		}
		return nil
	}
	switch {
	case err != nil, !recreate, !seen.mayDelete():
		return err
	case seen.shared():
		return c.replaceShared(ctx, rec, seen)
	default:
		return c.replaceOwn(rec, seen)
	}
}

// replaceOwn lets the plan recreate a load balancer that serves no other Service.
func (c *Controller) replaceOwn(rec *record, seen *observation) error {
	onlySilent := seen.actual.Balancer.Serves() && !rec.lacksSomething(seen)
	if harm := opened(seen, &seen.desired.Balancer); harm != nil && onlySilent {
		return seen.keepDespiteSilence(harm)
	}
	err := c.allowRecreate(rec, seen)
	seen.desired.Recreate = err == nil
	return err
}

// replaceShared plans the deletion of a shared load balancer. Its Services then restore it like any that is missing.
func (c *Controller) replaceShared(ctx context.Context, rec *record, seen *observation) error {
	next := c.rehearse(ctx, seen)
	if next.harm != nil {
		return seen.keepDespiteSilence(next.harm)
	}
	if err := c.allowRecreate(rec, seen); err != nil {
		return err
	}
	seen.replacement = plan.DeleteShared(seen.actual.Balancer, *next.create)
	return nil
}

// allowRecreate returns an error while other load balancers come first.
func (c *Controller) allowRecreate(rec *record, seen *observation) error {
	if seen.failedCreate() != nil {
		c.repairs.InheritTrial(*c.started.Load())
	}
	return c.repairs.AllowRecreate(&rec.memory, seen.actual.Balancer)
}

// failedCreate returns another load balancer of the cluster that Octavia has failed to create, or nil.
func (seen *observation) failedCreate() *tree.Balancer {
	return lists.Find(seen.project, func(b *tree.Balancer) bool {
		neverServed := b.Provisioning == tree.Failed && b.Operating == tree.Offline
		return neverServed && b.ID != seen.balancerID() && seen.query.Cluster.Marked(b.Tags, b.Description)
	})
}

// ours reports whether the cluster may repair the load balancer. For any other, plan.Check refers to its owner.
func (seen *observation) ours() bool {
	b := seen.actual.Balancer
	return seen.actual.Owned || seen.query.Cluster.Marked(b.Tags, b.Description)
}

// mayDelete reports whether the load balancer was created for the Service, or for another and serves this one too.
func (seen *observation) mayDelete() bool {
	ofAService := seen.ours() && strings.HasPrefix(seen.actual.Balancer.Name, owner.ServicePrefix)
	return seen.actual.Owned || ofAService && plan.Serves(seen.desired, seen.actual)
}

// shared reports whether the load balancer is not the Service's alone.
func (seen *observation) shared() bool { return !plan.Alone(seen.desired, seen.actual) }

// planForFailedParts handles parts that stay in ERROR although they were written again. If not even a listener takes a
// write that changes nothing, the amphora is unresponsive, and Octavia will not replace it: the failed change has taken
// it out of the health checks. Then the load balancer is repaired like one in ERROR.
func (c *Controller) planForFailedParts(ctx context.Context, r *reconcile, seen *observation) []step.Step {
	if seen.invalid != nil || !seen.parts.Failed || seen.parts.Pending > 0 {
		return nil
	}
	if r.attempts.probed() && seen.probeFailed() {
		seen.actual.Unresponsive = true
		steps, _ := c.planAll(ctx, r, seen)
		return steps
	}
	if !seen.parts.Suspect {
		return nil
	}
	if probe := plan.Probe(seen.desired, seen.actual); probe != nil && r.record.memory.StepHeld(probe) == nil {
		return []step.Step{probe}
	}
	return nil
}

// probeFailed reports whether a listener is in ERROR, and its TLS settings are not the cause.
func (seen *observation) probeFailed() bool {
	b := seen.actual.Balancer
	goodTLS := seen.parts.TLSProven || certificates.AllStored(seen.actual.Certificates, b)
	return goodTLS && slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning == tree.Failed })
}

// noteRepair counts a failover or a recreation in a job as an attempt, and reports whether the cloud has refused it.
func (c *Controller) noteRepair(r *reconcile, seen *observation, result apply.Result) (refused bool) {
	switch b := seen.actual.Balancer; {
	case seen.desired.Gone:
	case isRepair(result.Failed) && !errors.Is(result.Err, cloud.ErrBusy):
		c.repairs.Attempted(&r.record.memory, b, errors.Is(result.Err, apply.ErrFailoverDenied), result.Err)
		return true
	case slices.ContainsFunc(result.Done, isRepair):
		c.repairs.Attempted(&r.record.memory, b, false, nil)
		r.attempts.forgetApplied()
	}
	return false
}

func isRepair(s step.Step) bool { return replaces(s) || step.Is[plan.FailoverLoadBalancer](s) }

// replaces reports whether a step deletes a load balancer so that it is created again.
func replaces(s step.Step) bool {
	drop, ok := s.(plan.DeleteLoadBalancer)
	return ok && drop.For != nil
}
