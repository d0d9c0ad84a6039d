package retry

import (
	"errors"
	"fmt"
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
	// repairResetAfter is the time without an attempt after which the backoff starts again.
	repairResetAfter = 6 * time.Hour
)

// Repairs limits the attempts to repair load balancers in ERROR: one at once, then with exponential backoff. The first
// is a failover where the cloud allows that, which keeps everything; all others recreate the load balancer. One that
// still serves is recreated only as a trial, or after Octavia has created another: while Octavia cannot create any, the
// others go on serving. The zero value is ready to use, and safe for concurrent use.
type Repairs struct {
	mu sync.Mutex
	// failoverDenied are the providers whose load balancers the cloud does not let us fail over.
	failoverDenied map[string]bool
	// trial is the Service whose load balancer is recreated first, and since is when that began. failedTrials counts
	// those without success: each doubles the wait for the next.
	trial        *Memory
	since        time.Time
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
		text += "; the last attempt ended with: " + cloud.Text(m.repair.Err)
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
	switch {
	case !b.Serves(), r.trial == m, time.Since(r.created) < recentCreate && r.created.After(m.failedSince):
		return nil
	case r.trial != nil && time.Since(r.since) < maxRepairDelay<<min(r.failedTrials, 10):
		return fmt.Errorf("load balancer %s is in ERROR but still serves traffic; it is recreated after Octavia has successfully created another one", b.Name)
	case r.trial != nil:
		r.failedTrials++
	}
	r.trial, r.since = m, time.Now()
	return nil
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
	if err == nil {
		m.holds, m.parts.since = nil, nil // what failed on the old amphorae may work now
	}
}

// Healthy notes that the Service has no load balancer in ERROR; created: Octavia has just created it.
func (r *Repairs) Healthy(m *Memory, created bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.failedSince = (time.Time{}); created || r.trial == m {
		r.trial = nil
	}
	if created {
		r.created, r.failedTrials = time.Now(), 0
	}
}
