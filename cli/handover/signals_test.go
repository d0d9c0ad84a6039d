package handover_test

import (
	"testing"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/pkg/loadbalancer"
)

// The new Service gives up its temporary address, and the old one its load balancer. Neither is an incident.
func TestBalancer_HandoverRaisesNoAlert(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.next.serve("web", 80)
		pass(5 * time.Minute) // the Services are no longer new
		w.move(command{from: w.old})
		pass(10 * time.Minute)
		w.next.wantServed("web", address)
		if got := loadbalancer.AddressChangesOf(w.next.service("web"), time.Now()); len(got) > 0 {
			w.Errorf("the new Service reports %v, want no change of its address", got)
		}
		w.next.stop() // both clusters write the same series
		w.next.stop = func() {}
		pass(2 * time.Minute)
		families, err := legacyregistry.DefaultGatherer.Gather()
		w.check(err)
		for _, family := range families {
			for _, series := range family.GetMetric() {
				labels := series.GetLabel() // namespace, reason, service
				if family.GetName() == "underlay_service_not_serving" && labels[2].GetValue() == "web" && series.GetGauge().GetValue() > 0 {
					w.Errorf("the old Service has the outage %s, want none", labels[1].GetValue())
				}
			}
		}
	})
}
