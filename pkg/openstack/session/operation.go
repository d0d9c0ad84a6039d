package session

import (
	"context"
	"net/http"
	"sync/atomic"
)

// Operation is one kind of call to the cloud.
type Operation struct {
	// Name is "resource_verb", the request label of the metrics.
	Name   string
	Method string
	// Idempotent is true if sending the call twice has the same effect as sending it once, whatever the first response
	// was. Reads need not set it. When you set it for a write, give the reason in a comment.
	Idempotent bool
	// AdminOnly is true if the default policy reserves the call for administrators: a 403 is then no sign of a missing
	// role.
	AdminOnly bool
	// Optional is true if valid credentials may lack the access rule for the call. If they do, the call is denied
	// locally without a request, because repeated 401 responses would trigger the alert for rejected credentials.
	Optional bool
}

// Write reports whether the call changes something.
func (o Operation) Write() bool {
	return o.Method != http.MethodGet && o.Method != http.MethodHead
}

// repeatable reports whether the call may be sent again after a lost response.
func (o Operation) repeatable() bool { return o.Idempotent || !o.Write() }

// Call is one operation in progress, with what the layers have recorded about it.
type Call struct {
	Operation
	session *Session
	// service and path are passed to the service's ClassifyError function. path identifies the object of the call.
	service Service
	path    []string
	// grant is the grant whose token was last sent for this call. It is nil for a login.
	grant atomic.Pointer[grant]
	// ambiguous is true if an attempt of a write may have succeeded without a response.
	ambiguous atomic.Bool
}

type callKey struct{}

// Begin starts an operation: requests made with the context belong to it.
func (s *Session) Begin(ctx context.Context, op Operation) (context.Context, *Call) {
	call := &Call{Operation: op, session: s}
	return context.WithValue(ctx, callKey{}, call), call
}

// callOf returns the operation that a request belongs to. A request without one counts as an unknown, non-idempotent
// operation.
func callOf(r *http.Request) *Call {
	if call, ok := r.Context().Value(callKey{}).(*Call); ok {
		return call
	}
	return &Call{Operation: Operation{Name: "unknown", Method: r.Method}}
}
