// Package poll waits for objects of the cloud. One goroutine polls for all callers, as rarely as
// possible.
package poll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/cloud"
)

// MinInterval and MaxInterval bound the time between two polls while there are waiters.
const (
	MinInterval = 700 * time.Millisecond
	MaxInterval = 8 * time.Second
)

const (
	// backOffMax bounds the time between two polls that fail.
	backOffMax = 30 * time.Second
	// earlyInterval is the time between two polls for work that is not expected to be done yet.
	earlyInterval = 30 * time.Second
	// busyThreshold is the number of waits from which queued work is expected to be slow.
	busyThreshold = 3
	// busyInterval is the least time between two polls then: waits that began one after the other would each ask for one.
	busyInterval = 2 * time.Second
	// urgentPeriod is how long Source.Urgent work is polled at the shortest interval.
	urgentPeriod = 30 * time.Second
	// timeout bounds one poll.
	timeout = 30 * time.Second
)

// These constants set the intervals for Source.Prompt.
const (
	// Before the work is expected to end, the interval doubles from promptFirstInterval to MaxInterval. It then grows to
	// the age of the work divided by promptEarlyDivisor.
	promptFirstInterval = 2 * time.Second
	promptEarlyDivisor  = 5
	// Afterwards, the interval is at most promptLateInterval, or the time by which the work is late divided by
	// promptLateDivisor if that is longer.
	promptLateInterval = 4 * time.Second
	promptLateDivisor  = 20
)

// OperationKind names a kind of operation that always takes about the same time. "" is an operation whose
// duration is unknown.
type OperationKind string

// Source is the kind of object that a Poller waits for.
type Source[T any] struct {
	// Name is the kind of object in errors.
	Name string
	// Read reads the objects with these IDs, one or more, sorted. It calls tell for each of them
	// from its own goroutine; err is nil, or wraps cloud.ErrNotFound if the object does not exist.
	// Other objects are ignored. If Read returns an error, the objects before it still count. It is
	// never called concurrently.
	Read func(ctx context.Context, ids []string, tell func(id string, object T, err error)) error
	// Retried is called with the error of each poll that will be repeated. It must not block.
	Retried func(ctx context.Context, err error)
	// Typical reports whether the duration of a finished wait is typical for its kind of work. gone
	// means that the object no longer exists. If Typical is nil, no durations are learned. It must
	// not block or have side effects.
	Typical func(kind OperationKind, object T, gone bool) bool
	// Queued is a kind of work that the cloud does for few objects at a time, so that it takes
	// longer when many are awaited. The interval of such waits doubles. "" means none.
	Queued OperationKind
	// Urgent is like Queued, but its interval does not grow during urgentPeriod. "" means none.
	Urgent OperationKind
	// Prompt is a kind of work whose end must be noticed soon. It is polled more often, but only while it is the only
	// wait, so that many waits cause no more load. "" means none.
	Prompt OperationKind
	// OneByOne reports whether Read would make a call for each of so many objects. Then a poll reads only
	// those that are due. If it is nil, each poll reads all. It is never called concurrently with Read.
	OneByOne func(objects int) bool
	// AgeDivisor sets the backoff: the interval is the age of a wait divided by it. 0 means 3.
	AgeDivisor int
}

// Poller polls one kind of object for all waiters, with one goroutine that runs while there are any. The interval grows
// with the age of the youngest wait. If the typical duration of the work is known, polls are rare until it is
// about to end.
type Poller[T any] struct {
	source Source[T]

	mu        sync.Mutex
	waits     map[*wait[T]]bool
	running   bool
	polled    time.Time // start of the last poll
	failed    int       // polls in a row that failed
	durations durations
	wake      chan struct{} // signaled when waits are added or removed
	closed    error         // the cause that ends all waits
}

// wait is the state of one waiting caller.
type wait[T any] struct {
	id      string
	kind    OperationKind
	settled func(T) bool
	began   time.Time
	due     time.Time
	last    T               // as the last poll saw it; guarded by Poller.mu
	outcome chan outcome[T] // buffered for one result
}

