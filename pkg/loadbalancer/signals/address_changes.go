package signals

import (
	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/internal/stored"
)

var addressChanged = declareMetric(telemetry.Metric{
	Name: "underlay_service_address_changed", Type: "gauge", Labels: []string{"namespace", "service", "old_address", "new_address"},
	Meaning: "1 for 24 hours after a Service's published address has changed without a request to change it.",
	Advice:  "Update DNS records and clients. The event LoadBalancerAddressChanged names the cause.",
}).GaugeVec()

// SetAddressChanges updates the underlay_service_address_changed gauge of a Service. It replaces the series of the
// previous changes (before) with those of the current ones.
func SetAddressChanges(service owner.Service, before, current []stored.AddressChange) {
	for _, change := range before {
		addressChanged.DeleteLabelValues(service.Namespace, service.Name, change.Old, change.New)
	}
	for _, change := range current {
		addressChanged.WithLabelValues(service.Namespace, service.Name, change.Old, change.New).Set(1)
	}
}
