package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/keylock"
)

const (
	// workersPerPriority limits how many Services of each priority are processed at the same time.
	workers = 128
	// A failed reconcile is retried with exponential backoff, starting at firstRetryDelay. After maxRetries, further
	// retries are left to the periodic resync.
	firstRetry = 5 * time.Second
	maxRetries = 3
	// outageRetryPeriod is the time between retries while the cloud is down. It is short enough that a change is applied
	// within a minute after the cloud recovers.
	outagePeriod = 30 * time.Second
)

// queueNames label the metrics of the workqueues.
var queueNames = [cloud.Priorities]string{
	forPods:    "load_balancer_pods",
	forService: "load_balancer",
	forAll:     "load_balancer_background",
}

// queue runs at most one task at a time for each Service. Each priority has its own workers. A task releases its worker
// while it waits.
type queue struct {
	begin func(key string, r request) *task
	// inlineLocks serializes, by key, the callers of submit that run a task themselves before the queue has started.
	inline  keylock.Locks
	stopped chan struct{}
	// created is the queue's creation time. Retries during an outage are aligned to it.
	created time.Time

	mu sync.Mutex
	// workqueues has one workqueue for each priority, and is nil until run is called. A queued key is only a hint: its
	// entry decides whether a task is due.
	keys    []workqueue.TypedDelayingInterface[string]
	entries map[string]*entry
}

// queueEntry holds the requests and the running task of one Service.
type entry struct {
	// current is the request that task is handling. next merges the requests that arrived since. Either may be nil.
	current, next *request
	task          *task
	// busy is true while the task is running on a worker or is blocked in a wait.
	busy bool
	// expedite raises the API calls of the running task to urgent priority.
	hurry   func()
	retries int
}

func newQueue(begin func(string, request) *task) *queue {
	return &queue{begin: begin, entries: map[string]*entry{}, stopped: make(chan struct{}), created: time.Now()}
}

// add requests a reconcile after a delay, in response to a change.
func (q *queue) add(key string, priority cloud.Priority, after time.Duration) {
	now := time.Now()
	q.put(key, request{priority: priority, since: now, due: now.Add(after), changed: true})
}

// put merges r into the key's pending request, and schedules the key.
func (q *queue) put(key string, r request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	if e == nil {
		e = &entry{hurry: func() {}}
		q.entries[key] = e
	}
	e.next = r.with(e.next)
	e.raise(r.priority)
	q.schedule(key, e)
}

// raisePriority gives the key's current task at least this priority. It is used when another Service waits for that task.
func (q *queue) raise(key string, priority cloud.Priority) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.entries[key]; e != nil {
		e.raise(priority)
		q.schedule(key, e)
	}
}

func (e *entry) raise(priority cloud.Priority) {
	if e.current != nil && priority < e.current.priority {
		e.current.priority = priority
		e.hurry()
	}
}

// schedule adds the key to a workqueue, or drops its entry if no request is left. The caller must hold q.mu.
func (q *queue) schedule(key string, e *entry) {
	r := cmp.Or(e.current, e.next)
	switch {
	case r == nil && e.retries == 0:
		delete(q.entries, key)
	case r == nil, e.busy, q.keys == nil:
	case r.isDue():
		q.keys[r.priority].Add(key)
	default:
		q.keys[r.priority].AddAfter(key, time.Until(r.due))
	}
}

// submit enqueues a request and returns a channel that receives the result of the key's next reconcile. If the queue
// has not started yet, submit runs the task on the caller's goroutine.
func (q *queue) ask(ctx context.Context, key string, r request) chan result {
	done := make(chan result, 1)
	r.since = time.Now()
	r.changed = true
	r.waiters = []chan result{done}
	q.put(key, r)

	unlock, err := q.inline.Lock(ctx, key)
	if err != nil {
		return done
	}
	defer unlock()
	for len(done) == 0 && !q.runs() {
		q.await(ctx, key, q.advance(ctx, key))
	}
	return done
}

func (q *queue) runs() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.keys != nil
}

