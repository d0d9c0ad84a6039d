package session

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"underlay/internal/cloud"
)

// admission controls when requests may be sent to one service. It applies their priorities, the rate limit, and the
// limits on requests in flight and on concurrent writes.
type admission struct {
	*rate.Limiter
	// gates has a semaphore of size one for each priority. That of the highest priority is unused. A request acquires
	// the gate of its own priority and those of all higher ones before it waits for a slot and the rate limiter. So at
	// most one request of a lower priority is ever ahead of a request.
	gates  [cloud.Priorities]chan struct{}
	writes writeLimit
	// slots is a semaphore for the requests in flight. It is nil if they are not limited.
	slots chan struct{}
}

func newAdmission(perSecond rate.Limit, burst, maxInFlight int) *admission {
	a := &admission{Limiter: rate.NewLimiter(perSecond, burst)}
	if maxInFlight > 0 {
		a.slots = make(chan struct{}, maxInFlight)
	}
	for priority := range a.gates {
		a.gates[priority] = make(chan struct{}, 1)
	}
	return a
}

// admit blocks until the request may be sent. The caller must then call done, with true if the service rejected the
// request because the project was busy.
func (a *admission) admit(r *http.Request) (done func(refused bool), err error) {
	ctx := r.Context()
	priority, hurry := cloud.PriorityOf(ctx)
	for ; priority > cloud.Urgent; priority-- {
		gate := a.gates[priority]
		select {
		case gate <- struct{}{}:
			defer func() { <-gate }()
		case <-hurry:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if a.slots == nil {
		return a.begin(r)
	}
	select {
	case a.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	end, err := a.begin(r)
	if err != nil {
		<-a.slots
		return nil, err
	}
	return func(refused bool) {
		end(refused)
		<-a.slots
	}, nil
}

// begin waits for the rate limit and for the limit on concurrent writes.
func (a *admission) begin(r *http.Request) (done func(refused bool), err error) {
	ctx := r.Context()
	if err := a.Wait(ctx); err != nil {
		return nil, err
	}
	if !callOf(r).Write() {
		return func(bool) {}, nil
	}
	return a.writes.begin(ctx)
}

const (
	// writesToGrow is the number of consecutive accepted writes after which the limit is raised by one.
	writesToGrow = 32
	// limitLifetime is how long after the last rejection the limit is removed.
	limitLifetime = time.Hour
	// slowWrite is how long a write may take before it stops counting towards the limit.
	slowWrite = 10 * time.Second
)

// writeLimit limits the number of concurrent writes once a service has rejected a write because another one had locked
// the project. Each such rejection halves the limit. The zero value has no limit.
type writeLimit struct {
	mu sync.Mutex
	// limit is 0 if there is no limit. accepted counts the writes since the limit last changed.
	limit, accepted int
	lastRefusal     time.Time
	// queue has a channel for each write, oldest first. running is the number of writes in progress. They are at the
	// front of the queue, and their channels are closed.
	queue   []chan struct{}
	running int
}

func (w *writeLimit) begin(ctx context.Context) (done func(refused bool), err error) {
	turn := make(chan struct{})
	w.mu.Lock()
	if time.Since(w.lastRefusal) > limitLifetime {
		w.limit = 0
	}
	w.queue = append(w.queue, turn)
	w.startNext()
	w.mu.Unlock()

	select {
	case <-turn:
	case <-ctx.Done():
		w.leave(turn)
		return nil, ctx.Err()
	}
	slow := time.AfterFunc(slowWrite, func() { w.leave(turn) })
	return func(refused bool) {
		slow.Stop()
		w.adapt(refused)
		w.leave(turn)
	}, nil
}

// startNext starts the writes for which there is room. The caller holds the lock.
func (w *writeLimit) startNext() {
	for w.running < len(w.queue) && w.hasRoom() {
		close(w.queue[w.running])
		w.running++
	}
}

func (w *writeLimit) hasRoom() bool { return w.limit == 0 || w.running < w.limit }

func (w *writeLimit) leave(turn chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(w.queue, turn)
	if at < 0 {
		return
	}
	w.queue = slices.Delete(w.queue, at, at+1)
	if at < w.running {
		w.running--
	}
	w.startNext()
}

func (w *writeLimit) adapt(refused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepted++
	if refused {
		w.lastRefusal = time.Now()
	}
	switch {
	case refused && w.hasRoom():
		w.limit = max(w.running/2, 1)
	case refused:
		w.limit = max(w.limit/2, 1)
	case w.limit > 0 && w.accepted >= writesToGrow:
		w.limit++
	default:
		return
	}
	w.accepted = 0
}

// isProjectBusy reports whether Octavia could not lock the project (octavia/common/exceptions.py,
// ProjectBusyException). It leaves the response body readable.
func isProjectBusy(response *http.Response) bool {
	if response == nil || response.StatusCode != http.StatusServiceUnavailable {
		return false
	}
	body, _ := io.ReadAll(response.Body)
	response.Body = io.NopCloser(bytes.NewReader(body))
	return bytes.Contains(body, []byte("Project busy"))
}
