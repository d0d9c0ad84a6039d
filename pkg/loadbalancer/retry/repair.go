package retry

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// firstRepairDelay is the time between the first and the second attempt to repair a load balancer in ERROR; it
	// doubles up to maxRepairDelay.
	firstRepairDelay = 5 * time.Minute
	maxRepairDelay   = 2 * time.Hour
	// recentCreate is how long after a create Octavia counts as able to create load balancers.
	recentCreate = 2 * time.Minute
	// maxRecreations is how many load balancers are recreated at a time while Octavia is able to.
	maxRecreations = 2
	// stalledAfter is when a recreation no longer holds up others, if Octavia has created a load balancer since.
	stalledAfter = 10 * time.Minute
	// repairResetAfter is the time without an attempt after which the backoff starts again.
	repairResetAfter = 6 * time.Hour
)

// Repairs limits the attempts to repair load balancers in ERROR: one at once, then with exponential backoff. The first
// is a failover where the cloud allows that, which keeps everything; all others recreate the load balancer. Of those
// that may still serve, one is recreated as a trial. The others follow when Octavia has created one, and only a few at a
// time: a fault of the cloud can make all look dead. The zero value is ready to use, and safe for concurrent use.
//
// Deprecated: The controller does not use it. It builds a replacement before it deletes a load balancer.
type Repairs struct {
	mu sync.Mutex
	// failoverDenied are the providers whose load balancers the cloud does not let us fail over.
	failoverDenied map[string]bool
	// underWay has the Services whose load balancers are being recreated, each with the time when that began. The key nil
	// stands for an earlier process.
	underWay map[*Memory]time.Time
	// failedTrials counts the trials without success: each doubles the wait for the next.
	failedTrials int
	// created is when Octavia last created a load balancer.
	created time.Time
}

// Choose returns whether a load balancer in ERROR is to be recreated where possible, or an error while it has to wait.
func (r *Repairs) Choose(m *Memory, b *tree.Balancer) (recreate bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.failedSince.IsZero() {
		m.failedSince = time.Now()
	}
	if time.Since(m.repair.Last) > repairResetAfter {
		m.repair = backoff.Entry{}
	}
	if m.repair.Count == 0 {
		return r.failoverDenied[b.Provider], nil
	}
	// After a create, the cause of the failure may be gone.
	if m.repair.Wait() == 0 || r.created.After(m.repair.Last) && time.Since(m.repair.Last) >= firstRepairDelay {
		return true, nil
	}
	text := fmt.Sprintf("load balancer %s is in ERROR; the repair is retried with backoff, at least every two hours", b.Name)
	if m.repair.Err != nil {
		text += "; the last attempt failed with: " + cloud.Text(m.repair.Err)
	}
	return false, errors.New(text)
}

// FailoverDenied reports whether the cloud has denied the failover of a load balancer like b.
func (r *Repairs) FailoverDenied(b *tree.Balancer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failoverDenied[b.Provider]
}

// AllowRecreate returns an error while a load balancer must not be deleted and recreated.
func (r *Repairs) AllowRecreate(m *Memory, b *tree.Balancer) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, begun := r.underWay[m]; begun || !b.Serves() {
		return nil
	}
	if len(r.underWay) > 0 && time.Since(r.lastBegun()) >= maxRepairDelay<<min(r.failedTrials, 10) {
		r.underWay = nil
		r.failedTrials++
	}
	limit := 1
	if time.Since(r.created) < recentCreate && r.created.After(m.failedSince) {
		limit = maxRecreations
	}
	if len(r.underWay) >= limit {
		return fmt.Errorf("load balancer %s is in ERROR; it is recreated after Octavia has successfully created another one", b.Name)
	}
	r.begin(m, time.Now())
	return nil
}

// InheritTrial takes a load balancer that Octavia has failed to create for the trial of the previous process, unless
// this one knows better. started is when this one did. So restarts do not cost one load balancer each.
func (r *Repairs) InheritTrial(started time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	knowsNothing := len(r.underWay) == 0 && r.created.IsZero()
	if knowsNothing && time.Since(started) < maxRepairDelay {
		r.begin(nil, started)
	}
}

func (r *Repairs) begin(m *Memory, at time.Time) {
	if r.underWay == nil {
		r.underWay = map[*Memory]time.Time{}
	}
	r.underWay[m] = at
}

// lastBegun needs a recreation that is under way.
func (r *Repairs) lastBegun() time.Time {
	return slices.MaxFunc(slices.Collect(maps.Values(r.underWay)), time.Time.Compare)
}

// Attempted notes an attempt to repair b, and its error. A first failover that the cloud denies does not count.
func (r *Repairs) Attempted(m *Memory, b *tree.Balancer, failoverDenied bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if failoverDenied && !r.failoverDenied[b.Provider] {
		if r.failoverDenied == nil {
			r.failoverDenied = map[string]bool{}
		}
		r.failoverDenied[b.Provider] = true
		return
	}
	m.repair.Fail(err, backoff.Delay(firstRepairDelay, maxRepairDelay, m.repair.Count))
	switch {
	case err == nil:
		m.holds, m.parts.since = nil, nil // what failed on the old amphorae may work now
	case b.Serves() && !errors.Is(err, cloud.ErrAmbiguous):
		delete(r.underWay, m) // it has not been deleted
	}
}

// Healthy notes that the Service has no load balancer in ERROR; created: Octavia has just created it.
func (r *Repairs) Healthy(m *Memory, created bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.failedSince = time.Time{}
	delete(r.underWay, m)
	if created {
		r.created, r.failedTrials = time.Now(), 0
		maps.DeleteFunc(r.underWay, func(of *Memory, began time.Time) bool { return of == nil || time.Since(began) > stalledAfter })
	}
}
