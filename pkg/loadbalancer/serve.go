package loadbalancer

import (
	"context"
	"errors"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// errUnwanted ends the reconcile of a Service that has stopped wanting a load balancer.
var errUnwanted = errors.New("the Service no longer needs a load balancer")

// serve is one round towards what a Service wants: it observes, plans, and begins to apply. The last round finds no
// step that can be applied.
func (c *Controller) serve(ctx context.Context, r *reconcile) roundResult {
	q, err := c.queryToServe(ctx, r)
	if err != nil {
		return failed(err)
	}
	if err := c.invalidAndNew(q); err != nil && len(r.attempts.done) == 0 {
		return failed(err)
	}
	if turn := c.takeTurn(r, spec.BalancerID(q.Service)); turn != nil {
		c.reportProgress(ctx, r.record, nil)
		return waitingFor(turn)
	}

	seen, err := c.observe(ctx, r.record, q)
	if err != nil {
		return r.readFailed(err)
	}
	r.record.learn(seen)
	if err := c.desireServed(ctx, r.record, seen); err != nil {
		return r.readFailed(err)
	}
	c.judgeProbe(r, seen)
	c.assess(ctx, r.record, seen)
	if c.replacer.review(ctx, r, seen) {
		return nextRound()
	}
	c.recordAdoption(ctx, r.record, seen)
	c.recordExemptions(ctx, r.record, seen)

	steps, failure := c.planToServe(r, seen)
	if c.awaitsAmphora(ctx, r, seen, steps) {
		steps = nil
	}
	var repair *repairJob
	if !seen.comeBeforeRepair(steps) {
		repair = c.replacer.next(r, seen, failure)
	}
	c.recordFindings(ctx, r, seen)
	routine := failure == nil && repair == nil && plan.Routine(steps)
	if !routine && r.renewLists() {
		return nextRound() // somebody may just have made what the Service names
	}
	c.reportRepair(ctx, r.record, seen)
	if repair != nil {
		return c.beginRepair(ctx, r, seen, repair)
	}
	if id := seen.busyBalancer(steps); id != "" {
		c.reportProgress(ctx, r.record, seen)
		return c.awaitOctavia(r, seen, id)
	}
	if len(steps) == 0 {
		return finished(seen, failure)
	}

	if isEdited := r.record.editCheck(); isEdited(c.services.now()) {
		return nextRound()
	}
	c.reportProgress(ctx, r.record, seen)
	c.publishBefore(ctx, r.record, seen, steps)
	return c.beginJob(r, seen, steps)
}

// comeBeforeRepair reports whether the steps for the serving load balancer are more urgent than its replacement.
func (seen *observation) comeBeforeRepair(steps []step.Step) bool {
	runNow := len(steps) > 0 && !seen.health.Broken && seen.busyBalancer(steps) == ""
	return runNow || seen.closesFirst(steps)
}

// beginRepair is beginJob for a part of a failover or a replacement.
func (c *Controller) beginRepair(ctx context.Context, r *reconcile, seen *observation, repair *repairJob) roundResult {
	if isEdited := r.record.editCheck(); isEdited(c.services.now()) {
		return nextRound()
	}
	r.request.changed, r.repairs = true, true
	if b := seen.actual.Balancer; b != nil && b.Origin().Replaces == spec.BalancerID(r.record.service) {
		c.publishBefore(ctx, r.record, seen, repair.steps)
	}
	return c.startJob(r, &job{seen: repair.seen, steps: repair.steps, repairs: true, noWait: repair.noWait})
}

// queryToServe takes the Service as it is now, with its nodes and pods.
func (c *Controller) queryToServe(ctx context.Context, r *reconcile) (query, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return query{}, err
	}
	rec := r.record
	services := c.services.recent()
	if r.request.changed || len(r.attempts.done) > 0 {
		services = c.services.now()
	}
	if !services.wants(rec.service) {
		return query{}, errUnwanted
	}
	edited := rec.follow(services.versionOf(rec.service))
	if edited {
		r.request.changed = true
		r.attempts.forgetApplied()
		c.records.put(rec, summary{service: rec.service, balancerID: c.records.summary(keyOf(rec.service)).balancerID})
	}
	if edited || len(r.attempts.done) == 0 || r.staleMembers {
		r.staleMembers = false
		r.members = c.readMembers(ctx, rec.service)
	}
	return c.newQuery(rec, cluster, services, r.members, r.listsSince()), nil
}

// invalidError has the problems of a Service that are known without a look at the cloud.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// invalidAndNew returns the problems of a Service that has nothing in the cloud yet. It needs no call.
func (c *Controller) invalidAndNew(q query) error {
	hasBalancer := c.records.summary(keyOf(q.Service)).balancerID != ""
	if hasBalancer || assign.Served(q.Service) {
		return nil
	}
	if _, err := spec.Read(q.Input); err != nil {
		return invalidError{cloud.Join(err, q.endpointsErr)}
	}
	return q.endpointsErr
}

// desireServed adds what the Service should have to an observation.
func (c *Controller) desireServed(ctx context.Context, rec *record, seen *observation) error {
	q := &seen.query
	var listErr error
	seen.actual.Certificates, listErr = rec.certificates.Stored(ctx, q.Cluster, spec.HasCertificates(q.Input))
	seen.intent, seen.invalid = spec.Read(q.Input)
	seen.invalid = cloud.Join(seen.invalid, q.endpointsErr)
	if seen.actual.Balancer == nil && seen.grant.Refused != nil {
		return c.desireNothing(ctx, seen) // a refused Service holds nothing
	}
	if err := c.resolve(ctx, seen, &rec.certificates, listErr); err != nil {
		return err
	}
	rec.memory.DropResets(seen.desired.Balancer.Listeners)
	seen.finishDesired()
	return c.readPorts(ctx, seen)
}

// planToServe returns the steps to apply now, and what is not as asked. If the plan is stuck, or the Service invalid,
// those are the essentials: what is to be closed is, and the members follow.
func (c *Controller) planToServe(r *reconcile, seen *observation) ([]step.Step, error) {
	if undo := r.record.tls.undo; undo != nil {
		return []step.Step{undo}, nil
	}
	steps, failure := c.planAll(r, seen)
	if seen.closesFirst(steps) {
		return steps, failure
	}
	if probe := r.probe(seen); probe != nil {
		return []step.Step{probe}, failure
	}
	if len(steps) > 0 || failure == nil {
		return steps, failure
	}
	closing, members := seen.essentials()
	steps, _ = r.attempts.runnable(seen, closing)
	if len(steps) == 0 {
		steps, _ = r.attempts.runnable(seen, members)
	}
	return steps, failure
}

// planAll returns the steps towards all that the Service wants, without those that wait for a failed one.
func (c *Controller) planAll(r *reconcile, seen *observation) ([]step.Step, error) {
	if !seen.plannable() {
		return nil, seen.problem()
	}
	steps, failure := r.attempts.runnable(seen, c.paceAdoption(r, seen, seen.steps()))
	return steps, cloud.Join(failure, seen.problem())
}
