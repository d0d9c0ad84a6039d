// Package telemetry declares events and metrics, each with its meaning and what an
// operator should do about it. The reference pages and the Prometheus metrics are
// generated from these declarations.
package telemetry

import "k8s.io/component-base/metrics"

// Event declares one Kubernetes event.
type Event struct {
	// Reason and Type are the fields of the Kubernetes event, Object the kind of object that it is
	// recorded on.
	Reason, Type, Object string
	// Meaning is what happened, Advice what the reader should do.
	Meaning, Advice string
	// Until is the state in which the cause of a Warning on a Service, Node or PVC has ended.
	Until State
	// Harm says whether a Warning means lost traffic or data. Normal events have none.
	Harm Harm
}

// Metric declares one Prometheus metric.
type Metric struct {
	Name string
	// Type is gauge, counter or histogram.
	Type   string
	Labels []string
	// Meaning is what the metric measures, and its help text. Advice is what to do about a value,
	// "" if nothing.
	Meaning, Advice string
}

// Gauge returns the declared gauge. The caller must register it.
func (m Metric) Gauge() *metrics.Gauge {
	return metrics.NewGauge(&metrics.GaugeOpts{Name: m.Name, Help: m.Meaning, StabilityLevel: metrics.ALPHA})
}

// GaugeVec returns the declared gauge with its labels. The caller must register it.
func (m Metric) GaugeVec() *metrics.GaugeVec {
	return metrics.NewGaugeVec(&metrics.GaugeOpts{Name: m.Name, Help: m.Meaning, StabilityLevel: metrics.ALPHA}, m.Labels)
}

// Counter returns the declared counter. The caller must register it.
func (m Metric) Counter() *metrics.Counter {
	return metrics.NewCounter(&metrics.CounterOpts{Name: m.Name, Help: m.Meaning, StabilityLevel: metrics.ALPHA})
}

// CounterVec returns the declared counter with its labels. The caller must register it.
func (m Metric) CounterVec() *metrics.CounterVec {
	return metrics.NewCounterVec(&metrics.CounterOpts{Name: m.Name, Help: m.Meaning, StabilityLevel: metrics.ALPHA}, m.Labels)
}

// HistogramVec returns the declared histogram with its labels and the given buckets. The caller
// must register it.
func (m Metric) HistogramVec(buckets []float64) *metrics.HistogramVec {
	return metrics.NewHistogramVec(&metrics.HistogramOpts{Name: m.Name, Help: m.Meaning, Buckets: buckets, StabilityLevel: metrics.ALPHA}, m.Labels)
}
