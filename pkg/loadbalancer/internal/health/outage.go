package health

import (
	"underlay/internal/owner"
	"underlay/internal/telemetry"
)

// Outage is the reason why a load balancer forwards no traffic for a port of a Service. It is "" if none is known.
type Outage string

// The values of the label reason of OutageMetric.
const (
	Disabled        Outage = "Disabled"
	Offline         Outage = "Offline"
	NoHealthyMember Outage = "NoHealthyMember"
)

// OutageMetric declares OutageGauge.
var OutageMetric = telemetry.Metric{
	Name: "underlay_service_not_serving", Type: "gauge", Labels: []string{"namespace", "service", "reason"},
	Meaning: "1 if the Service's load balancer forwards no traffic for a port, and otherwise 0, by reason: Disabled, Offline or NoHealthyMember. It is 0 for an application that is scaled to zero.",
	Advice:  "For more than a few minutes: run `underlay explain service/NAME`.",
}

// OutageGauge has a series for each Service and reason. The alerting rules tell from these series that the program is
// newer than 0.7.0, so they exist for healthy Services too.
var OutageGauge = OutageMetric.GaugeVec()

var outages = []Outage{Disabled, Offline, NoHealthyMember}

// SetOutage updates the Service's series in OutageGauge.
func SetOutage(service owner.Service, current Outage) {
	for _, reason := range outages {
		value := 0.0
		if reason == current {
			value = 1
		}
		OutageGauge.WithLabelValues(service.Namespace, service.Name, string(reason)).Set(value)
	}
}

// ForgetOutage removes the Service from OutageGauge.
func ForgetOutage(service owner.Service) {
	for _, reason := range outages {
		OutageGauge.DeleteLabelValues(service.Namespace, service.Name, string(reason))
	}
}
