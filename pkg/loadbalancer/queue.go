package loadbalancer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/pkg/loadbalancer/internal/report"
	"underlay/pkg/loadbalancer/retry"
)

const (
	// workersPerPriority limits how many Services of each priority are processed at the same time.
	workersPerPriority = 128
	// firstRetryDelay is the first delay of the exponential backoff for a failed reconcile.
	// maxRetries limits the retries with that backoff. After them, the Service waits for the periodic resync or, while
	// the cloud is down, is retried every outageRetryPeriod.
	firstRetryDelay = 5 * time.Second
	maxRetries      = 3
	// outageRetryPeriod is the time between retries while the cloud is down. It is short enough that a change is applied
	// within a minute after the cloud recovers.
	outageRetryPeriod = 30 * time.Second
)

// queueNames label the metrics of the workqueues.
var queueNames = [cloud.Priorities]string{
	priorityPods:       "load_balancer_pods",
	priorityService:    "load_balancer",
	priorityBackground: "load_balancer_background",
}

// queue runs the tasks that reconcile Services, at most one at a time for each Service. Its keys are the Services'
// namespace/name. Each priority has its own workers. A task releases its worker while it waits.
type queue struct {
	newTask func(key string, r request) *task
	// inlineLocks keeps two callers of submit from running the same Service's task at once. It is needed before run has
	// started the workers, when submit runs tasks on its caller's goroutine.
	inlineLocks keylock.Locks
	stopped     chan struct{}
	// created is the queue's creation time. Retries during a cloud outage are due at multiples of outageRetryPeriod after
	// this time, so that all Services retry together and share their list calls.
	created time.Time

	mu sync.Mutex
	// workqueues has one workqueue for each priority, and is nil until run is called. A key can still be in a workqueue
	// after its request was processed, so workers check the entries map before they run a task.
	workqueues []workqueue.TypedDelayingInterface[string]
	entries    map[string]*queueEntry
}

// queueEntry holds the requests and the running task of one Service.
type queueEntry struct {
	// current is the request being processed, or nil. next is the merged result of all later requests, or nil.
	current, next *request
	task          *task
	// busy is true while the task is running on a worker or is blocked in a wait.
	busy bool
	// expedite raises the API calls of the running task to urgent priority.
	expedite func()
	retries  int
}

func newQueue(newTask func(string, request) *task) *queue {
	return &queue{newTask: newTask, entries: map[string]*queueEntry{}, stopped: make(chan struct{}), created: time.Now()}
}

// add requests a reconcile of the Service after a delay. The request counts as caused by a change, not as a periodic
// drift check (see request.changed).
func (q *queue) add(key string, priority cloud.Priority, after time.Duration) {
	now := time.Now()
	q.mergeAndSchedule(key, request{priority: priority, since: now, due: now.Add(after), changed: true})
}

// mergeAndSchedule merges r into the key's pending request, and schedules the key.
func (q *queue) mergeAndSchedule(key string, r request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	if e == nil {
		e = &queueEntry{expedite: func() {}}
		q.entries[key] = e
	}
	e.next = r.merge(e.next)
	e.raisePriority(r.priority)
	q.schedule(key, e)
}

// raisePriority gives the key's current task at least this priority. It is called when another Service waits for a load
// balancer lock behind that task.
func (q *queue) raisePriority(key string, priority cloud.Priority) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.entries[key]; e != nil {
		e.raisePriority(priority)
		q.schedule(key, e)
	}
}

func (e *queueEntry) raisePriority(priority cloud.Priority) {
	if e.current != nil && priority < e.current.priority {
		e.current.priority = priority
		e.expedite()
	}
}

// schedule adds the key to the workqueue that matches the priority of its request, unless its task is busy or the queue
// has not started. If e has no request and its retry count is 0, schedule deletes e from q.entries. The caller must
// hold q.mu.
func (q *queue) schedule(key string, e *queueEntry) {
	r := cmp.Or(e.current, e.next)
	switch {
	case r == nil && e.retries == 0:
		delete(q.entries, key)
	case r == nil, e.busy, q.workqueues == nil:
	case r.isDue():
		q.workqueues[r.priority].Add(key)
	default:
		q.workqueues[r.priority].AddAfter(key, time.Until(r.due))
	}
}