type outcome[T any] struct {
	object T
	err    error
}

// New returns a Poller. It reads nothing until a caller waits.
func New[T any](source Source[T]) *Poller[T] {
	return &Poller[T]{source: source, waits: map[*wait[T]]bool{}, durations: durations{}, wake: make(chan struct{}, 1)}
}

// Await returns the object as soon as settled is true for it, or an error that wraps
// cloud.ErrNotFound if it no longer exists. A failed poll is repeated unless the error is final:
// denied, unsupported or invalid. If ctx ends first, the object is as last seen, or the zero value,
// and the error wraps the cause. settled is called with each state that is read, one after the
// other and not after Await has returned. It must not block.
func (p *Poller[T]) Await(ctx context.Context, id string, kind OperationKind, settled func(T) bool) (T, error) {
	return p.AwaitSince(ctx, id, kind, time.Now(), settled)
}

// AwaitSince is Await for work that began earlier. The older the work is, the more rarely it is polled.
func (p *Poller[T]) AwaitSince(ctx context.Context, id string, kind OperationKind, began time.Time, settled func(T) bool) (T, error) {
	x := &wait[T]{id: id, kind: kind, settled: settled, began: began, outcome: make(chan outcome[T], 1)}
	p.join(ctx, x)
	select {
	case o := <-x.outcome:
		return o.object, o.err
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waits, x)
		last := x.last
		p.mu.Unlock()
		p.wakeUp()
		return last, fmt.Errorf("wait for %s %s: %w", p.source.Name, id, context.Cause(ctx))
	}
}

// Close ends all current and future waits with the cause.
func (p *Poller[T]) Close(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = cause
	for x := range p.waits {
		p.end(x, outcome[T]{err: cause})
	}
	p.wakeUp()
}

// Closed returns the cause that was passed to Close, or nil before that.
func (p *Poller[T]) Closed() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

func (p *Poller[T]) join(ctx context.Context, x *wait[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		x.outcome <- outcome[T]{err: p.closed}
		return
	}
	p.waits[x] = true
	x.due = p.first(x, time.Now())
	if p.running {
		p.wakeUp()
		return
	}
	p.running = true
	go p.run(context.WithoutCancel(ctx))
}

func (p *Poller[T]) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// run polls while there are waiters.
func (p *Poller[T]) run(ctx context.Context) {
	for {
		pause, goOn := p.pause()
		if !goOn {
			return
		}
		if pause > 0 {
			timer := time.NewTimer(pause)
			select {
			case <-timer.C:
			case <-p.wake:
			}
			timer.Stop()
			continue
		}
		p.poll(ctx)
	}
}

// pause returns the time until the next poll; false ends the goroutine.
func (p *Poller[T]) pause() (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waits) == 0 {
		p.running = false
		return 0, false
	}
	var due time.Time
	queued := 0
	for x := range p.waits {
		if p.isQueued(x) {
			queued++
		}
		if due.IsZero() || x.due.Before(due) {
			due = x.due
		}
	}
	interval := min(MinInterval<<min(p.failed, 6), backOffMax)
	if queued >= busyThreshold {
		interval = max(interval, busyInterval)
	}
	if least := p.polled.Add(interval); due.Before(least) {
		due = least
	}
	return time.Until(due), true
}

func (p *Poller[T]) isQueued(x *wait[T]) bool {
	return x.kind != "" && (x.kind == p.source.Queued || x.kind == p.source.Urgent)
}

// isPrompt reports whether x is the only wait, and for Prompt work. The lock is held.
func (p *Poller[T]) isPrompt(x *wait[T]) bool {
	return x.kind != "" && x.kind == p.source.Prompt && len(p.waits) == 1
}

// first returns when a new wait needs its first poll. The lock is held.
//
// Prompt work may have ended while the caller did something else, so its age does not postpone that poll. If it is the
// only wait, the poll can be due already.
func (p *Poller[T]) first(x *wait[T], now time.Time) time.Time {
	due := p.next(x, now)
	if x.kind == "" || x.kind != p.source.Prompt {
		return due
	}
	if p.isPrompt(x) {
		return p.next(x, x.began)
	}
	return now.Add(min(due.Sub(now), p.next(x, x.began).Sub(x.began)))
}

