package loadbalancer_test

import (
	"testing"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"

	simulator "underlay/sandbox/openstack"
)

// gauge is the sum of a gauge over its labels.
func gauge(t *testing.T, name string) int {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for _, family := range families {
		if family.GetName() == name {
			for _, m := range family.GetMetric() {
				sum += m.GetGauge().GetValue()
			}
		}
	}
	return int(sum)
}

func (f *fixture) wantGauges(when string, all, failed int) {
	f.t.Helper()
	if got := gauge(f.t, "underlay_load_balancers"); got != all {
		f.t.Errorf("%s: underlay_load_balancers is %d, want %d", when, got, all)
	}
	if got := gauge(f.t, "underlay_load_balancers_failed"); got != failed {
		f.t.Errorf("%s: underlay_load_balancers_failed is %d, want %d", when, got, failed)
	}
}

func TestGauges_LastObservation(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.service("api", nil)
		w.settle(time.Minute)
		w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Status: 403})
		w.cloud.SetLoadBalancerStatus(w.balancer("api").ID, "ERROR")
		pass(7 * time.Minute)
		w.wantGauges("with one in ERROR", 2, 1)
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers", Status: 500})
		pass(14 * time.Minute)
		w.wantGauges("while Octavia does not answer", 2, 1)
		w.cloud.ClearFaults()
		w.delete("web")
		w.delete("api")
		w.settle(10 * time.Minute)
		pass(7 * time.Minute)
		w.wantGauges("without any Service", 0, 0)
	})
}
