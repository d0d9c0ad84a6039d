package session

import (
	"context"
	"net/http"

	"underlay/internal/cloud"
)

// writeGate calls Options.BeforeWrite before each attempt of a write. It comes after the layers that wait, so that the
// permission is still current when the request is sent. Logins are exempt, because they change nothing and a standby
// replica needs them too.
type writeGate struct {
	next  http.RoundTripper
	allow func(context.Context) error // nil allows all
}

// RoundTrip implements http.RoundTripper.
func (g *writeGate) RoundTrip(r *http.Request) (*http.Response, error) {
	if call := callOf(r); g.allow != nil && call.Write() && call.Operation != opTokenCreate {
		if err := g.allow(r.Context()); err != nil {
			return nil, &sendError{err: &cloud.Error{
				Class: cloud.ErrUnavailable, Request: requestName(r.Method, r.URL), Message: "not sent: " + err.Error(), Cause: err,
			}}
		}
	}
	return g.next.RoundTrip(r)
}
