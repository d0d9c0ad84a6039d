package health

import (
	"slices"

	"underlay/internal/owner"
	"underlay/internal/telemetry"
)

// Outage is the reason why a load balancer forwards no traffic for a port of a Service. It is "" if none is known.
type Outage string

// The values of the label reason of OutageMetric.
const (
	Disabled Outage = "Disabled"
	Offline  Outage = "Offline"
	// NoHealthyMember means that no member passes its health check, or that the Service has pods but none is ready.
	NoHealthyMember Outage = "NoHealthyMember"
	// Missing means that the load balancer was deleted, and that no new one has started.
	Missing Outage = "Missing"
	// Failed means that the load balancer is broken and shows no traffic.
	Failed Outage = "Failed"
	// NoPods replaces all other reasons for a Service that selects no pod, or only pods that are shutting down.
	NoPods Outage = "NoPods"
)

// OutageMetric declares OutageGauge.
var OutageMetric = telemetry.Metric{
	Name: "underlay_service_not_serving", Type: "gauge", Labels: []string{"namespace", "service", "reason"},
	Meaning: "1 if the Service's load balancer forwards no traffic for a port, and otherwise 0, by reason: Disabled, Offline, NoHealthyMember, " +
		"Missing (it was deleted), Failed (it is broken and shows no traffic) " +
		"or NoPods (the Service selects no pod or only pods that are shutting down, as when its application is scaled to zero). The last three have a series only for a Service that has had them.",
	Advice: "For more than a few minutes: run `underlay explain service/NAME`.",
}

// OutageGauge has series for each Service, which are 0 while it is healthy.
var OutageGauge = OutageMetric.GaugeVec()

var (
	// alwaysExported are the reasons that have a series for every Service.
	alwaysExported = []Outage{Disabled, Offline, NoHealthyMember}
	allOutages     = slices.Concat(alwaysExported, []Outage{Missing, Failed, NoPods})
)

// SetOutage updates the Service's series in OutageGauge. The series of the most recent outage (last) is set to 0 and not
// removed, because the alerts take a missing series for a restart.
func SetOutage(service owner.Service, last, current Outage) {
	for _, reason := range allOutages {
		switch {
		case reason == current:
			OutageGauge.WithLabelValues(service.Namespace, service.Name, string(reason)).Set(1)
		case reason == last, slices.Contains(alwaysExported, reason):
			OutageGauge.WithLabelValues(service.Namespace, service.Name, string(reason)).Set(0)
		default:
			OutageGauge.DeleteLabelValues(service.Namespace, service.Name, string(reason))
		}
	}
}

// NeverServedMetric declares NeverServedGauge.
var NeverServedMetric = telemetry.Metric{
	Name: "underlay_service_never_served", Type: "gauge", Labels: []string{"namespace", "service"},
	Meaning: "1 while no port of the Service has served, or while only ports that have not served lack a healthy member. " +
		"A port has served once it has been healthy for about two minutes since the Service last had no pods.",
}

// NeverServedGauge lets the alerts tell a port that has not served yet from one that has stopped.
var NeverServedGauge = NeverServedMetric.GaugeVec()

// SetNeverServed adds the Service to NeverServedGauge, or removes it.
func SetNeverServed(service owner.Service, neverServed bool) {
	if neverServed {
		NeverServedGauge.WithLabelValues(service.Namespace, service.Name).Set(1)
	} else {
		NeverServedGauge.DeleteLabelValues(service.Namespace, service.Name)
	}
}

// ForgetOutage removes the Service from OutageGauge and NeverServedGauge.
func ForgetOutage(service owner.Service) {
	SetNeverServed(service, false)
	for _, reason := range allOutages {
		OutageGauge.DeleteLabelValues(service.Namespace, service.Name, string(reason))
	}
}
