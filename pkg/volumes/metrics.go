package volumes

import (
	"sync"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

var table = struct{ calls, panics telemetry.Metric }{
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
}

// Metrics returns the declarations of all metrics of this package.
func Metrics() []telemetry.Metric { return []telemetry.Metric{table.calls, table.panics} }

var (
	calls  = table.calls.HistogramVec([]float64{0.01, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120})
	panics = table.panics.Counter()
)

var registerMetrics = sync.OnceFunc(func() { legacyregistry.MustRegister(calls, panics) })
