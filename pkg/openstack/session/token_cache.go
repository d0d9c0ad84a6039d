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
	// renewRetryDelay is how long after a failed renewal an old token that is still
	// good is used without trying again.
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
	now       *grant // nil before the first authentication
	// notBefore is when a renewal ahead of time may be tried again.
	notBefore time.Time
	refusal   backoff.Entry // Keystone's rejections of the credentials in use
	reload    func(context.Context, *connector) (*connector, error)
}

// current returns a grant with a valid token, getting or renewing it if necessary. All waiting callers share one
// request to Keystone.
func (c *tokenCache) current(ctx context.Context) (*grant, error) {
	now := time.Now()
	have, held := c.held(now)
	if have != nil && (have.fresh(now) || held && have.alive(now)) {
		return have, nil
	}
	next, err := c.after(ctx, have)
	if err == nil {
		return next, nil
	}
	if have == nil || !have.alive(time.Now()) || ctx.Err() != nil {
		return nil, err
	}
	c.mu.Lock()
	c.notBefore = time.Now().Add(renewRetryDelay)
	c.mu.Unlock()
	klog.FromContext(ctx).Info("Token renewal failed; keeping the current token", "expires", have.expires, "err", err)
	return have, nil
}

// after returns a grant other than old, which may be nil.
func (c *tokenCache) after(ctx context.Context, old *grant) (*grant, error) {
	if have := c.supersede(old); have != nil {
		return have, nil // another caller was faster
	}
	created, err := c.flights.Get(ctx, forever)
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil, &cloud.Error{
			Class: cloud.ErrUnavailable, Request: "POST /v3/auth/tokens", Message: ctx.Err().Error(), Cause: ctx.Err(),
		}
	}
	return created, err
}

// forever is an age that no grant reaches.
const forever = 100 * 365 * 24 * time.Hour

// supersede returns the grant that has replaced old. If there is none, it ensures that the next one is requested after
// this call.
func (c *tokenCache) supersede(old *grant) *grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now != nil && c.now != old && c.now.alive(time.Now()) {
		return c.now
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
	created, err := w.authenticate(ctx)
	if errors.Is(err, cloud.ErrDenied) {
		if newer, reloadErr := c.reload(ctx, w); reloadErr == nil && newer != nil {
			w = newer
			created, err = w.authenticate(ctx)
		}
	}
	if err != nil {
		c.refuse(err)
		return nil, err
	}
	c.adopt(ctx, created)
	return created, nil
}

// held returns the grant in use, and whether its renewal has to wait.
func (c *tokenCache) held(now time.Time) (*grant, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now, now.Before(c.notBefore)
}

// adopt starts using a grant and its connector, and announces it if the connector has changed.
func (c *tokenCache) adopt(ctx context.Context, created *grant) {
	c.mu.Lock()
	old := c.connector
	old.session.reachability.setRejected(false)
	created.granted, created.replacesRejected = time.Now(), c.now != nil && c.now.rejected.Load()
	c.connector, c.now, c.refusal, c.notBefore = created.connector, created, backoff.Entry{}, time.Time{}
	c.mu.Unlock()
	if old != created.connector {
		klog.FromContext(ctx).Info("Using the changed credentials", "files", created.connector.files)
		old.closeIdleConnections()
		created.connector.session.forget()
	}
}

// replace starts using a connector without a grant, if the previous one never worked.
func (c *tokenCache) replace(w *connector) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connector, c.refusal = w, backoff.Entry{}
}

// refuse delays the next login after a rejection that it would get too. A rejection by a gateway, rather than Keystone,
// may end at any moment.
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
	return c.connector, c.now
}
