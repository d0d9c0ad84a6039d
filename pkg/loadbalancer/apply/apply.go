// Package apply applies the steps of a plan, one API call each, and tells the inventory what it has written. It stops
// where the cloud has to be read again before it is safe to go on, and at the first failure. It pauses while Octavia
// works.
package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// ErrOutdated means that the cloud is no longer as the plan has it.
var ErrOutdated = errors.New("the plan is out of date")

// waitLimit bounds one wait for Octavia. The job ends then, and its caller reads the cloud again.
const waitLimit = 3 * time.Minute

// Applier is safe for concurrent use.
type Applier struct {
	Cloud     cloudapi.Cloud
	Inventory *inventory.Inventory
	// Serial: the provider takes members one by one.
	Serial bool
	ports  portWriter
	// singleWritesDenied logs that members can be written only in batches.
	singleWritesDenied sync.Once
}

// Certificates stores and deletes the certificates of one Service.
type Certificates interface {
	Store(ctx context.Context, pendingRef string) error
	Delete(ctx context.Context, ref string) error
}

// Job is a plan with what is needed to apply it. No other job may be under way on the load balancer that its first step
// writes.
type Job struct {
	Actual       *tree.Actual
	Steps        []step.Step
	Certificates Certificates
	// Bare creates a load balancer without its listeners, AnyAddress without its previous addresses.
	Bare, AnyAddress bool
	// NoWait ends the job as soon as Octavia has accepted a write.
	NoWait bool
	// Obsolete reports whether the Service has changed since the plan was made; nil: never.
	Obsolete func() bool
	// Preempted reports whether a node has to be removed that the plan keeps; nil: never. It is called before the job adds a
	// single member, and true ends the job.
	Preempted func() bool
	// Guard makes the call of a step, unless the step has become wrong; nil: no step can. It is called concurrently
	// for the groups of several ports.
	Guard func(ctx context.Context, s step.Step, call func() error) error
}

// Result is what became of a job. Without an error, steps that are not done are left for the next plan.
type Result struct {
	Done []step.Step
	// Failed is the step that Err is about; nil if it is about none.
	Failed step.Step
	Err    error
	// Status is that of the load balancer after the last write to it; "" without one.
	Status tree.Provisioning
	// Preempted is true if Job.Preempted has ended the job.
	Preempted bool
	// Waited is how long the job has waited for that write.
	Waited time.Duration
}

// run is one job while it is applied.
type run struct {
	*Applier
	Job
	targets plan.Targets
	// balancer is the Service's, nil while there is none. target is the id of the one that is written.
	balancer *tree.Balancer
	target   string
	result   Result
	// busy: Octavia has not finished the last write, which started work.
	busy bool
	work inventory.Work
	// updatesBalancer: that write is to the fields of the load balancer itself, which its provider may store late.
	updatesBalancer bool
	// members is the change of members that needs further calls, or nil.
	members memberChange
	ovn     ovnPools
	// wrote and added: the job has written to Octavia, and something other than a deletion. ended: it cannot go on.
	wrote, added, ended bool
	// The ids of what the job has created, to which later steps refer.
	pools      map[tree.Key]string
	group      *tree.SecurityGroup
	floatingIP string
	wroteRules bool
}

// Progress is a job that has begun. It is not safe for concurrent use.
type Progress struct{ run *run }

// Begin prepares a job, without a call.
func (a *Applier) Begin(job Job) Progress {
	r := &run{
		Applier: a, Job: job,
		targets: plan.NewTargets(job.Actual), balancer: job.Actual.Balancer, pools: map[tree.Key]string{},
		ovn: newOVNPools(job.Actual.Balancer),
	}
	r.target, _ = r.targets.Of(job.Steps[0])
	return Progress{r}
}

// Run applies a job, and returns when Octavia has finished it. It is for callers that have nothing else to do.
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

// Advance applies steps in their order until Octavia has to finish one. Unless the job is done, Await comes next.
func (p Progress) Advance(ctx context.Context) (result Result, done bool) {
	r := p.run
	for !r.ended && len(r.result.Done) < len(r.Steps) {
		s := r.Steps[len(r.result.Done)]
		_, octavia := r.targets.Of(s)
		switch {
		case r.busy && r.NoWait, r.needsNewPlan(s):
			r.ended = true
		case r.busy && r.waitsForLastWrite(octavia):
			return Result{}, false
		case len(r.furtherPorts()) > 1:
			r.applyPorts(ctx, r.furtherPorts())
		default:
			r.note(ctx, s, r.guarded(ctx, s, octavia))
		}
	}
	if r.busy && r.NoWait {
		r.busy = false
		r.Inventory.Invalidate()
	}
	r.rereadGroup(ctx)
	r.wroteRules = false
	if r.result.Err == nil {
		r.result.Err = context.Cause(ctx)
	}
	return r.result, !r.busy
}

