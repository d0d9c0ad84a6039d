// Package apply executes the API calls (steps) that package plan computes, and updates the cache of cloud resources. It
// pauses while Octavia processes a change. It stops at the first failure, or when the cloud has to be read again before
// it is safe to continue.
package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// ErrOutdated means that the cloud has changed since the plan was computed.
var ErrOutdated = errors.New("the plan is out of date")

// waitLimit is the longest time to wait for one Octavia operation. After that the job ends, and the caller reads the
// cloud again.
const waitLimit = 3 * time.Minute

// Applier applies the steps of plans to the cloud. It is safe for concurrent use.
type Applier struct {
	Cloud     cloudapi.Cloud
	Inventory *inventory.Inventory
	// Barbican may be nil if no step stores or deletes a certificate.
	Barbican cloudapi.Certificates
	// Serial is true if the provider requires a separate API call for each member.
	Serial bool
	ports  portWriter
	// ruleQuota is held by a step that creates as many rules as fit, so that it cannot take the room that another one has freed.
	ruleQuota keylock.Mutex
	// logMemberWriteDeniedOnce ensures that a missing permission to write individual members is logged only once.
	logMemberWriteDeniedOnce sync.Once
}

// Certificates stores and deletes the certificates of one Service.
type Certificates interface {
	Store(ctx context.Context, barbican cloudapi.Certificates, pendingRef string) error
	Delete(ctx context.Context, barbican cloudapi.Certificates, ref string) error
}

// Job is a list of steps, with the state and options needed to apply them. Steps must not be empty. The caller must
// ensure that no other job runs at the same time on the load balancer that the first step changes.
type Job struct {
	Actual       *tree.Actual
	Steps        []step.Step
	Certificates Certificates
	// Bare and AnyAddress simplify the request that creates a load balancer. Bare omits the listeners. AnyAddress lets
	// Neutron choose the VIPs instead of reusing the Service's previous addresses.
	Bare, AnyAddress bool
	// NoWait ends the job as soon as Octavia has accepted a write.
	NoWait bool
	// Urgent makes the job poll more often while Octavia applies a change, so that the next write starts sooner.
	Urgent bool
	// Obsolete, if not nil, reports whether the Service has changed since the plan was computed, which ends the job.
	Obsolete func() bool
	// Preempted is an optional callback that reports whether a node is waiting to be removed from the pools. The job
	// then ends early, because that removal is more urgent than adding members. Only one-by-one member updates on an
	// ovn load balancer call it, before each member that they add or update.
	Preempted func() bool
	// RefreshMembers, if not nil, is called before the first API call of a SetMembers step. The step that it returns
	// is applied and reported in the Result instead.
	RefreshMembers func(context.Context, plan.SetMembers) plan.SetMembers
	// Guard, if not nil, wraps the API call of each step, and invokes call only if the step is still valid. It is
	// called concurrently when the security groups of several ports are updated.
	Guard func(ctx context.Context, s step.Step, call func() error) error
}

// Result is the outcome of a job. A job can end early without an error, which leaves the remaining steps to the next
// plan.
type Result struct {
	Done []step.Step
	// Unfinished lists the steps that have drained obsolete members, but not deleted all of them. The caller
	// should plan them again after it has given other changes a turn.
	Unfinished []step.Step
	// Failed is the step that caused Err, or nil if no step failed.
	Failed step.Step
	Err    error
	// Status is the provisioning status of the load balancer when the job last waited for Octavia. It is "" if the job
	// never waited.
	Status tree.Provisioning
	// Preempted is true if the job ended early so that a node can be removed from the pools first.
	Preempted bool
	// Waited is how long the job waited for Octavia to finish the last write.
	Waited time.Duration
}

// jobRun holds the state of a job while it is being applied.
type jobRun struct {
	*Applier
	Job
	targets plan.Targets
	// balancer is the Service's load balancer, or nil if it does not exist yet.
	balancer *tree.Balancer
	// targetBalancerID is the ID of the load balancer that the job changes: the Service's current one or a previous one.
	targetBalancerID string
	result           Result
	// writePending is true until Octavia has finished the last write.
	writePending bool
	// lastOperation is the kind of the last Octavia write.
	lastOperation inventory.Work
	// wroteBalancerFields is true if the last write changed fields of the load balancer itself, such as its tags. The
	// provider can store those with a delay, so a read during the write could cache the old values. The job therefore
	// waits for the write and then invalidates the cache.
	wroteBalancerFields bool
	// memberChange is the member update in progress if it needs further API calls, and nil otherwise.
	memberChange memberChange
	ovnMembers   ovnMembersByPool
	// These flags track the progress of the job:
	//   - wroteOctavia: Octavia has accepted a write.
	//   - addedOrChanged: Octavia has accepted a creation, an update or a change of members.
	//   - stopped: no further steps may be applied.
	wroteOctavia, addedOrChanged, stopped bool
	// These fields identify the resources that the job has created, so that later steps can refer to them.
	createdPoolIDs      map[tree.Key]string
	group               *neutron.SecurityGroup
	createdFloatingIPID string
	// wroteRules is true if the job has tried to change security group rules since it last refreshed the cached group.
	wroteRules bool
}

