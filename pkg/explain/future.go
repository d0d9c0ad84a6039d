package explain

import (
	"context"
	"errors"
)

// result is the value or the error of a read.
type result[T any] struct {
	value T
	err   error
}

// future is a read in progress.
type future[T any] struct {
	done   chan struct{}
	result result[T]
}

var errNoAnswer = errors.New("no answer in time")

// begin starts a read. A read that needs the result of another one awaits it.
func begin[T any](ctx context.Context, read func(context.Context) (T, error)) *future[T] {
	f := &future[T]{done: make(chan struct{})}
	go func() {
		defer close(f.done)
		f.result.value, f.result.err = read(ctx)
	}()
	return f
}

// await returns the result. It does not wait longer than the context lasts, even for a read that does.
func (f *future[T]) await(ctx context.Context) result[T] {
	select {
	case <-f.done:
		return f.result
	default:
	}
	select {
	case <-f.done:
		return f.result
	case <-ctx.Done():
		return result[T]{err: errNoAnswer}
	}
}

func awaitAll[K comparable, T any](ctx context.Context, reads map[K]*future[T]) map[K]result[T] {
	all := map[K]result[T]{}
	for key, read := range reads {
		all[key] = read.await(ctx)
	}
	return all
}

// wait returns the result of a read that ends with its context.
func (f *future[T]) wait() result[T] {
	<-f.done
	return f.result
}
