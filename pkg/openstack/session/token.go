package session

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"underlay/internal/cloud"
)

// token is the layer that adds the token to each request to a service. After a 401, it gets a new token and retries
// once, which is safe because a request that gets a 401 has no effect. If the service rejects the new token too, that
// token is not replaced again immediately.
type token struct {
	keys *tokenCache
	// deniedByRules has the names of the operations whose last response was a 401 for a new token with access rules.
	// The rules are then the cause, and a further token would have the same rules.
	deniedByRules sync.Map
}

// RoundTrip implements http.RoundTripper.
func (t *token) RoundTrip(r *http.Request) (*http.Response, error) {
	grant, err := t.keys.current(r.Context())
	if err != nil {
		return nil, err
	}
	call := callOf(r)
	if call.Optional && grant.rights.forbids(call.service, r.Method, r.URL.Path) {
		return nil, &cloud.Error{Class: cloud.ErrDenied, Barred: true, Request: requestName(r.Method, r.URL), Message: missingRule}
	}
	operation := call.Name
	response, err := send(grant, r)
	if err != nil || response.StatusCode != http.StatusUnauthorized || !t.mayReplace(grant, operation) {
		t.record(grant, operation, response)
		return response, err
	}
	grant.rejected.Store(true)
	newer, err := t.keys.renew(r.Context(), grant)
	if errors.Is(err, cloud.ErrUnavailable) {
		grant.rejected.Store(false) // other calls may use it until there is a better one
	}
	if err != nil {
		return nil, err
	}
	response, err = send(newer, r)
	t.record(newer, operation, response)
	return response, err
}

// deniedReauthInterval is how old a token must be before an operation in deniedByRules causes a new login. That login
// is needed in case the token has been revoked in the meantime.
const deniedReauthInterval = 5 * time.Minute

// mayReplace reports whether a new token can help an operation that was rejected with this one.
func (t *token) mayReplace(rejected *grant, operation string) bool {
	if _, barred := t.deniedByRules.Load(operation); barred && rejected.rights.hasRules() {
		return time.Since(rejected.receivedAt) >= deniedReauthInterval
	}
	return !rejected.justReplaced(time.Now())
}

// record updates deniedByRules from the final response to an operation. response is nil if there was none.
func (t *token) record(sent *grant, operation string, response *http.Response) {
	switch {
	case response == nil:
	case response.StatusCode == http.StatusUnauthorized && sent.rights.hasRules():
		t.deniedByRules.Store(operation, true)
	default:
		t.deniedByRules.Delete(operation)
	}
}

// send sends a copy of the request with the grant's token, if the catalog lists the URL.
func send(g *grant, r *http.Request) (*http.Response, error) {
	if !g.isKnownEndpoint(r.URL) {
		return nil, &cloud.Error{
			Class: cloud.ErrUnavailable, Request: requestName(r.Method, r.URL),
			Message: fmt.Sprintf("%s is no longer in the service catalog", r.URL.Host),
		}
	}
	request, err := cloneRequest(r)
	if err != nil {
		return nil, &sendError{err: err}
	}
	request.Header.Set("X-Auth-Token", g.token)
	callOf(r).grant.Store(g)
	return g.connector.transport.RoundTrip(request)
}

// sameHost is the redirect policy. It follows up to three redirects, and only for reads on the same host. A redirect to
// another host would leak the token. A redirected write would look successful, because net/http turns it into a GET
// after a 301 or 302.
func sameHost(r *http.Request, via []*http.Request) error {
	first := via[0]
	switch {
	case r.URL.Scheme != first.URL.Scheme || r.URL.Host != first.URL.Host:
		return &cloud.Error{
			Class: cloud.ErrInvalid, Status: http.StatusFound, Request: requestName(first.Method, first.URL),
			Message: fmt.Sprintf("redirected to %s://%s; use that address in the catalog or in auth-url", r.URL.Scheme, r.URL.Host),
		}
	case first.Method != http.MethodGet && first.Method != http.MethodHead, len(via) > 3:
		return http.ErrUseLastResponse
	}
	return nil
}
