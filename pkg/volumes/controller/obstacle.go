package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"underlay/internal/telemetry"
	"underlay/pkg/volumes/verdict"
)

// obstacle is the error of an RPC that is blocked by a state that may not end by itself.
type obstacle struct {
	status *status.Status
	remedy verdict.Remedy
	// retained is true if a deletion only waits for that of dependent objects.
	retained bool
}

func (o *obstacle) Error() string { return o.status.Err().Error() }

// GRPCStatus makes the obstacle a status for the functions of package status.
func (o *obstacle) GRPCStatus() *status.Status { return o.status }

// withRemedy gives a status its way out, in place of an earlier one. A nil error and the zero
// Remedy change nothing.
func withRemedy(err error, r verdict.Remedy) error {
	if err == nil || r.Text == "" {
		return err
	}
	return &obstacle{status: status.Convert(err), remedy: r}
}

// remedyOf returns the way out that an error has, or the zero Remedy.
func remedyOf(err error) verdict.Remedy {
	if o, ok := errors.AsType[*obstacle](err); ok {
		return o.remedy
	}
	return verdict.Remedy{}
}

// abortedBy returns Aborted for an operation that is incomplete because of cause, and keeps its way out.
func abortedBy(cause error, format string, args ...any) error {
	return withRemedy(aborted("%s: %s", fmt.Sprintf(format, args...), status.Convert(cause).Message()), remedyOf(cause))
}

// operation is what the sidecars repeat until it succeeds.
type operation struct {
	// rpc is the name of its CSI call.
	rpc string
	// key tells it from others: the RPC and its objects.
	key string
	// event is recorded on subject if it is blocked.
	event   telemetry.Event
	subject Subject
}

// report ends every RPC that changes something. If err is an obstacle that has outlasted its
// patience, it adds the way out to the error and records the event. The code stays the same.
func (s *Service) report(ctx context.Context, op operation, err error) error {
	if err == nil {
		s.blocked.forget(op.key)
		s.setFailed(op, false)
		return nil
	}
	r := remedyOf(err)
	if r.Text == "" {
		if !isRetriable(status.Code(err)) {
			s.setFailed(op, true)
		}
		return err
	}
	lasted, blocked := s.blocked.observe(op.key, r), status.Convert(err)
	s.setFailed(op, isFailure(err, lasted))
	if lasted < r.Patience {
		return blocked.Err()
	}
	message := blocked.Message()
	if r.Patience > 0 {
		message += fmt.Sprintf(" (for %d minutes)", lasted/time.Minute)
	}
	message += ". Fix: " + r.Text
	if r.Held && op.event == eventNotAttached {
		op.event = eventHeld
	}
	s.recordEvent(ctx, op.subject, op.event, r.Text, message)
	return status.Error(blocked.Code(), message)
}

// forgetAfter is how long an obstacle is remembered after it was last met. The sidecars call again
// after at most 5 minutes, and external-resizer after 30 if the error was final.
const forgetAfter = 40 * time.Minute

// blockedOperations remembers since when operations meet an obstacle. After a restart it begins
// again, unless the cloud shows the age of the state. The zero value is ready to use.
type blockedOperations struct {
	mu sync.Mutex
	// met is keyed by operation and by the text of the remedy: an operation may alternate between
	// obstacles, as a detachment that takes long and then fails.
	met map[[2]string]period
}

type period struct{ first, last time.Time }

// observe records an obstacle and returns how long it has lasted.
func (b *blockedOperations) observe(key string, r verdict.Remedy) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.met, func(_ [2]string, p period) bool { return now.Sub(p.last) > forgetAfter })
	if b.met == nil {
		b.met = map[[2]string]period{}
	}
	p, known := b.met[[2]string{key, r.Text}]
	if !known {
		p.first = now
	}
	if !r.Since.IsZero() && r.Since.Before(p.first) {
		p.first = r.Since
	}
	b.met[[2]string{key, r.Text}] = period{p.first, now}
	return now.Sub(p.first)
}

// forget ends the obstacles of an operation.
func (b *blockedOperations) forget(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.met, func(of [2]string, _ period) bool { return of[0] == key })
}
