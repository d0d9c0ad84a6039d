package telemetry

import (
	"slices"
	"sync"

	"k8s.io/component-base/metrics/legacyregistry"
)

// WarningsMetric declares the counter of Warning events. Its labels come from declarations, so their values are bounded.
var WarningsMetric = Metric{
	Name: "underlay_warnings_total", Type: "counter", Labels: []string{"reason", "harm"},
	Meaning: "Warning events by reason and harm: traffic or data if that is lost, possible if the event does not show it, or none. " +
		"A problem is counted each time that it is found, even if its event is not recorded again.",
	Advice: "If it grows with the harm traffic or data, see the events with that reason.",
}

var (
	warnings         = WarningsMetric.CounterVec()
	registerWarnings = sync.OnceFunc(func() { legacyregistry.MustRegister(warnings) })
)

// RegisterWarnings exports a series for each Warning among the events. Prometheus sees an increase only in a series that
// it has scraped before, so call it at startup, also on a standby.
func RegisterWarnings(events ...[]Event) {
	registerWarnings()
	for _, e := range slices.Concat(events...) {
		if e.IsWarning() {
			warnings.WithLabelValues(e.Reason, string(e.Harm))
		}
	}
}

// IsWarning reports whether the event has the type Warning.
func (e Event) IsWarning() bool { return e.Type == "Warning" }

// Count adds the event to WarningsMetric if it is a Warning. DedupRecorder calls it, so only events that are recorded in
// another way need it.
func (e Event) Count() {
	if e.IsWarning() {
		registerWarnings()
		warnings.WithLabelValues(e.Reason, string(e.Harm)).Inc()
	}
}
