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
	call, begun := callOf(r), time.Now()
	response, err := o.next.RoundTrip(r)
	took := time.Since(begun)

	code, status, id := "none", 0, ""
	if err == nil {
		status, id = response.StatusCode, requestID(response.Header)
		code = strconv.Itoa(status)
	}
	requestDuration.WithLabelValues(call.Name).Observe(took.Seconds())
	requestsTotal.WithLabelValues(call.Name, code).Inc()
	if status == 0 || status >= http.StatusBadRequest {
		requestErrorsTotal.WithLabelValues(call.Name, code).Inc()
	}
	o.reachability.record(status, err)

	level := 5
	if call.Write() {
		level = 4
	}
	klog.FromContext(r.Context()).V(level).Info("Request", "request", call.Name, "method", r.Method,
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

// reachability records when the cloud last responded. It updates the metrics only once Run has started. Otherwise they
// would go stale on a standby replica, which may call the cloud just once, on an operator's request.
type reachability struct {
	mu             sync.Mutex
	last           time.Time
	metricsEnabled bool
	// rejected is true while this session is counted in cloudsRejecting.
	rejected bool
}

// record records the result of an attempt. A proxy's response for a dead service does not count as reachable, and a
// cancelled call says nothing about the cloud.
func (r *reachability) record(status int, err error) {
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
	if !r.metricsEnabled {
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
	if !r.metricsEnabled || r.rejected == rejected {
		return
	}
	r.rejected = rejected
	if rejected {
		cloudsRejecting.Inc()
	} else {
		cloudsRejecting.Dec()
	}
}

// begin enables the metrics. If the cloud has never responded, the time since its last response is counted from now.
func (r *reachability) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.metricsEnabled = true
	if r.last.IsZero() {
		r.last = time.Now()
	}
}

// sinceLastAnswer returns the time since the cloud last responded, or since begin if it never has.
func (r *reachability) sinceLastAnswer() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.last)
}