// Await returns when Octavia has finished the last write, or ctx ends. The job goes on only after a success.
func (p Progress) Await(ctx context.Context) {
	r := p.run
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	began := time.Now()
	status, err := r.Inventory.Await(ctx, r.target, r.work)
	r.result.Waited = time.Since(began)
	if r.updatesBalancer {
		r.Inventory.Invalidate()
	}
	r.busy = false
	r.updatesBalancer = false
	r.result.Status = cmp.Or(status, tree.PendingUpdate)
	if r.result.Err == nil && ctx.Err() == nil {
		r.result.Err = err
	}
	deleted := r.work == inventory.Delete && status == tree.Deleted
	// A change that fails leaves the load balancer ACTIVE too, and the next would take as long.
	mayHaveFailed := r.work == inventory.Change && r.result.Waited >= health.SlowWrite
	if mayHaveFailed || status != tree.Active && !deleted {
		r.ended = true
	}
	if status == tree.Active && r.createdOVNParts() {
		r.Inventory.AwaitParts(ctx, r.balancer, time.Now())
	}
}

// createdOVNParts reports whether the last write has created a load balancer that is ACTIVE before its parts are.
func (r *run) createdOVNParts() bool {
	return r.work == inventory.Create && r.balancer.Provider == tree.OVN && len(r.balancer.Listeners) > 0
}

// needsNewPlan reports whether the cloud and the Service have to be read again before the next step.
func (r *run) needsNewPlan(next step.Step) bool {
	done := r.result.Done
	if r.members != nil {
		return r.isObsolete()
	}
	if len(done) == 0 {
		return false
	}
	first, _ := r.targets.Of(done[0])
	id, octavia := r.targets.Of(next)
	switch {
	case id != first, r.needsVerification(done[len(done)-1], next):
		return true
	case octavia && r.pending():
		return true
	default:
		return r.isObsolete()
	}
}

func (r *run) isPreempted() bool { return r.Preempted != nil && r.Preempted() }
func (r *run) isObsolete() bool  { return r.Obsolete != nil && r.Obsolete() }

// waitsForLastWrite reports whether a step, of Octavia or not, can be applied only after the write under way.
func (r *run) waitsForLastWrite(octavia bool) bool {
	return octavia || r.work == inventory.Delete || r.updatesBalancer
}

// note records the outcome of a step's call. Done stays a prefix of Steps, so it gets no step after a failed one.
func (r *run) note(ctx context.Context, s step.Step, err error) {
	if err == nil && r.members == nil {
		klog.FromContext(ctx).Info("Applied", "step", s.String())
	}
	switch {
	case r.result.Failed != nil:
	case err != nil:
		r.result.Failed = s
		r.result.Err = fmt.Errorf("%s: %w", s, err)
		r.ended = true
	case r.members == nil:
		r.result.Done = append(r.result.Done, s)
	}
}

// pending reports whether somebody else's change of the load balancer was under way when the plan was made.
func (r *run) pending() bool {
	return !r.wrote && r.Actual.Balancer != nil && r.Actual.Balancer.Provisioning.Pending()
}

func (r *run) guarded(ctx context.Context, s step.Step, octavia bool) error {
	if r.Guard == nil {
		return r.apply(ctx, s, octavia)
	}
	return r.Guard(ctx, s, func() error { return r.apply(ctx, s, octavia) })
}

// apply makes the step's call.
func (r *run) apply(ctx context.Context, s step.Step, octavia bool) error {
	switch s := s.(type) {
	case plan.StoreCertificate:
		return r.Certificates.Store(ctx, s.PendingRef)
	case plan.DeleteCertificate:
		return r.Certificates.Delete(ctx, s.Ref)
	case plan.CreateFloatingIP, plan.AttachFloatingIP, plan.MoveFloatingIP, plan.DetachFloatingIP, plan.DescribeFloatingIP, plan.DeleteFloatingIP:
		err := r.applyAddress(ctx, s)
		if Stale(err) {
			r.Inventory.FloatingIPs.Invalidate()
		}
		return err
	}
	if !octavia {
		err := r.applyGroup(ctx, s)
		if Stale(err) {
			r.Inventory.Groups.Invalidate()
		}
		return err
	}
	ref, _ := plan.PoolOf(s)
	pool := r.poolID(&ref)
	err := r.applyOctavia(ctx, s, pool)
	refusedChange := errors.Is(err, cloud.ErrInvalid) && r.target != ""
	if Stale(err) || refusedChange {
		r.Inventory.Invalidate()
	}
	if r.target != "" && (r.wrote || Stale(err)) {
		r.Inventory.Wrote(r.target, pool)
	}
	return err
}

// Stale reports whether an error says that the cloud may not be as it was read. Another plan can help then.
func Stale(err error) bool {
	return errors.Is(err, ErrOutdated) || errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrAmbiguous) || errors.Is(err, cloud.ErrNotFound)
}

// started notes the work that a write has started, unless it failed.
func (r *run) started(work inventory.Work, err error) error {
	if err == nil {
		r.busy = true
		r.work = work
		r.wrote = true
	}
	return err
}

// changed is started for a write that adds or changes something.
func (r *run) changed(err error) error {
	r.added = r.added || err == nil
	return r.started(inventory.Change, err)
}
