package inventory

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
)

// An optional list is not read again for failureBackoff after an error, or for deniedBackoff after a permission error.
const (
	failureBackoff = time.Minute
	deniedBackoff  = 10 * time.Minute
)

// refreshTimeout limits the wait for a newer version of a list that rarely changes.
const refreshTimeout = 5 * time.Second

// optionalList caches a list that is used only to check settings, so a reconcile can continue if it cannot be read. The
// zero value is ready to use.
type optionalList[T any] struct {
	mu          sync.Mutex
	last        []T
	pausedUntil time.Time
}

// get returns the list. If the list cannot be read, get returns the last successful result, or nil.
func (o *optionalList[T]) get(ctx context.Context, read func(context.Context) ([]T, error)) []T {
	all, _ := o.read(ctx, read)
	return all
}

// getPromptly is like get, but returns the last successful result after refreshTimeout, so that a request that hangs does
// not delay a repair. It waits for the first result, without which a recreated load balancer could lose its address.
func (o *optionalList[T]) getPromptly(ctx context.Context, read func(context.Context) ([]T, error)) []T {
	o.mu.Lock()
	last := o.last
	o.mu.Unlock()
	if last == nil {
		return o.get(ctx, read)
	}
	// The read continues after the wait, or a slow cloud's list would never be refreshed.
	result := make(chan []T, 1)
	go func() { result <- o.get(context.WithoutCancel(ctx), read) }()
	select {
	case all := <-result:
		return all
	case <-time.After(refreshTimeout):
	case <-ctx.Done():
	}
	return last
}

// read returns the list, or the last successful result if the list cannot be read. current is false if the read failed,
// or was skipped because of an earlier error.
func (o *optionalList[T]) read(ctx context.Context, read func(context.Context) ([]T, error)) (all []T, current bool) {
	o.mu.Lock()
	last := o.last
	paused := time.Now().Before(o.pausedUntil)
	o.mu.Unlock()
	if paused {
		return last, false
	}
	all, err := read(ctx)

	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		o.last = all
		return all, true
	case ctx.Err() != nil:
	case errors.Is(err, cloud.ErrDenied):
		o.pausedUntil = time.Now().Add(deniedBackoff)
	default:
		o.pausedUntil = time.Now().Add(failureBackoff)
	}
	klog.FromContext(ctx).V(1).Info("Serving without a list by which settings are checked", "reason", err)
	return o.last, false
}
