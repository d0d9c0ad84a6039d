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
	"underlay/internal/text"
	"underlay/pkg/volumes/verdict"
)

// blockedError is the error of an RPC that is blocked by a state that may not end by itself. It carries the remedy for
// that state.
type blockedError struct {
	status *status.Status
	remedy verdict.Remedy
	// awaitsDependents is true if a deletion only waits until dependent objects are deleted.
	awaitsDependents bool
}

func (e *blockedError) Error() string { return e.status.Err().Error() }

// GRPCStatus lets the functions of package status read the code and the message.
func (e *blockedError) GRPCStatus() *status.Status { return e.status }

// withRemedy attaches a remedy to a gRPC error, replacing any earlier one. It returns err unchanged if err is nil or
// the remedy is empty.
func withRemedy(err error, r verdict.Remedy) error {
	if err == nil || r.Text == "" {
		return err
	}
	return &blockedError{status: status.Convert(err), remedy: r}
}

// remedyOf returns the remedy that is attached to an error, or the zero Remedy.
func remedyOf(err error) verdict.Remedy {
	if e, ok := errors.AsType[*blockedError](err); ok {
		return e.remedy
	}
	return verdict.Remedy{}
}

// abortedBy returns Aborted for an operation that is incomplete because of cause, and keeps its remedy.
func abortedBy(cause error, format string, args ...any) error {
	return withRemedy(aborted("%s: %s", fmt.Sprintf(format, args...), status.Convert(cause).Message()), remedyOf(cause))
}

// operation identifies a request across the calls with which a sidecar retries it.
type operation struct {
	// rpc is the name of its CSI call.
	rpc string
	// key distinguishes the operation from all others. It names the action and its objects.
	key string
	// event is recorded on subject if the operation is blocked for too long.
	event   telemetry.Event
	subject Subject
}

// report is called with the result of every RPC that changes something, and updates the failure metric. If err is a
// blockedError whose grace period has passed, it also appends the remedy to the message and records the event. It never
// changes the error's code.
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
	if lasted < r.GracePeriod {
		return blocked.Err()
	}
	impact := verdict.BlocksRequest
	if r.DependsOnImpact() {
		impact = s.impactOf(ctx, op)
	}
	fix := r.Advice(impact)
	ending := ". Fix: " + fix
	if r.GracePeriod > 0 {
		ending = fmt.Sprintf(" (for %d minutes)", lasted/time.Minute) + ending
	}
	if r.Held && op.event == eventNotAttached {
		op.event = eventHeld
	}
	// Only the cause is shortened, because a command must not lose its cost or the steps before it.
	s.recordEvent(ctx, op.subject, op.event, fix, text.Fit(blocked.Message(), MaxEventMessage-len(ending))+ending)
	cause := blocked.Message()
	if op.rpc == "ControllerPublishVolume" || op.rpc == "ControllerUnpublishVolume" {
		cause = text.Fit(cause, maxAttachmentError-len(status.Error(blocked.Code(), ending).Error()))
	}
	return status.Error(blocked.Code(), cause+ending)
}

// maxAttachmentError is the API server's limit for an error in the status of a VolumeAttachment (validateVolumeError in
// k8s.io/kubernetes/pkg/apis/storage/validation/validation.go). csi-attacher stores the whole text of the RPC's error there.
const maxAttachmentError = 1024

// MaxEventMessage is the API server's limit for the message of an event (validateEvent in
// k8s.io/kubernetes/pkg/apis/core/validation/events.go).
const MaxEventMessage = 1024

// forgetAfter is how long the driver remembers a request after its last call. The sidecars retry after at most 5
// minutes, except external-resizer, which waits 30 minutes after a final error.
const forgetAfter = 40 * time.Minute

// blockedOperations records how long each operation has been blocked. After a restart the time starts from zero, unless
// the cloud reports when the state began. The zero value is ready to use.
type blockedOperations struct {
	mu sync.Mutex
	// periods is keyed by operation and by the key of the remedy, because an operation may alternate between causes.
	// For example, a detachment can be slow and then fail.
	periods map[[2]string]period
}

type period struct{ first, last time.Time }

// observe records that an operation is blocked by the state that r is for, and returns how long that has lasted.
func (b *blockedOperations) observe(key string, r verdict.Remedy) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.periods, func(_ [2]string, p period) bool { return now.Sub(p.last) > forgetAfter })
	if b.periods == nil {
		b.periods = map[[2]string]period{}
	}
	id := [2]string{key, r.Key()}
	p, known := b.periods[id]
	if !known {
		p.first = now
	}
	if !r.Since.IsZero() && r.Since.Before(p.first) {
		p.first = r.Since
	}
	b.periods[id] = period{p.first, now}
	return now.Sub(p.first)
}

// forget removes the records of an operation that has succeeded.
func (b *blockedOperations) forget(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.periods, func(k [2]string, _ period) bool { return k[0] == key })
}