// Progress is the handle for running a job with Advance and Await. It is not safe for concurrent use.
type Progress struct{ run *jobRun }

// Begin prepares a job for Advance. It makes no API call.
func (a *Applier) Begin(job Job) Progress {
	job.Steps = slices.Clone(job.Steps) // refreshMembers replaces steps
	r := &jobRun{
		Applier: a, Job: job,
		targets: plan.NewTargets(job.Actual), balancer: job.Actual.Balancer, createdPoolIDs: map[tree.Key]string{},
		ovnMembers: newOVNMembersByPool(job.Actual.Balancer),
	}
	r.targetBalancerID, _ = r.targets.Of(job.Steps[0])
	return Progress{r}
}

// Run applies a job and blocks until Octavia has finished it. Callers that must not block use Begin instead.
func (a *Applier) Run(ctx context.Context, job Job) Result {
	progress := a.Begin(job)
	for {
		result, done := progress.Advance(ctx)
		if done {
			return result
		}
		progress.Await(ctx)
	}
}

// Advance applies steps in order until the job is done or has to wait for Octavia. If done is false, the caller must
// call Await and then Advance again.
func (p Progress) Advance(ctx context.Context) (result Result, done bool) {
	r := p.run
	for !r.stopped && len(r.result.Done) < len(r.Steps) {
		s := r.Steps[len(r.result.Done)]
		_, octavia := r.targets.Of(s)
		switch {
		case r.writePending && r.NoWait, r.needsNewPlan(s):
			r.stopped = true
		case r.writePending && r.mustWaitForPendingWrite(octavia):
			return Result{}, false
		case len(r.parallelPortSteps()) > 1:
			r.applyPortSteps(ctx, r.parallelPortSteps())
		default:
			s = r.refreshMembers(ctx)
			r.recordStepResult(ctx, s, r.applyWithGuard(ctx, s, octavia))
		}
	}
	if r.writePending && r.NoWait {
		r.writePending = false
		r.Inventory.Invalidate()
	}
	r.refreshCachedSecurityGroup(ctx)
	r.wroteRules = false
	if r.result.Err == nil {
		r.result.Err = context.Cause(ctx)
	}
	return r.result, !r.writePending
}

// Await blocks until Octavia has finished the last write, or ctx ends. The job continues only if the write succeeded.
func (p Progress) Await(ctx context.Context) {
	r := p.run
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	began := time.Now()
	work := r.lastOperation
	if r.Urgent && work == inventory.Change {
		work = inventory.UrgentChange
	}
	status, err := r.Inventory.Await(ctx, r.targetBalancerID, work)
	r.result.Waited = time.Since(began)
	if r.wroteBalancerFields {
		r.Inventory.Invalidate()
	}
	r.writePending = false
	r.wroteBalancerFields = false
	r.result.Status = cmp.Or(status, tree.PendingUpdate)
	if r.result.Err == nil && ctx.Err() == nil {
		r.result.Err = err
	}
	deleted := r.lastOperation == inventory.Delete && status == tree.Deleted
	// Stop the job after a very slow change, even if the load balancer is ACTIVE: Octavia also returns to ACTIVE after
	// a failed change. The delay suggests that Octavia could not reach the amphora, so the next change would be just as
	// slow.
	mayHaveFailed := r.lastOperation == inventory.Change && r.result.Waited >= health.UnreachableThreshold
	if mayHaveFailed || status != tree.Active && !deleted {
		r.stopped = true
	}
	if status == tree.Active && r.createdOVNBalancerWithListeners() {
		r.Inventory.AwaitParts(ctx, r.balancer, time.Now())
	}
}

// refreshMembers returns the next step, after it has applied Job.RefreshMembers to a member update that has not begun.
func (r *jobRun) refreshMembers(ctx context.Context) step.Step {
	next := &r.Steps[len(r.result.Done)]
	if s, ok := (*next).(plan.SetMembers); ok && r.memberChange == nil && r.RefreshMembers != nil {
		*next = r.RefreshMembers(ctx, s)
	}
	return *next
}

// createdOVNBalancerWithListeners reports whether the last write created an ovn load balancer together with listeners.
// Such a load balancer becomes ACTIVE before its child resources do.
func (r *jobRun) createdOVNBalancerWithListeners() bool {
	return r.lastOperation == inventory.Create && r.balancer.Provider == tree.OVN && len(r.balancer.Listeners) > 0
}

