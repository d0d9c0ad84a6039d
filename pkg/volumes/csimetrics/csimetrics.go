// Package csimetrics has the metrics that the CSI driver's gRPC server and its controller service export.
package csimetrics

import (
	"sync"
	"time"

	"google.golang.org/grpc/status"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

var table = struct{ calls, panics, failures telemetry.Metric }{
	calls: telemetry.Metric{
		Name: "underlay_csi_call_duration_seconds", Type: "histogram", Labels: []string{"rpc", "code"},
		Meaning: "Time of one CSI call, in seconds, by its name and gRPC code. Served by the CSI driver.",
		Advice:  "Persistent Aborted or DeadlineExceeded: check the volume that the log names.",
	},
	panics: telemetry.Metric{
		Name: "underlay_csi_panics_total", Type: "counter",
		Meaning: "CSI calls that panicked and returned Aborted. Served by the CSI driver.",
		Advice:  "Report a bug, and include the stack trace from the log.",
	},
	failures: telemetry.Metric{
		Name: "underlay_csi_last_failure_timestamp_seconds", Type: "gauge", Labels: []string{"rpc", "object"},
		Meaning: "When a call for a volume or snapshot last failed, in seconds since 1970. Removed when the call succeeds. " +
			"Waiting for data to be copied, or for dependent objects to be deleted, is not a failure.",
		Advice: "If it keeps advancing, see the events of the object.",
	},
}

// Metrics returns the declarations of all metrics of this package.
func Metrics() []telemetry.Metric {
	return []telemetry.Metric{table.calls, table.panics, table.failures}
}

var (
	calls       = table.calls.HistogramVec([]float64{0.01, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120})
	panics      = table.panics.Counter()
	lastFailure = table.failures.GaugeVec()
)

// Register makes the metrics visible to the process's /metrics.
var Register = sync.OnceFunc(func() { legacyregistry.MustRegister(calls, panics, lastFailure) })

// ObserveCall records a call that has ended.
func ObserveCall(rpc string, err error, took time.Duration) {
	calls.WithLabelValues(rpc, status.Code(err).String()).Observe(took.Seconds())
}

// CountPanic counts a call that panicked.
func CountPanic() { panics.Inc() }

// abandonedAfter is when an operation counts as no longer retried, as after the deletion of a pending PVC.
const abandonedAfter = 15 * time.Minute

// Failures exports the operations whose last attempt failed. The zero value is ready to use.
type Failures struct {
	mu    sync.Mutex
	byKey map[string]failure
}

type failure struct {
	rpc, object string
	at          time.Time
}

// Set records the result of an attempt of the operation with this key, and removes the series of abandoned operations.
func (f *Failures) Set(key, rpc, object string, failed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for k, old := range f.byKey {
		if k == key || now.Sub(old.at) > abandonedAfter {
			delete(f.byKey, k)
			lastFailure.DeleteLabelValues(old.rpc, old.object)
		}
	}
	if !failed {
		return
	}
	if f.byKey == nil {
		f.byKey = map[string]failure{}
	}
	f.byKey[key] = failure{rpc, object, now}
	lastFailure.WithLabelValues(rpc, object).Set(float64(now.Unix()))
}
