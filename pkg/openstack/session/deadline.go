package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"underlay/internal/cloud"
)

// deadline bounds one attempt, from the dial to the last byte of the body. It reads the body, so that a truncated one
// counts as a failed attempt.
type deadline struct {
	next    http.RoundTripper
	timeout time.Duration
	secrets *secrets
	bodies  bodyReader
}

// sendError is the error of an attempt that got no complete response.
type sendError struct {
	// sent is true if the cloud may have received the request, so that a write may have taken effect.
	sent bool
	// text, if set, replaces the text of err. It has secrets redacted.
	text string
	err  error
}

func (e *sendError) Error() string {
	if e.text != "" {
		return e.text
	}
	return e.err.Error()
}

func (e *sendError) Unwrap() error { return e.err }

// RoundTrip implements http.RoundTripper. Errors are *sendError.
func (d *deadline) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, &sendError{err: err}
	}
	parent := r.Context()
	if cloud.IsUninterrupted(parent) {
		parent = context.WithoutCancel(parent)
	}
	ctx, cancel := context.WithTimeoutCause(parent, d.timeout, cloud.ErrAttemptTimeout)
	defer cancel()
	var conn connection
	response, err := d.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, conn.trace())))
	if err != nil {
		return nil, d.attemptError(ctx, r, err, !conn.neverSent(err))
	}
	body, err := d.bodies.read(r, response)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, d.attemptError(ctx, r, fmt.Errorf("read response: %w", err), true)
	}
	response.Body = io.NopCloser(body)
	return response, nil
}

// attemptError wraps the error of a failed attempt. It reports cloud.ErrAttemptTimeout if the attempt's own timeout
// expired while the caller's context was still active.
func (d *deadline) attemptError(ctx context.Context, r *http.Request, err error, sent bool) *sendError {
	if r.Context().Err() == nil && errors.Is(context.Cause(ctx), cloud.ErrAttemptTimeout) {
		err = fmt.Errorf("%w (%v)", cloud.ErrAttemptTimeout, d.timeout)
	}
	return &sendError{sent: sent, text: d.secrets.redact(err.Error()), err: err}
}

// connection tracks whether a request ever got a connection.
type connection struct{ requested, obtained atomic.Bool }

func (c *connection) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		GetConn: func(string) { c.requested.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { c.obtained.Store(true) },
	}
}

// neverSent reports whether the request was certainly not sent. With a transport that does not support tracing, only a
// failed dial is certain.
func (c *connection) neverSent(err error) bool {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return true
	}
	return c.requested.Load() && !c.obtained.Load()
}
