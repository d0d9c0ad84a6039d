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
	// recentCreateWindow is how long a successful create counts as proof that Octavia can create load balancers.
	recentCreateWindow = 2 * time.Minute
	// maxRecreations is how many load balancers can be recreated concurrently after a recent successful create.
	maxRecreations = 2
	// recreationStallTimeout is the age at which an unfinished recreation counts as stalled. When Octavia next creates a
	// load balancer, stalled recreations stop blocking new ones.
	recreationStallTimeout = 10 * time.Minute
	// repairResetAfter is the time without an attempt after which the backoff is reset.
	repairResetAfter = 6 * time.Hour
)

// Repairs limits the attempts to repair load balancers in ERROR. The first attempt is immediate, and is a failover if the
// cloud allows it, because a failover loses nothing. Later attempts recreate the load balancer, with exponential backoff.
// A fault in the cloud can make all load balancers look dead. So only one load balancer that may still serve traffic is
// recreated at first, as a trial. The rest follow a few at a time, once Octavia has completed a create.
// The zero value is ready to use, and safe for concurrent use.
//
// Deprecated: The controller no longer uses Repairs, because it creates a replacement before it deletes a load balancer.
type Repairs struct {
	mu sync.Mutex
	// failoverDenied holds the Octavia providers for which a failover request was forbidden.
	failoverDenied map[string]bool
	// recreating holds when each Service, identified by its Memory, began to recreate its load balancer. The nil key
	// stands for an attempt from before the controller restarted.
	recreating map[*Memory]time.Time
	// failedTrials counts the timed-out attempts to recreate a load balancer. Each one doubles the timeout of the next
	// attempt.
	failedTrials int
	// created is when Octavia last created a load balancer.
	created time.Time
}

// Choose reports whether a load balancer in ERROR should be recreated rather than failed over. It returns an error while
// the repair is backing off.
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
	// Retry early if Octavia has created any load balancer since the last attempt: the fault might have been fixed.
	if m.repair.Wait() == 0 || r.created.After(m.repair.Last) && time.Since(m.repair.Last) >= firstRepairDelay {
		return true, nil
	}
	text := fmt.Sprintf("load balancer %s is in ERROR; the repair is retried with backoff, at least every two hours", b.Name)
	if m.repair.Err != nil {
		text += "; the last attempt failed with: " + cloud.Text(m.repair.Err)
	}
	return false, errors.New(text)
}

// FailoverDenied reports whether a failover request was forbidden for b's provider.
func (r *Repairs) FailoverDenied(b *tree.Balancer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failoverDenied[b.Provider]
}

// AllowRecreate returns an error while a load balancer must not be deleted and recreated.
func (r *Repairs) AllowRecreate(m *Memory, b *tree.Balancer) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, begun := r.recreating[m]; begun || !b.Serves() {
		return nil
	}
	if len(r.recreating) > 0 && time.Since(r.lastRecreationStart()) >= maxRepairDelay<<min(r.failedTrials, 10) {
		r.recreating = nil
		r.failedTrials++
	}
	limit := 1
	if time.Since(r.created) < recentCreateWindow && r.created.After(m.failedSince) {
		limit = maxRecreations
	}
	if len(r.recreating) >= limit {
		return fmt.Errorf("load balancer %s is in ERROR; it is recreated after Octavia has successfully created another one", b.Name)
	}
	r.recordRecreationStart(m, time.Now())
	return nil
}

// InheritTrial makes AllowRecreate assume that a recreation from before the controller restarted is still running.
// Otherwise each restart would delete one more load balancer while Octavia cannot create any. Call it on finding a load
// balancer whose creation failed. started is the start time of this process.
func (r *Repairs) InheritTrial(started time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	knowsNothing := len(r.recreating) == 0 && r.created.IsZero()
	if knowsNothing && time.Since(started) < maxRepairDelay {
		r.recordRecreationStart(nil, started)
	}
}

func (r *Repairs) recordRecreationStart(m *Memory, at time.Time) {
	if r.recreating == nil {
		r.recreating = map[*Memory]time.Time{}
	}
	r.recreating[m] = at
}

// lastRecreationStart returns when the most recent recreation began. It panics if no load balancer is being recreated.
func (r *Repairs) lastRecreationStart() time.Time {
	return slices.MaxFunc(slices.Collect(maps.Values(r.recreating)), time.Time.Compare)
}

// Attempted records an attempt to repair b, and its error. failoverDenied is true if the attempt was a failover that
// the cloud forbade. The first such denial for a provider does not count as an attempt.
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
		// The repair replaces the amphorae, so requests that failed before might succeed. Clear their backoffs.
		m.backoffs, m.childResources.since = nil, nil
	case b.Serves() && !errors.Is(err, cloud.ErrAmbiguous):
		// The load balancer was not deleted, so no recreation is running.
		delete(r.recreating, m)
	}
}

// Healthy records that the Service has no load balancer in ERROR. created is true if Octavia has just created the
// Service's load balancer.
func (r *Repairs) Healthy(m *Memory, created bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.failedSince = time.Time{}
	delete(r.recreating, m)
	if created {
		r.created, r.failedTrials = time.Now(), 0
		maps.DeleteFunc(r.recreating, func(of *Memory, began time.Time) bool { return of == nil || time.Since(began) > recreationStallTimeout })
	}
}
