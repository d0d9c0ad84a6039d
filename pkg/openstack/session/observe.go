package session

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"time"

	"k8s.io/klog/v2"
)

// observe counts, measures and logs every attempt.
type observe struct {
	next         http.RoundTripper
	reachability *reachability
}

// RoundTrip implements http.RoundTripper.
func (o *observe) RoundTrip(r *http.Request) (*http.Response, error) {
	created, begun := callOf(r), time.Now()
	response, err := o.next.RoundTrip(r)
	took := time.Since(begun)

	code, status, id := "none", 0, ""
	if err == nil {
		status, id = response.StatusCode, requestID(response.Header)
		code = strconv.Itoa(status)
	}
	requestDuration.WithLabelValues(created.Name).Observe(took.Seconds())
	requestsTotal.WithLabelValues(created.Name, code).Inc()
	if status == 0 || status >= http.StatusBadRequest {
		requestErrorsTotal.WithLabelValues(created.Name, code).Inc()
	}
	o.reachability.note(status, err)

	level := 5
	if created.Write() {
		level = 4
	}
	klog.FromContext(r.Context()).V(level).Info("Request", "request", created.Name, "method", r.Method,
		"path", r.URL.Path, "code", code, "seconds", took.Seconds(), "requestID", id, "err", err)
	return response, err
}

// requestID returns the ID of the call in the cloud's logs. Nova wrote X-Compute-Request-Id before it adopted the
// common header.
func requestID(header http.Header) string {
	if id := header.Get("X-Openstack-Request-Id"); id != "" {
		return id
	}
	return header.Get("X-Compute-Request-Id")
}

// reachability records when the cloud last responded. It updates the metrics only while Run keeps them current: a
// standby replica may check the cloud just once, on an operator's request.
type reachability struct {
	mu    sync.Mutex
	last  time.Time
	tells bool
	// rejected is true while this session is counted in cloudsRejecting.
	rejected bool
}

// note records the result of an attempt. A proxy's response for a dead service does not count as reachable, and a
// cancelled call says nothing about the cloud.
func (r *reachability) note(status int, err error) {
	switch {
	case errors.Is(err, context.Canceled):
	case status == 0, status == http.StatusBadGateway,
		status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		r.setGauge(0)
	default:
		now := time.Now()
		r.mu.Lock()
		r.last = now
		r.mu.Unlock()
		r.setGauge(1)
	}
}

func (r *reachability) setGauge(reachable float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.tells {
		return
	}
	cloudReachable.Set(reachable)
	if reachable > 0 {
		cloudLastAnswer.Set(float64(r.last.UnixMilli()) / 1000)
	}
}

// setRejected records whether the cloud rejected the last login.
func (r *reachability) setRejected(rejected bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.tells || r.rejected == rejected {
		return
	}
	r.rejected = rejected
	if rejected {
		cloudsRejecting.Inc()
	} else {
		cloudsRejecting.Dec()
	}
}

// begin enables the metrics. If the cloud has not been called yet, its silence is counted from now.
func (r *reachability) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tells = true
	if r.last.IsZero() {
		r.last = time.Now()
	}
}

// sinceLastAnswer returns how long the cloud has not responded, or has not been called.
func (r *reachability) sinceLastAnswer() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.last)
}