// needsNewPlan reports whether the cloud and the Service have to be read again before the next step.
func (r *jobRun) needsNewPlan(next step.Step) bool {
	done := r.result.Done
	if r.memberChange != nil {
		return r.hasServiceChanged()
	}
	if len(done) == 0 {
		return false
	}
	first, _ := r.targets.Of(done[0])
	id, octavia := r.targets.Of(next)
	switch {
	case id != first, r.mustRereadCloudBetween(done[len(done)-1], next):
		return true
	case octavia && r.hasEarlierChangePending():
		return true
	default:
		return r.hasServiceChanged()
	}
}

func (r *jobRun) isPreempted() bool       { return r.Preempted != nil && r.Preempted() }
func (r *jobRun) hasServiceChanged() bool { return r.Obsolete != nil && r.Obsolete() }

// mustWaitForPendingWrite reports whether the next step has to wait until Octavia has finished the last write. A
// Neutron or Barbican step waits only if that write deleted the load balancer or updated its own fields.
func (r *jobRun) mustWaitForPendingWrite(nextCallsOctavia bool) bool {
	return nextCallsOctavia || r.lastOperation == inventory.Delete || r.wroteBalancerFields
}

// recordStepResult records the result of a step's API call. A step is added to Result.Done only after its last call,
// because a member update can need several. No step is added after a failure, so that Done remains a prefix of Steps.
func (r *jobRun) recordStepResult(ctx context.Context, s step.Step, err error) {
	if err == nil && r.memberChange == nil {
		klog.FromContext(ctx).Info("Applied", "step", s.String())
	}
	switch {
	case r.result.Failed != nil:
	case err != nil:
		r.result.Failed = s
		r.result.Err = fmt.Errorf("%s: %w", s, err)
		r.stopped = true
	case r.memberChange == nil:
		r.result.Done = append(r.result.Done, s)
	}
}

// hasEarlierChangePending reports whether Octavia might still be processing a change that started before this job.
func (r *jobRun) hasEarlierChangePending() bool {
	return !r.wroteOctavia && r.Actual.Balancer != nil && r.Actual.Balancer.Provisioning.Pending()
}

func (r *jobRun) applyWithGuard(ctx context.Context, s step.Step, octavia bool) error {
	if r.Guard == nil {
		return r.applyStep(ctx, s, octavia)
	}
	return r.Guard(ctx, s, func() error { return r.applyStep(ctx, s, octavia) })
}

// applyStep makes the API call of a step, and invalidates cached state that the result shows to be outdated. octavia is
// true if the step calls Octavia.
func (r *jobRun) applyStep(ctx context.Context, s step.Step, octavia bool) error {
	switch s := s.(type) {
	case plan.StoreCertificate:
		return r.Certificates.Store(ctx, r.Barbican, s.PendingRef)
	case plan.DeleteCertificate:
		return r.Certificates.Delete(ctx, r.Barbican, s.Ref)
	case plan.CreateFloatingIP, plan.AttachFloatingIP, plan.MoveFloatingIP, plan.DetachFloatingIP, plan.DescribeFloatingIP, plan.DeleteFloatingIP:
		err := r.applyFloatingIPStep(ctx, s)
		if Stale(err) {
			r.Inventory.FloatingIPs.Invalidate()
		}
		return err
	}
	if !octavia {
		err := r.applySecurityGroupOrPortStep(ctx, s)
		if Stale(err) {
			r.Inventory.Groups.Invalidate()
		}
		return err
	}
	ref, _ := plan.PoolOf(s)
	pool := r.poolID(&ref)
	err := r.applyOctaviaStep(ctx, s, pool)
	rejectedChange := errors.Is(err, cloud.ErrInvalid) && r.targetBalancerID != ""
	if Stale(err) || rejectedChange {
		r.Inventory.Invalidate()
	}
	if r.targetBalancerID != "" && (r.wroteOctavia || Stale(err)) {
		r.Inventory.Wrote(r.targetBalancerID, pool)
	}
	return err
}

// Stale reports whether an error suggests that the cloud has changed since it was read. Reading it again and computing
// a new plan might then succeed.
func Stale(err error) bool {
	return errors.Is(err, ErrOutdated) || errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrAmbiguous) || errors.Is(err, cloud.ErrNotFound)
}

// recordOperation records that Octavia has started an asynchronous operation, if err is nil. It returns err unchanged.
func (r *jobRun) recordOperation(work inventory.Work, err error) error {
	if err == nil {
		r.writePending = true
		r.lastOperation = work
		r.wroteOctavia = true
	}
	return err
}

// recordChange records that Octavia has started to add or update a resource, if err is nil. It returns err unchanged.
func (r *jobRun) recordChange(err error) error {
	r.addedOrChanged = r.addedOrChanged || err == nil
	return r.recordOperation(inventory.Change, err)
}
