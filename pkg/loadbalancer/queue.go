package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"

	"underlay/internal/keylock"
)

const (
	// workers bounds how many Services are reconciled at the same time. Most of them wait for Octavia.
	workers = 128
	// A reconcile that failed is repeated after firstRetry, which doubles. After maxRetries the resync repeats it.
	firstRetry = 5 * time.Second
	maxRetries = 3
)

// errStopping ends all waits when the process stops.
var errStopping = errors.New("the controller manager is stopping; the next leader will continue")

// request is all that was asked for one Service since its last reconcile began.
type request struct {
	// since is the time of the latest cause: what is read of the cloud from then on is new enough.
	since time.Time
	// changed: something in the cluster has changed, or a step is due. Otherwise this is only a check for drift.
	changed bool
	// admitted: the framework has given the Service its finalizer.
	admitted bool
	// leaving is a Service that the framework wants cleaned up, or nil.
	leaving *v1.Service
	// waiters are calls of the framework, which reports their errors and repeats them.
	waiters []chan<- result
}

// result is the outcome of a reconcile.
type result struct {
	service *v1.Service
	// serving: the Service wants a load balancer. status is what it shows; nil if it stopped wanting one meanwhile.
	serving bool
	status  *v1.LoadBalancerStatus
	err     error
	// again is when something that was put off is due; 0 if nothing is.
	again time.Duration
}

// queue reconciles Services by their keys, each in one goroutine at a time.
type queue struct {
	sync func(ctx context.Context, key string, r request) result
	// busy has the keys that are being reconciled, also before run.
	busy keylock.Locks

	mu       sync.Mutex
	keys     workqueue.TypedRateLimitingInterface[string] // nil until run
	requests map[string]*request
	stopped  chan struct{}
}

func newQueue(sync func(context.Context, string, request) result) *queue {
	return &queue{sync: sync, requests: map[string]*request{}, stopped: make(chan struct{})}
}

// add asks for a reconcile after a delay, because something has changed.
func (q *queue) add(key string, after time.Duration) {
	q.put(key, after, request{since: time.Now(), changed: true})
}

// put merges a request into that which waits for the key. It reports whether the queue runs.
func (q *queue) put(key string, after time.Duration, r request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if before := q.requests[key]; before != nil {
		r.changed, r.admitted, r.waiters = r.changed || before.changed, r.admitted || before.admitted, append(before.waiters, r.waiters...)
		r.leaving = cmp.Or(r.leaving, before.leaving)
		if r.since.Before(before.since) {
			r.since = before.since
		}
	}
	if q.requests[key] = &r; q.keys != nil {
		q.keys.AddAfter(key, after)
	}
	return q.keys != nil
}

// await returns the result of the next reconcile of the key. Until the queue runs, the caller does the work.
func (q *queue) await(ctx context.Context, key string, r request) result {
	done := make(chan result, 1)
	r.since, r.changed, r.waiters = time.Now(), true, []chan<- result{done}
	if !q.put(key, 0, r) {
		q.process(ctx, key)
	}
	select {
	case result := <-done:
		return result
	case <-q.stopped:
		return result{err: errStopping}
	case <-ctx.Done():
		return result{err: context.Cause(ctx)}
	}
}

// run works until ctx ends, and returns when all reconciles have.
func (q *queue) run(ctx context.Context) {
	keys := workqueue.NewTypedRateLimitingQueueWithConfig(workqueue.NewTypedItemExponentialFailureRateLimiter[string](firstRetry, resyncPeriod),
		workqueue.TypedRateLimitingQueueConfig[string]{Name: "load_balancer"})
	q.mu.Lock()
	q.keys = keys
	for key := range q.requests {
		keys.Add(key)
	}
	q.mu.Unlock()
	context.AfterFunc(ctx, keys.ShutDown)

	var running sync.WaitGroup
	defer close(q.stopped)
	defer running.Wait()
	slots := make(chan struct{}, workers)
	for {
		slots <- struct{}{}
		key, stop := keys.Get()
		if stop || ctx.Err() != nil {
			return
		}
		running.Go(func() {
			defer func() { <-slots }()
			defer keys.Done(key)
			result, awaited := q.process(ctx, key)
			if result.err == nil {
				keys.Forget(key)
			} else if !awaited && keys.NumRequeues(key) < maxRetries {
				keys.AddRateLimited(key)
			}
			if result.again > 0 && result.again < resyncPeriod {
				keys.AddAfter(key, result.again)
			}
		})
	}
}

// process reconciles a key for all that has been asked, and answers those who wait.
func (q *queue) process(ctx context.Context, key string) (_ result, awaited bool) {
	unlock, err := q.busy.Lock(ctx, key)
	if err != nil {
		return result{err: err}, false
	}
	defer unlock()
	q.mu.Lock()
	r := q.requests[key]
	delete(q.requests, key)
	q.mu.Unlock()
	if r == nil { // a retry
		r = &request{since: time.Now(), changed: true}
	}
	result := q.sync(ctx, key, *r)
	for _, waiter := range r.waiters {
		waiter <- result
	}
	return result, len(r.waiters) > 0
}
