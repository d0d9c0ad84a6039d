// Package blocking limits the wait for system calls that nothing can interrupt, such as those to a frozen
// filesystem or to a disk whose storage hangs.
package blocking

import (
	"errors"
	"time"

	"golang.org/x/sync/singleflight"
)

// ErrTimeout is returned for a call that is still running.
var ErrTimeout = errors.New("no answer in time")

// Calls runs at most one call for each key, so that repeated requests do not pile up blocked threads. The
// zero value works, and is safe for concurrent use.
type Calls[T any] struct {
	running singleflight.Group
}

// Do returns the result of call, or of the call that is already running for the key. After the timeout it
// returns ErrTimeout and leaves the call running.
func (c *Calls[T]) Do(key string, timeout time.Duration, call func() (T, error)) (T, error) {
	select {
	case result := <-c.running.DoChan(key, func() (any, error) { return call() }):
		value, _ := result.Val.(T)
		return value, result.Err
	case <-time.After(timeout):
		var none T
		return none, ErrTimeout
	}
}
