package session

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/sharedread"
)

const (
	// renewRetryDelay is how long to wait after a failed renewal before trying again, while the old token is still
	// valid.
	renewRetryDelay = 30 * time.Second
	// Refused credentials are tried again at growing intervals: Keystone locks
	// users out after some failures (its option lockout_failure_attempts).
	initialLoginBackoff = 15 * time.Second
	maxLoginBackoff     = 5 * time.Minute
)

// tokenCache holds the token in use and the connector that gets the next one.
type tokenCache struct {
	// flights shares one request to Keystone among all callers that need a grant.
	flights *sharedread.Value[*grant]

	mu        sync.Mutex
	connector *connector
	grant     *grant // nil before the first authentication
	// notBefore is the earliest time for another attempt to renew a token that is still valid.
	notBefore time.Time
	refusal   backoff.Entry // Keystone's rejections of the credentials in use
	reload    func(context.Context, *connector) (*connector, error)
}

// current returns a grant with a valid token, getting or renewing it if necessary. All waiting callers share one
// request to Keystone.
func (c *tokenCache) current(ctx context.Context) (*grant, error) {
	now := time.Now()
	cached, renewalPaused := c.cached(now)
	if cached != nil && (cached.fresh(now) || renewalPaused && cached.usable(now)) {
		return cached, nil
	}
	next, err := c.renew(ctx, cached)
	if err == nil {
		return next, nil
	}
	if cached == nil || !cached.usable(time.Now()) || ctx.Err() != nil {
		return nil, err
	}
	c.mu.Lock()
	c.notBefore = time.Now().Add(renewRetryDelay)
	c.mu.Unlock()
	klog.FromContext(ctx).Info("Token renewal failed; keeping the current token", "expires", cached.expires, "err", err)
	return cached, nil
}

// renew returns a grant that replaces old, and logs in unless another caller has already done so. old may be nil.
func (c *tokenCache) renew(ctx context.Context, old *grant) (*grant, error) {
	if newer := c.supersede(old); newer != nil {
		return newer, nil // another caller was faster
	}
	next, err := c.flights.Get(ctx, forever)
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil, &cloud.Error{
			Class: cloud.ErrUnavailable, Request: "POST /v3/auth/tokens", Message: ctx.Err().Error(), Cause: ctx.Err(),
		}
	}
	return next, err
}

// forever is an age that no grant reaches.
const forever = 100 * 365 * 24 * time.Hour

// supersede returns the cached token if another caller has already replaced old. Otherwise it returns nil. The first
// call for each token also clears c.flights, so that c.flights.Get requests a new token from Keystone.
func (c *tokenCache) supersede(old *grant) *grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grant != nil && c.grant != old && c.grant.usable(time.Now()) {
		return c.grant
	}
	if old != nil && !old.superseded {
		old.superseded = true
		c.flights.Invalidate()
	}
	return nil
}

// authenticate requests a token from Keystone. If Keystone rejects the credentials, it rereads the files and tries once
// more. Only one call runs at a time.
func (c *tokenCache) authenticate(ctx context.Context) (*grant, error) {
	c.mu.Lock()
	w, refused := c.connector, c.refusal
	c.mu.Unlock()
	if refused.Wait() > 0 {
		return nil, refused.Err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*w.session.options.RequestTimeout)
	defer cancel()
	next, err := w.authenticate(ctx)
	if errors.Is(err, cloud.ErrDenied) {
		if newer, reloadErr := c.reload(ctx, w); reloadErr == nil && newer != nil {
			w = newer
			next, err = w.authenticate(ctx)
		}
	}
	if err != nil {
		c.refuse(err)
		return nil, err
	}
	c.adopt(ctx, next)
	return next, nil
}

// cached returns the current token with its Keystone data, and whether renewals are paused after a failure.
func (c *tokenCache) cached(now time.Time) (*grant, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grant, now.Before(c.notBefore)
}

// adopt starts using a grant and its connector. If the connector has changed, it drops all cached cloud data and calls
// the OnChange functions.
func (c *tokenCache) adopt(ctx context.Context, next *grant) {
	c.mu.Lock()
	old := c.connector
	old.session.reachability.setRejected(false)
	next.receivedAt, next.replacesRejected = time.Now(), c.grant != nil && c.grant.rejected.Load()
	c.connector, c.grant, c.refusal, c.notBefore = next.connector, next, backoff.Entry{}, time.Time{}
	c.mu.Unlock()
	if old != next.connector {
		klog.FromContext(ctx).Info("Using the changed credentials", "files", next.connector.files)
		old.closeIdleConnections()
		next.connector.session.forget()
	}
}

// replace switches to a connector that has not logged in yet. It is used if the previous connector never got a token.
func (c *tokenCache) replace(w *connector) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connector, c.refusal = w, backoff.Entry{}
}

// refuse delays the next login after an error that would recur. If Keystone rejected the credentials, the delay grows
// with each failure. If a gateway rejected the request, the delay is fixed, because that may end at any moment.
func (c *tokenCache) refuse(err error) {
	var cloudErr *cloud.Error
	denied := errors.Is(err, cloud.ErrDenied)
	gateway := errors.As(err, &cloudErr) && cloudErr.Status >= http.StatusMultipleChoices && cloudErr.Status < http.StatusInternalServerError
	if !denied && !gateway {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if denied {
		c.connector.session.reachability.setRejected(true)
		c.refusal.Fail(err, backoff.Delay(initialLoginBackoff, maxLoginBackoff, c.refusal.Count))
	} else {
		c.refusal.Err, c.refusal.Until = err, time.Now().Add(initialLoginBackoff)
	}
}

// state returns the connector and grant in use; the grant may be nil.
func (c *tokenCache) state() (*connector, *grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.connector, c.grant
}
