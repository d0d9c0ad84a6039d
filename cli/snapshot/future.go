package snapshot

import (
	"context"
	"errors"
	"sync"
)

// Result is the value or the error of a read.
type Result[T any] struct {
	Value T
	Err   error
}

// Future is a read in progress.
type Future[T any] struct {
	done   chan struct{}
	result Result[T]
	// api is the one to name if the read fails, or "".
	api API
}

// ErrNoAnswer is the error of a read whose caller could wait no longer. It is a context.DeadlineExceeded.
var ErrNoAnswer error = noAnswerError{}

type noAnswerError struct{}

func (noAnswerError) Error() string { return "no answer in time" }
func (noAnswerError) Unwrap() error { return context.DeadlineExceeded }

// TimedOut reports whether a read has ended with its context.
func TimedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// Begin starts a read that no snapshot keeps.
func Begin[T any](ctx context.Context, read func(context.Context) (T, error)) *Future[T] {
	f := &Future[T]{done: make(chan struct{})}
	go func() {
		defer close(f.done)
		f.result.Value, f.result.Err = read(ctx)
	}()
	return f
}

// Await returns the result. It does not wait longer than the context lasts, even for a read that does.
func (f *Future[T]) Await(ctx context.Context) Result[T] {
	if f.ended() {
		return f.result
	}
	select {
	case <-f.done:
		return f.result
	case <-ctx.Done():
		return Result[T]{Err: ErrNoAnswer}
	}
}

func (f *Future[T]) ended() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

func (f *Future[T]) failure() error {
	if !f.ended() {
		return nil
	}
	return f.result.Err
}

func (f *Future[T]) awaitFailure(ctx context.Context) error { return f.Await(ctx).Err }

// Together runs functions at once, and waits for them.
func Together(all ...func()) {
	var running sync.WaitGroup
	for _, one := range all {
		running.Go(one)
	}
	running.Wait()
}

// Memo keeps what was computed from a snapshot, by key. The zero value is ready, and safe for concurrent use.
type Memo[K comparable, V any] struct {
	mu     sync.Mutex
	values map[K]*memoized[V]
}

// memoized has a channel and no sync.Once: time in tests stands still while a goroutine waits for a mutex.
type memoized[V any] struct {
	done  chan struct{}
	value V
}

// Get returns what the first call with the key computes, and waits for that.
func (m *Memo[K, V]) Get(key K, compute func() V) V {
	m.mu.Lock()
	entry, begun := m.values[key]
	if !begun {
		if m.values == nil {
			m.values = map[K]*memoized[V]{}
		}
		entry = &memoized[V]{done: make(chan struct{})}
		m.values[key] = entry
	}
	m.mu.Unlock()
	if !begun {
		entry.value = compute()
		close(entry.done)
	}
	<-entry.done
	return entry.value
}
