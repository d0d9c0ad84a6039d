package instances

import (
	"sync"

	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
	"underlay/pkg/instances/nodemetrics"
)

// Metrics lists all metrics of this package.
func Metrics() []telemetry.Metric {
	return []telemetry.Metric{metricMissing, metricLimit, metricGone, metricFailovers, metricUnmanaged, nodemetrics.Uninitialized}
}

var (
	metricMissing = telemetry.Metric{
		Name: "underlay_node_servers_missing", Type: "gauge",
		Meaning: "Nodes whose servers were missing from Nova's server list at the last comparison, except for those of a scale-down.",
		Advice:  "More than underlay_node_deletion_brake_limit: Nodes are being kept; see the event NodeDeletionHeld.",
	}
	metricLimit = telemetry.Metric{
		Name: "underlay_node_deletion_brake_limit", Type: "gauge",
		Meaning: "How many servers may be missing at once before Node removal stops; -1 when the brake is off.",
	}
	metricGone = telemetry.Metric{
		Name: "underlay_node_servers_gone_total", Type: "counter",
		Meaning: "Number of times a server was confirmed as deleted and Kubernetes was told to remove its Node.",
	}
	metricFailovers = telemetry.Metric{
		Name: "underlay_node_failovers_total", Type: "counter",
		Meaning: "Number of times a Node was put out of service because its server was shut off.",
		Advice:  "The event NodeFailover names the server.",
	}
	metricUnmanaged = telemetry.Metric{
		Name: "underlay_node_left_alone_total", Type: "counter",
		Meaning: "Nodes that were ignored because they belong to another provider or region, or have a malformed provider ID. Each counts once.",
		Advice:  "Expected in a mixed cluster; otherwise check the region in cloud.conf.",
	}
)

// meters holds the gauges and counters that this package updates. All Instances of a process share them.
var meters = struct {
	once                       sync.Once
	missing, limit             *metrics.Gauge
	gone, unmanaged, failovers *metrics.Counter
}{
	missing: metricMissing.Gauge(), limit: metricLimit.Gauge(),
	gone: metricGone.Counter(), unmanaged: metricUnmanaged.Counter(), failovers: metricFailovers.Counter(),
}

// registerMetrics adds the metrics to the registry that the controller manager serves at /metrics, once per process.
func registerMetrics() {
	meters.once.Do(func() {
		legacyregistry.MustRegister(meters.missing, meters.limit, meters.gone, meters.unmanaged, meters.failovers)
	})
}