// submit enqueues a request and returns a channel that receives the result of the key's next reconcile. If the queue
// has not started yet, submit runs the task on the caller's goroutine.
func (q *queue) submit(ctx context.Context, key string, r request) chan taskResult {
	done := make(chan taskResult, 1)
	r.since = time.Now()
	r.changed = true
	r.waiters = []chan taskResult{done}
	q.mergeAndSchedule(key, r)

	unlock, err := q.inlineLocks.Lock(ctx, key)
	if err != nil {
		return done
	}
	defer unlock()
	for len(done) == 0 && !q.isRunning() {
		q.waitAndReschedule(ctx, key, q.advanceTask(ctx, key))
	}
	return done
}

func (q *queue) isRunning() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.workqueues != nil
}

// removeWaiter unregisters a channel returned by submit. The task keeps running.
func (q *queue) removeWaiter(key string, done chan taskResult) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	if e == nil {
		return
	}
	for _, r := range []*request{e.current, e.next} {
		if r != nil {
			r.waiters = slices.DeleteFunc(r.waiters, func(waiter chan taskResult) bool { return waiter == done })
		}
	}
}

// waiters reports whether any caller of submit is waiting for the Service's running reconcile, or for the reconcile
// queued after it. Call waiters only while the Service's task is running.
func (q *queue) waiters(key string) report.Waiters {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	return report.Waiters{Current: len(e.current.waiters) > 0, Next: e.next != nil && len(e.next.waiters) > 0}
}

// run processes tasks until ctx is canceled, and returns when all its goroutines have exited.
func (q *queue) run(ctx context.Context) {
	var running sync.WaitGroup
	q.mu.Lock()
	for _, name := range queueNames {
		keys := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[string]{Name: name})
		context.AfterFunc(ctx, keys.ShutDown)
		q.workqueues = append(q.workqueues, keys)
		running.Go(func() { q.runWorkers(ctx, keys) })
	}
	for key, e := range q.entries {
		q.schedule(key, e)
	}
	q.mu.Unlock()
	running.Wait()
	close(q.stopped)
}

// runWorkers runs the workers of one priority.
func (q *queue) runWorkers(ctx context.Context, keys workqueue.TypedInterface[string]) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, workersPerPriority)
	for {
		slots <- struct{}{}
		key, stop := keys.Get()
		if stop || ctx.Err() != nil {
			return
		}
		running.Go(func() {
			waiting := q.advanceTask(ctx, key)
			keys.Done(key)
			<-slots
			q.waitAndReschedule(ctx, key, waiting)
		})
	}
}

// advanceTask runs the key's task, if one is due. It returns a wait function if the task is blocked, and nil otherwise.
func (q *queue) advanceTask(ctx context.Context, key string) waitFunc {
	expedite := make(chan struct{})
	task, priority := q.takeTask(key, sync.OnceFunc(func() { close(expedite) }))
	if task == nil {
		return nil
	}
	result, waiting := task.advance(cloud.WithPriority(ctx, priority, expedite))
	if waiting == nil {
		q.finishTask(key, result)
	}
	return waiting
}

// takeTask marks a key as busy, and returns its task and the task's priority. The task is nil if the key is already
// busy or no request is due. expedite is called if the priority is raised while the task runs.
func (q *queue) takeTask(key string, expedite func()) (*task, cloud.Priority) {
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
		e.task = q.newTask(key, *e.current)
	}
	e.busy = true
	e.expedite = expedite
	return e.task, e.current.priority
}

// waitAndReschedule calls the wait function of a blocked task, and then schedules the key so that the task continues.
// It does nothing if waiting is nil.
func (q *queue) waitAndReschedule(ctx context.Context, key string, waiting waitFunc) {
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

// finishTask sends a task's result to the waiting callers, and schedules any retry or pending request.
func (q *queue) finishTask(key string, result taskResult) {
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
		e.requeueAfter(backoff.Delay(firstRetryDelay, resyncPeriod, e.retries))
		e.retries++
	case retry.IsOutage(result.err):
		e.requeueAfter(outageRetryPeriod - time.Since(q.created)%outageRetryPeriod) // retry all Services at once, so that they share list calls
	}
	if result.requeueAfter > 0 && result.requeueAfter < resyncPeriod {
		e.requeueAfter(result.requeueAfter)
	}
	e.current = nil
	e.task = nil
	e.busy = false
	q.schedule(key, e)
}

func (e *queueEntry) requeueAfter(after time.Duration) {
	due := time.Now().Add(after)
	e.next = request{priority: e.current.priority, since: due, due: due, changed: true}.merge(e.next)
}
