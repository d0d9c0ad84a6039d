package session

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/poll"
)

// Backoff without a Retry-After: full jitter below a doubling ceiling
// (https://aws.amazon.com/builders-library/timeouts-retries-and-backoff-with-jitter).
const (
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 15 * time.Second
)

// throttlePatience is how long a patient retry repeats a request after a 429 without counting the attempt.
const throttlePatience = 5 * time.Minute

// retry sends a request again when that is safe and may help.
//
//	result                       read or idempotent write   other write
//	429                          retry                      retry, because it had no effect
//	503 with Retry-After         retry                      retry, because it had no effect
//	503 "Project busy"           retry                      retry, because it had no effect
//	no connection                retry                      retry, because it was not sent
//	500, 502, other 503, 504     retry                      return as ambiguous
//	broken connection, timeout   retry                      return as ambiguous
//	anything else                return                     return
type retry struct {
	next     http.RoundTripper
	attempts int
	// patient is true if a 429 counts as an attempt only after throttlePatience.
	patient bool
	// jitter returns a duration in [0, ceiling); tests make it deterministic.
	jitter func(ceiling time.Duration) time.Duration
}

// RoundTrip implements http.RoundTripper.
func (re *retry) RoundTrip(r *http.Request) (*http.Response, error) {
	call, began, counted := callOf(r), time.Now(), 0
	for attempt := 1; ; attempt++ {
		request, err := cloneRequest(r)
		if err != nil {
			return nil, &sendError{err: err}
		}
		response, err := re.next.RoundTrip(request)
		seen := classifyAttempt(r.Context(), response, err)
		if seen.unsure && call.Write() {
			call.ambiguous.Store(true)
		}
		if excused := re.patient && isThrottled(response) && time.Since(began) < throttlePatience; !excused {
			counted++
		}
		if !seen.retry(call.Operation) || counted >= re.attempts {
			return response, err
		}
		pause := re.pause(max(counted, 1), seen.after)
		if seen.after > maxRetryAfter || !outlives(r.Context(), pause) {
			return response, err
		}
		klog.FromContext(r.Context()).V(2).Info("Retrying request", "request", call.Name,
			"attempt", attempt, "pause", pause, "why", seen.why)
		if err := poll.Sleep(r.Context(), pause); err != nil {
			return nil, &sendError{sent: call.ambiguous.Load(), err: err}
		}
	}
}

// isThrottled reports whether the cloud rejected a request because of its rate limit. The response may be nil.
func isThrottled(response *http.Response) bool {
	return response != nil && response.StatusCode == http.StatusTooManyRequests
}

// cloneRequest copies a request with its body rewound: a RoundTripper may not change its argument.
func cloneRequest(r *http.Request) (*http.Request, error) {
	request := r.Clone(r.Context())
	if r.Body == nil || r.GetBody == nil {
		return request, nil
	}
	body, err := r.GetBody()
	if err != nil {
		return nil, fmt.Errorf("rewind request body: %w", err)
	}
	request.Body = body
	return request, nil
}

func (re *retry) pause(attempt int, after time.Duration) time.Duration {
	if after > 0 {
		return after + re.jitter(firstBackoff)
	}
	return re.jitter(backoff.Delay(firstBackoff, maxBackoff, attempt-1))
}

// outlives reports whether the context outlives the pause.
func outlives(ctx context.Context, pause time.Duration) bool {
	end, bounded := ctx.Deadline()
	return ctx.Err() == nil && (!bounded || time.Until(end) > pause)
}

// attempt has the facts about one attempt that decide whether it is retried.
type attempt struct {
	// transient is true if the same request may succeed later.
	transient bool
	// unsure is true if the request, if it was a write, may have taken effect.
	unsure bool
	// after is the pause that the cloud asked for, 0 when it did not say.
	after time.Duration
	why   string
}

func (a attempt) retry(op Operation) bool {
	return a.transient && (!a.unsure || op.repeatable())
}

// classifyAttempt reads an attempt's outcome.
func classifyAttempt(ctx context.Context, response *http.Response, err error) attempt {
	if err != nil {
		return classifyAttemptError(ctx, err)
	}
	seen := attempt{why: strconv.Itoa(response.StatusCode), after: retryAfter(response.Header, time.Now())}
	switch response.StatusCode {
	case http.StatusTooManyRequests:
		seen.transient = true
	case http.StatusServiceUnavailable:
		seen.transient = true
		seen.unsure = seen.after == 0 && !isProjectBusy(response)
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusGatewayTimeout:
		seen.transient, seen.unsure = true, true
	}
	return seen
}

// classifyAttemptError classifies an attempt that got no response. The error is never transient if the caller's context
// has ended, a layer refused to send the request, or the certificate is not trusted. It checks the context instead of
// the error, because timeouts of the net package also match context.DeadlineExceeded.
func classifyAttemptError(ctx context.Context, err error) attempt {
	seen := attempt{why: err.Error(), unsure: true}
	var sending *sendError
	if errors.As(err, &sending) {
		seen.unsure = sending.sent
	}
	var cloudErr *cloud.Error
	var untrusted *tls.CertificateVerificationError
	seen.transient = ctx.Err() == nil && !errors.As(err, &cloudErr) && !errors.As(err, &untrusted)
	return seen
}

// retryAfter reads Retry-After, in seconds or as a date (RFC 9110, section 10.2.3); 0 when it is missing, invalid or in
// the past.
func retryAfter(header http.Header, now time.Time) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.Atoi(value); err == nil {
		return max(0, time.Duration(min(seconds, 1<<30))*time.Second)
	}
	if date, err := http.ParseTime(value); err == nil {
		return max(0, date.Sub(now))
	}
	return 0
}