// next returns when the wait needs its next poll. The lock is held.
func (p *Poller[T]) next(x *wait[T], now time.Time) time.Time {
	elapsed, expected := now.Sub(x.began), p.durations.expected(x.kind)
	if x.kind != "" && x.kind == p.source.Urgent && elapsed < urgentPeriod {
		return now.Add(MinInterval)
	}
	if elapsed < expected {
		// The expectation may come from a single slow operation, such as a write to an unreachable amphora.
		longest := earlyInterval
		if p.isQueued(x) {
			longest = MaxInterval
		} else if p.isPrompt(x) {
			longest = min(max(elapsed, promptFirstInterval), max(elapsed/promptEarlyDivisor, MaxInterval), earlyInterval)
		}
		return now.Add(min(max(expected-elapsed, MinInterval), longest))
	}
	gap := (elapsed - expected) / time.Duration(cmp.Or(p.source.AgeDivisor, 3))
	if p.isQueued(x) && len(p.waits) >= busyThreshold {
		gap = elapsed - expected
	} else if p.isPrompt(x) {
		gap = min(gap, max((elapsed-expected)/promptLateDivisor, promptLateInterval))
	}
	return now.Add(min(max(gap, MinInterval), MaxInterval))
}

// toRead returns the waits that the next poll serves, by ID. The lock is held.
func (p *Poller[T]) toRead() map[string][]*wait[T] {
	waits := map[string][]*wait[T]{}
	for x := range p.waits {
		waits[x.id] = append(waits[x.id], x)
	}
	if p.source.OneByOne != nil && p.source.OneByOne(len(waits)) {
		// Polls are at least MinInterval apart, so a wait that is due before the next one is served by this one.
		isDue := func(x *wait[T]) bool { return time.Until(x.due) < MinInterval }
		maps.DeleteFunc(waits, func(_ string, same []*wait[T]) bool { return !slices.ContainsFunc(same, isDue) })
	}
	return waits
}

// poll reads the awaited objects once and ends the waits that are complete.
func (p *Poller[T]) poll(ctx context.Context) {
	p.mu.Lock()
	p.polled = time.Now()
	asked := p.toRead()
	p.mu.Unlock()
	if len(asked) == 0 {
		return // all waiters have left in the meantime
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := len(asked)
	err := p.source.Read(ctx, slices.Sorted(maps.Keys(asked)), func(id string, object T, err error) {
		p.deliver(asked[id], outcome[T]{object: object, err: err})
		delete(asked, id)
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.fail(ctx, asked, err)
	}
	if err == nil || len(asked) < all { // some may be broken, and the others need not wait for them
		p.failed = 0
	}
}

// deliver passes the state of an object to its waiters.
func (p *Poller[T]) deliver(waits []*wait[T], o outcome[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, x := range waits {
		if o.err == nil && !x.settled(o.object) {
			x.last, x.due = o.object, p.next(x, now)
			continue
		}
		if p.end(x, o) && x.kind != "" && p.source.Typical != nil && p.source.Typical(x.kind, o.object, o.err != nil) {
			p.durations.add(x.kind, now.Sub(x.began))
		}
	}
}

// fail ends the remaining waits if the error of the poll is final. The lock is held.
func (p *Poller[T]) fail(ctx context.Context, asked map[string][]*wait[T], err error) {
	p.failed++
	final := errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported) || errors.Is(err, cloud.ErrInvalid)
	if !final {
		p.source.Retried(ctx, err)
		return
	}
	for _, waits := range asked {
		for _, x := range waits {
			p.end(x, outcome[T]{err: fmt.Errorf("wait for %s %s: %w", p.source.Name, x.id, err)})
		}
	}
}

// end ends a wait, unless its caller has left. The lock is held.
func (p *Poller[T]) end(x *wait[T], o outcome[T]) bool {
	if !p.waits[x] {
		return false
	}
	delete(p.waits, x)
	x.outcome <- o
	return true
}
