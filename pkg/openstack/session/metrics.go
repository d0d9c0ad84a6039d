package session

import (
	"slices"
	"strings"
	"sync"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

// table describes all metrics of this package. The first three have the same names as in
// openstack-cloud-controller-manager, so that existing dashboards keep working. Underlay adds the code label.
var table = struct{ duration, requests, failures, reachable, lastAnswer, rejected telemetry.Metric }{
	duration: telemetry.Metric{
		Name: "openstack_api_request_duration_seconds", Type: "histogram", Labels: []string{"request"},
		Meaning: "Duration of one attempt of an OpenStack API request, in seconds, from sending it to the last byte of the response.",
	},
	requests: telemetry.Metric{
		Name: "openstack_api_requests_total", Type: "counter", Labels: []string{"request", "code"},
		Meaning: "Attempts of OpenStack API requests, by resource_verb and HTTP status code; code is none when there was no response.",
	},
	failures: telemetry.Metric{
		Name: "openstack_api_request_errors_total", Type: "counter", Labels: []string{"request", "code"},
		Meaning: "Attempts of OpenStack API requests that got a status of 400 or more, or no response.",
	},
	reachable: telemetry.Metric{
		Name: "underlay_cloud_reachable", Type: "gauge",
		Meaning: "1 when the last attempt of a request got a response from OpenStack, 0 when it got none or a proxy returned 502, 503 or 504.",
	},
	lastAnswer: telemetry.Metric{
		Name: "underlay_cloud_last_answer_timestamp_seconds", Type: "gauge",
		Meaning: "When OpenStack last responded, in seconds since 1970.",
	},
	rejected: telemetry.Metric{
		Name: "underlay_cloud_credentials_rejected", Type: "gauge",
		Meaning: "Number of clouds that rejected the credentials in use at the last login.",
		Advice:  "Above 0: rotate the credentials.",
	},
}

// Metrics lists what this package measures, sorted by name.
func Metrics() []telemetry.Metric {
	all := []telemetry.Metric{table.duration, table.requests, table.failures, table.reachable, table.lastAnswer, table.rejected}
	slices.SortFunc(all, func(a, b telemetry.Metric) int { return strings.Compare(a.Name, b.Name) })
	return all
}

var (
	requestDuration    = table.duration.HistogramVec([]float64{0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60})
	requestsTotal      = table.requests.CounterVec()
	requestErrorsTotal = table.failures.CounterVec()
	cloudReachable     = table.reachable.Gauge()
	cloudLastAnswer    = table.lastAnswer.Gauge()
	cloudsRejecting    = table.rejected.Gauge()
)

// registerMetrics makes the metrics visible to the process's /metrics.
var registerMetrics = sync.OnceFunc(func() {
	legacyregistry.MustRegister(requestDuration, requestsTotal, requestErrorsTotal, cloudReachable, cloudLastAnswer, cloudsRejecting)
})
