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
	// workers bounds how many Services of each priority read, plan or make a call at the same time.
	workers = 128
	// A reconcile that failed is repeated after firstRetry, which doubles. After maxRetries the resync repeats it.
	firstRetry = 5 * time.Second
	maxRetries = 3
	// outagePeriod is the time between further attempts while the cloud is down, so that a change is applied within a
	// minute after its return.
	outagePeriod = 30 * time.Second
)

// queueNames label the metrics of the workqueues.
var queueNames = [cloud.Priorities]string{
	forPods:    "load_balancer_pods",
	forService: "load_balancer",
	forAll:     "load_balancer_background",
}

// queue runs the tasks of each Service, one after the other. Each priority has its own workers, and a task that waits
// has none.
type queue struct {
	begin func(key string, r request) *task
	// inline has the keys whose callers run the task themselves.
	inline  keylock.Locks
	stopped chan struct{}
	// created is when the first outagePeriod began.
	created time.Time

	mu sync.Mutex
	// keys has a workqueue for each priority; nil until run. A key there only means that its entry may be due.
	keys    []workqueue.TypedDelayingInterface[string]
	entries map[string]*entry
}

// entry is the state of one key.
type entry struct {
	// current is the request that the task is for. next is all that was asked since that began. Each may be nil.
	current, next *request
	task          *task
	// busy: the task advances or waits.
	busy bool
	// hurry makes the calls of the running advance urgent.
	hurry   func()
	retries int
}

func newQueue(begin func(string, request) *task) *queue {
	return &queue{begin: begin, entries: map[string]*entry{}, stopped: make(chan struct{}), created: time.Now()}
}

// add asks for a reconcile after a delay, because something has changed.
func (q *queue) add(key string, priority cloud.Priority, after time.Duration) {
	now := time.Now()
	q.put(key, request{priority: priority, since: now, due: now.Add(after), changed: true})
}

// put merges a request into the one that waits for the key.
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

// raise gives the task under way for a key at least this priority, because another Service waits for it.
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

// schedule hands a key to the workers, or forgets it if nothing is asked. The caller holds the lock.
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

// ask returns where the result of the next reconcile of the key arrives. Until the queue runs, the caller runs the task.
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

// withdraw notes that a caller of ask no longer waits. The task goes on.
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

// awaited reports whether a caller of ask waits for the task under way for a key, and for the next.
func (q *queue) awaited(key string) (now, next bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[key]
	return len(e.current.waiters) > 0, e.next != nil && len(e.next.waiters) > 0
}

// run works until ctx ends, and returns when all calls and waits have.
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

// advance runs the task that is due for a key, and returns what the task waits for; nil if for nothing.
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

// take marks a key as busy and returns its task; nil if none is due.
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

// await hands a key back to the workers when its wait (nil: none) is over.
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

// finish answers those who wait for a result, and schedules what comes next.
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
		e.repeat(outagePeriod - time.Since(q.created)%outagePeriod) // all Services together, so that they share their reads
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

// repeat asks for another reconcile after a delay.
func (e *entry) repeat(after time.Duration) {
	due := time.Now().Add(after)
	e.next = request{priority: e.current.priority, since: due, due: due, changed: true}.with(e.next)
}
