package controller

import (
	"context"
	"fmt"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
)

// pendingWrites tracks write requests that continue after their caller's deadline has passed. Canceling them would not
// be safe: a gateway or a busy API worker may still execute a canceled request minutes later, and then create a second
// volume, or detach a volume that a new Pod uses. Callers with the same request wait for the pending one.
type pendingWrites struct {
	running keylock.Locks // by name; held until the request ends
}

// sendPendingWrite sends a request. name identifies it: only one request of a name runs at a time.
func sendPendingWrite[T any](ctx context.Context, w *pendingWrites, name string, send func(context.Context) (T, error)) (created T, err error) {
	unlock, first := w.running.TryLock(name)
	if !first {
		if err := w.wait(ctx, name); err != nil {
			return created, context.Cause(ctx)
		}
		return created, fmt.Errorf("%s: an earlier request has just ended; its result is checked first: %w", name, cloud.ErrUnavailable)
	}
	type outcome struct {
		made T
		err  error
	}
	outcomes := make(chan outcome, 1)
	go func() {
		created, err := send(cloud.Uninterrupted(ctx))
		unlock()
		outcomes <- outcome{created, err}
	}()
	select {
	case o := <-outcomes:
		return o.made, o.err
	case <-ctx.Done():
		return created, context.Cause(ctx)
	}
}

// wait waits until no request of that name is pending. Only then does the state of the cloud show
// whether another one is needed.
func (w *pendingWrites) wait(ctx context.Context, name string) error {
	unlock, err := w.running.Lock(ctx, name)
	if err != nil {
		return fmt.Errorf("%s: an earlier request is still in progress: %w", name, err)
	}
	unlock()
	return nil
}
