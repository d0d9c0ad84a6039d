package lease

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// ErrExpired is returned for every write after the Lease has run out.
var ErrExpired = errors.New("the leader lease has run out")

// Fence lets a process write only while no other can be the leader. client-go's election does not:
// after a pause of the process it tries to renew for the whole renew deadline, and the controllers
// run in the meantime (tools/leaderelection/leaderelection.go, renew).
//
//	since the last renewal was sent   a write
//	less than the renew deadline      is sent
//	less than the lease duration      waits for the next renewal
//	longer                            fails, and so does every later renewal
//
// The time between the two lets requests in flight arrive before a successor starts. A Lease that
// has run out is never taken again, since work in progress was planned before the successor's.
type Fence struct {
	renewDeadline, duration time.Duration
	onExpiry                func()

	mu      sync.Mutex
	renewed time.Time     // zero until the Lease is acquired
	changed bool          // another client has changed the Lease since
	expired bool          // never reset
	renewal chan struct{} // closed and replaced at each renewal
}

// NewFence returns a Fence for an election with these times. onExpiry is called once, when a write
// finds that the Lease has run out. It should end the process.
func NewFence(renewDeadline, duration time.Duration, onExpiry func()) *Fence {
	// The Lease states its duration in whole seconds, and successors go by that.
	duration = max(duration.Truncate(time.Second), renewDeadline)
	return &Fence{renewDeadline: renewDeadline, duration: duration, onExpiry: sync.OnceFunc(onExpiry), renewal: make(chan struct{})}
}

// Wait returns nil as soon as a write may be sent. It fails when the Lease has run out or ctx ends.
func (f *Fence) Wait(ctx context.Context) error {
	for {
		held, renewal, err := f.check()
		if held || err != nil {
			return err
		}
		select {
		case <-renewal:
		case <-time.After(time.Second): // the Lease may run out instead
		case <-ctx.Done():
			return fmt.Errorf("wait for the leader lease: %w", ctx.Err())
		}
	}
}

// check reports whether a write may be sent now, and returns the signal of the next renewal.
func (f *Fence) check() (held bool, renewal <-chan struct{}, err error) {
	f.mu.Lock()
	if !f.renewed.IsZero() {
		// The monotonic clock stands still while the machine is suspended, and the wall clock can be set back.
		age := max(time.Since(f.renewed), time.Since(f.renewed.Round(0)))
		f.expired = f.expired || age >= f.duration
		held = !f.changed && age < f.renewDeadline
	}
	expired, renewal := f.expired, f.renewal
	f.mu.Unlock()
	if expired {
		f.onExpiry()
		return false, nil, ErrExpired
	}
	return held, renewal, nil
}

// Wrap is a transport.WrapperFunc for all clients of the API server, that of the election included.
// It learns of renewals from the writes of Leases, which only the election may send through it, and
// makes all other writes Wait.
func (f *Fence) Wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		switch {
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
		case strings.Contains(r.URL.Path, "/apis/coordination.k8s.io/"):
			return f.renew(next, r)
		default:
			if err := f.Wait(r.Context()); err != nil {
				return refuse(r, err)
			}
		}
		return next.RoundTrip(r)
	})
}

// renew sends a write of the election. The Lease counts from before it is sent: the response may be
// read after a pause.
func (f *Fence) renew(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	sent := time.Now()
	if _, _, err := f.check(); err != nil {
		return refuse(r, err)
	}
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch response.StatusCode {
	case http.StatusOK, http.StatusCreated:
		f.renewed, f.changed = sent, false
		close(f.renewal)
		f.renewal = make(chan struct{})
	case http.StatusConflict, http.StatusNotFound:
		f.changed = true
	}
	return response, nil
}

// refuse fails a request without sending it. A RoundTripper has to close the body.
func refuse(r *http.Request, err error) (*http.Response, error) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return nil, err
}
