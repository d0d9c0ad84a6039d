package session

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"underlay/internal/cloud"
)

// token adds the token to requests of services. A 401 gets a new token and one more try: 401 means that nothing was
// done. If the service rejects the new token too, it is not replaced again immediately.
type token struct {
	keys *tokenCache
	// barred has the names of the operations that were last rejected with a new token that has access rules. The rules
	// are the cause then, and every further token has the same.
	barred sync.Map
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
	newer, err := t.keys.after(r.Context(), grant)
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

// barredReauthInterval is how old a token must be before a barred operation replaces it: the token may have been
// revoked since.
const barredReauthInterval = 5 * time.Minute

// mayReplace reports whether a new token can help an operation that was rejected with this one.
func (t *token) mayReplace(rejected *grant, operation string) bool {
	if _, barred := t.barred.Load(operation); barred && rejected.rights.hasRules() {
		return time.Since(rejected.granted) >= barredReauthInterval
	}
	return !rejected.justReplaced(time.Now())
}

// record notes the final response to an operation; it is nil if there was none.
func (t *token) record(sent *grant, operation string, response *http.Response) {
	switch {
	case response == nil:
	case response.StatusCode == http.StatusUnauthorized && sent.rights.hasRules():
		t.barred.Store(operation, true)
	default:
		t.barred.Delete(operation)
	}
}

// send sends a copy of the request with the grant's token, if the catalog lists the URL.
func send(s *grant, r *http.Request) (*http.Response, error) {
	if !s.lists(r.URL) {
		return nil, &cloud.Error{
			Class: cloud.ErrUnavailable, Request: requestName(r.Method, r.URL),
			Message: fmt.Sprintf("%s is no longer in the service catalog", r.URL.Host),
		}
	}
	request, err := cloneRequest(r)
	if err != nil {
		return nil, &sendError{err: err}
	}
	request.Header.Set("X-Auth-Token", s.token)
	callOf(r).grant.Store(s)
	return s.connector.transport.RoundTrip(request)
}

// sameHost follows a few redirects of reads within one host. Elsewhere a redirect would leak the token to another host,
// or turn a write into a read (net/http does, for 301 and 302), which would look like success.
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
