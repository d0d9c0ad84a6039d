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

// sendError is an attempt without a complete response.
type sendError struct {
	// sent: the cloud may have got the request, so a write may have happened.
	sent bool
	// text is the error's text, if that may need redaction.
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
	whole := r.Context()
	if cloud.IsUninterrupted(whole) {
		whole = context.WithoutCancel(whole)
	}
	ctx, cancel := context.WithTimeoutCause(whole, d.timeout, cloud.ErrAttemptTimeout)
	defer cancel()
	var link connection
	response, err := d.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, link.trace())))
	if err != nil {
		return nil, d.explain(ctx, r, err, !link.neverSent(err))
	}
	body, err := d.bodies.read(r, response)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, d.explain(ctx, r, fmt.Errorf("read response: %w", err), true)
	}
	response.Body = io.NopCloser(body)
	return response, nil
}

// explain distinguishes the attempt's own timeout from the end of the caller's context.
func (d *deadline) explain(ctx context.Context, r *http.Request, err error, sent bool) *sendError {
	if r.Context().Err() == nil && errors.Is(context.Cause(ctx), cloud.ErrAttemptTimeout) {
		err = fmt.Errorf("%w (%v)", cloud.ErrAttemptTimeout, d.timeout)
	}
	return &sendError{sent: sent, text: d.secrets.redact(err.Error()), err: err}
}

// connection tracks whether a request ever got a connection.
type connection struct{ asked, got atomic.Bool }

func (c *connection) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		GetConn: func(string) { c.asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { c.got.Store(true) },
	}
}

// neverSent reports whether the request was certainly not sent. With a transport that does not support tracing, only a
// failed dial is certain.
func (c *connection) neverSent(err error) bool {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return true
	}
	return c.asked.Load() && !c.got.Load()
}