// removeWaiter unregisters a channel returned by submit. The task keeps running.
func (q *queue) withdraw(key string, done chan result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	if e == nil {
		return
	}
	for _, r := range []*request{e.current, e.next} {
		if r != nil {
			r.waiters = slices.DeleteFunc(r.waiters, func(waiter chan result) bool { return waiter == done })
		}
	}
}

// hasWaiters reports whether callers of submit are waiting for the key's current task and for its next task.
func (q *queue) awaited(key string) (now, next bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	return len(e.current.waiters) > 0, e.next != nil && len(e.next.waiters) > 0
}

// run processes tasks until ctx is canceled, and returns when all its goroutines have exited.
func (q *queue) run(ctx context.Context) {
	var running sync.WaitGroup
	q.mu.Lock()
	for _, name := range queueNames {
		keys := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[string]{Name: name})
		context.AfterFunc(ctx, keys.ShutDown)
		q.keys = append(q.keys, keys)
		running.Go(func() { q.dispatch(ctx, keys) })
	}
	for key, e := range q.entries {
		q.schedule(key, e)
	}
	q.mu.Unlock()
	running.Wait()
	close(q.stopped)
}

// dispatch runs the workers of one priority.
func (q *queue) dispatch(ctx context.Context, keys workqueue.TypedInterface[string]) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, workers)
	for {
		slots <- struct{}{}
		key, stop := keys.Get()
		if stop || ctx.Err() != nil {
			return
		}
		running.Go(func() {
			waiting := q.advance(ctx, key)
			keys.Done(key)
			<-slots
			q.await(ctx, key, waiting)
		})
	}
}

// advance runs the key's task, if one is due. It returns a wait function if the task is blocked, and nil otherwise.
func (q *queue) advance(ctx context.Context, key string) wait {
	hurry := make(chan struct{})
	task, priority := q.take(key, sync.OnceFunc(func() { close(hurry) }))
	if task == nil {
		return nil
	}
	result, waiting := task.advance(cloud.WithPriority(ctx, priority, hurry))
	if waiting == nil {
		q.finish(key, result)
	}
	return waiting
}

// takeTask marks a key as busy and returns its task. It returns nil if no task is due.
func (q *queue) take(key string, hurry func()) (*task, cloud.Priority) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	if e == nil || e.busy {
		return nil, 0
	}
	if e.current == nil {
		if e.next == nil || !e.next.isDue() {
			q.schedule(key, e)
			return nil, 0
		}
		e.current = e.next
		e.next = nil
		e.task = q.begin(key, *e.current)
	}
	e.busy = true
	e.hurry = hurry
	return e.task, e.current.priority
}

// waitAndReschedule calls waiting and then schedules the key again. It does nothing if waiting is nil.
func (q *queue) await(ctx context.Context, key string, waiting wait) {
	if waiting == nil {
		return
	}
	waiting(ctx)
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	e.busy = false
	q.schedule(key, e)
}

// finish sends a task's result to the waiting callers, and schedules any retry or pending request.
func (q *queue) finish(key string, result result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	for _, waiter := range e.current.waiters {
		waiter <- result
	}
	switch {
	case result.err == nil:
		e.retries = 0
	case len(e.current.waiters) == 0 && e.retries < maxRetries:
		e.repeat(backoff.Delay(firstRetry, resyncPeriod, e.retries))
		e.retries++
	case isOutage(result.err):
		e.repeat(outagePeriod - time.Since(q.created)%outagePeriod) // retry all Services at once, so that they share list calls
	}
	if result.again > 0 && result.again < resyncPeriod {
		e.repeat(result.again)
	}
	e.current = nil
	e.task = nil
	e.busy = false
	q.schedule(key, e)
}

// isOutage reports whether a reconcile has failed because the cloud did not answer, or answered that it is down.
func isOutage(err error) bool {
	return errors.Is(err, cloud.ErrUnavailable) || errors.Is(err, cloud.ErrAmbiguous)
}

func (e *entry) repeat(after time.Duration) {
	due := time.Now().Add(after)
	e.next = request{priority: e.current.priority, since: due, due: due, changed: true}.with(e.next)
}
