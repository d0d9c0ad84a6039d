package loadbalancer

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
)

// A request's cause determines its priority. The priority selects the worker pool, and decides whose API calls are sent
// first.
const (
	// priorityPods is for changes to pods that are pool members. It is urgent because a terminating pod exits within
	// seconds, and has to be removed from its pool before then.
	priorityPods = cloud.Urgent
	// priorityService is for a Service that was created, edited or deleted.
	priorityService = cloud.Normal
	// priorityBackground is for work on all Services: node changes, the initial sync and drift checks.
	priorityBackground = cloud.Background
)

// request is a request to reconcile one Service. Requests that arrive before the reconcile starts are merged.
type request struct {
	priority cloud.Priority
	// due is the earliest time for the reconcile.
	due time.Time
	// since is the time of the last event that caused this request. Cloud state that was read after this time does not
	// have to be read again for this request.
	since time.Time
	// changed is true if a Kubernetes object has changed or a retry is due. It is false for a periodic drift check.
	changed bool
	// hasFinalizer is true if the service controller has added the finalizer, even if the informer does not show it yet.
	hasFinalizer bool
	// serviceToCleanUp is the Service that was passed to EnsureLoadBalancerDeleted, or nil.
	serviceToCleanUp *v1.Service
	// waiters has a channel for each call from the service controller that waits for the result. The service controller
	// reports and retries its own failed calls, so the queue skips its usual retry if there is a waiter. Only the queue
	// reads this field.
	waiters []chan taskResult
}

func (r request) isDue() bool { return !r.due.After(time.Now()) }

// merge combines r with an earlier request. earlier can be nil.
func (r request) merge(earlier *request) *request {
	if earlier == nil {
		return &r
	}
	return &request{
		priority:         min(r.priority, earlier.priority),
		due:              earliest(r.due, earlier.due),
		since:            latest(r.since, earlier.since),
		changed:          r.changed || earlier.changed,
		hasFinalizer:     r.hasFinalizer || earlier.hasFinalizer,
		serviceToCleanUp: cmp.Or(r.serviceToCleanUp, earlier.serviceToCleanUp),
		waiters:          slices.Concat(earlier.waiters, r.waiters),
	}
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// taskResult is the outcome of a task. The queue sends it to the request's waiters.
type taskResult struct {
	service *v1.Service
	// needsBalancer is true if the task tried to ensure a load balancer, and false if it only cleaned up.
	needsBalancer bool
	status        *v1.LoadBalancerStatus
	err           error
	// alreadyReported is true if the service controller has already recorded an event for err.
	alreadyReported bool
	// requeueAfter is the delay until the Service must be reconciled again, or 0.
	requeueAfter time.Duration
}
