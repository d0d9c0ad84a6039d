package loadbalancer

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/internal/report"
)

// ConditionReady is the type of the Service condition that reports the state of the load balancer. It is True when all
// of the Service's settings are applied. It stays True while node and pod changes are being applied.
const ConditionReady = report.ConditionReady

// AddressChange is a change of a Service's published address that the Service did not request.
type AddressChange = report.AddressChange

// AddressChangesOf returns the changes of the Service's addresses in the 24 hours before now, at most one for each IP
// family. It omits a change if the Service no longer has the new address.
func AddressChangesOf(service *v1.Service, now time.Time) []AddressChange {
	return report.AddressChangesOf(service, now)
}

// OtherStatusWriter returns the field manager that last wrote the addresses in the Service's status. It returns "" if
// that is this controller, or if the Service's managedFields do not show it.
func OtherStatusWriter(service *v1.Service) string { return report.OtherStatusWriter(service) }
