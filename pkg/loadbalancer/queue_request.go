package loadbalancer

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
)

// The priorities, by the cause of a request. They order the workers and the calls to the cloud.
const (
	// forPods: pods that are members have changed, and an old one has only seconds left.
	forPods = cloud.Urgent
	// forService: one Service is new, changed or deleted.
	forService = cloud.Normal
	// forAll: all Services follow a node, or are checked after a start or for drift.
	forAll = cloud.Background
)

// request is all that was asked for one Service since its last reconcile began.
type request struct {
	priority cloud.Priority
	// due is the earliest time for the reconcile.
	due time.Time
	// since is the time of the latest cause: what is read of the cloud from then on is new enough.
	since time.Time
	// changed: something in the cluster has changed, or a step is due. Otherwise this is only a check for drift.
	changed bool
	// admitted: the framework has given the Service its finalizer.
	admitted bool
	// leaving is a Service that the framework wants cleaned up, or nil.
	leaving *v1.Service
	// waiters are calls of the framework, which reports their errors and repeats them. Only the queue reads them.
	waiters []chan result
}

func (r request) isDue() bool { return !r.due.After(time.Now()) }

// with returns a request that also asks for what an earlier one (nil: none) does.
func (r request) with(earlier *request) *request {
	if earlier == nil {
		return &r
	}
	return &request{
		priority: min(r.priority, earlier.priority),
		due:      earliest(r.due, earlier.due),
		since:    latest(r.since, earlier.since),
		changed:  r.changed || earlier.changed,
		admitted: r.admitted || earlier.admitted,
		leaving:  cmp.Or(r.leaving, earlier.leaving),
		waiters:  slices.Concat(earlier.waiters, r.waiters),
	}
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// result is how a task ends.
type result struct {
	service *v1.Service
	// serving: the Service wants a load balancer. status is what it shows; nil if there is nothing to show yet, or
	// any more.
	serving bool
	status  *v1.LoadBalancerStatus
	err     error
	// reported: the framework has an event for err already.
	reported bool
	// again is when something that was put off is due; 0 if nothing is.
	again time.Duration
}
