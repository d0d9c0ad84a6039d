package session

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"underlay/internal/cloud"
	"underlay/internal/poll"
)

// maxRetryAfter is the longest Retry-After pause that this process observes. A longer one is returned to the caller as
// an error.
const maxRetryAfter = time.Minute

// minQueuePause is the shortest pause after a 429 if the requests in flight are limited.
const minQueuePause = time.Second

// rateLimiter limits the rate of requests to each service, so that one cluster never uses the whole API budget of its
// project, and sends a service nothing while that service has asked for a pause (429 with Retry-After). Requests to one
// service never delay those to another.
type rateLimiter struct {
	next   http.RoundTripper
	rates  *rates
	pauses *pauses
	jitter func(ceiling time.Duration) time.Duration
}

// rates holds a rate limiter for each service.
type rates struct {
	perSecond rate.Limit
	burst     int
	// maxInFlight is Options.MaxInFlight. It never changes.
	maxInFlight int
	mu          sync.Mutex
	limiters    map[string]*admission
}

func newRates(perSecond float64, burst int) *rates {
	return &rates{perSecond: rate.Limit(perSecond), burst: burst, limiters: map[string]*admission{}}
}

// change sets new limits.
func (r *rates) change(perSecond float64, burst int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.perSecond, r.burst = rate.Limit(perSecond), burst
	for _, limiter := range r.limiters {
		limiter.SetLimit(r.perSecond)
		limiter.SetBurst(burst)
	}
}

// forService returns the limiter of one service.
func (r *rates) forService(service string) *admission {
	r.mu.Lock()
	defer r.mu.Unlock()
	limiter := r.limiters[service]
	if limiter == nil {
		limiter = newAdmission(r.perSecond, r.burst, r.maxInFlight)
		r.limiters[service] = limiter
	}
	return limiter
}

// RoundTrip implements http.RoundTripper.
func (l *rateLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	service := serviceOf(r.URL)
	if err := l.pauses.wait(r.Context(), service); err != nil {
		return nil, &sendError{err: err}
	}
	done, err := l.rates.forService(service).admit(r)
	if err != nil {
		return nil, &sendError{err: &cloud.Error{
			Class: cloud.ErrUnavailable, Request: requestName(r.Method, r.URL),
			Message: "the client-side rate limit would delay the request past its deadline", Cause: err,
		}}
	}
	if l.rates.maxInFlight > 0 { // a pause may have begun while the request waited for a slot
		if err := l.pauses.wait(r.Context(), service); err != nil {
			done(false)
			return nil, &sendError{err: err}
		}
	}
	response, err := l.next.RoundTrip(r)
	if isThrottled(response) {
		l.pauses.add(service, l.pauseAfter(response))
	}
	done(isProjectBusy(response))
	return response, err
}

// pauseAfter returns how long to send nothing to a service that has answered 429. A queue of requests pauses even
// without Retry-After. Its pause varies, so that services that share one rate limit take turns.
func (l *rateLimiter) pauseAfter(response *http.Response) time.Duration {
	pause := retryAfter(response.Header, time.Now())
	if l.rates.maxInFlight > 0 {
		return max(pause, minQueuePause) + l.jitter(firstBackoff)
	}
	return pause
}

// pauses records, for each service, the time until which it has asked not to receive requests.
type pauses struct {
	mu    sync.Mutex
	until map[string]time.Time
}

func (p *pauses) add(service string, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until == nil {
		p.until = map[string]time.Time{}
	}
	if until := time.Now().Add(min(pause, maxRetryAfter)); until.After(p.until[service]) {
		p.until[service] = until
	}
}

// wait blocks until the service may be called again.
func (p *pauses) wait(ctx context.Context, service string) error {
	for {
		p.mu.Lock()
		left := time.Until(p.until[service])
		p.mu.Unlock()
		if left <= 0 {
			return ctx.Err()
		}
		if end, bounded := ctx.Deadline(); bounded && time.Until(end) < left {
			return &cloud.Error{
				Class: cloud.ErrUnavailable, Request: service, RetryAfter: left,
				Message: "the cloud's Retry-After delay extends past the deadline of this call",
			}
		}
		if err := poll.Sleep(ctx, left); err != nil {
			return err
		}
	}
}

// serviceOf names the service behind a URL: host and path up to the API version.
func serviceOf(u *url.URL) string {
	before, _ := splitVersion(u.Path)
	return u.Host + strings.TrimSuffix(before, "/")
}
