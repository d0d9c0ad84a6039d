package signals_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

// values returns the declared gauges and counters by name and label values.
func values(t *testing.T) map[string]float64 {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]float64{}
	for _, family := range families {
		if !slices.ContainsFunc(signals.Metrics(), func(m telemetry.Metric) bool { return m.Name == family.GetName() }) {
			continue
		}
		for _, m := range family.GetMetric() {
			key := family.GetName()
			for _, label := range m.GetLabel() {
				key += " " + label.GetValue()
			}
			all[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return all
}

func TestUpdateGauges(t *testing.T) {
	signals.Register()
	balancers := []*tree.Balancer{{ID: "shared", Operating: tree.Degraded, Provisioning: tree.Failed}, {ID: "of others", Operating: tree.Online}}
	served := []signals.Served{
		{Service: owner.Service{Namespace: "shop", Name: "web"}, BalancerID: "shared", Certificates: []tree.Certificate{{Secret: "tls", Issued: time.Unix(3, 0), Expires: time.Unix(7, 0)}}},
		{Service: owner.Service{Namespace: "shop", Name: "api"}, BalancerID: "shared"},
	}
	signals.UpdateGauges(balancers, served, []assign.Orphan{{Kind: assign.OrphanFloatingIP}})
	before := values(t)
	signals.UpdateGauges(nil, nil, nil)
	after := values(t)
	for key, want := range map[string]float64{
		"underlay_load_balancers DEGRADED": 1, "underlay_load_balancers ONLINE": 0, "underlay_load_balancers_failed": 1,
		"underlay_load_balancer_orphans floating_ip": 1, "underlay_certificate_expiration_timestamp_seconds shop tls web": 7,
		"underlay_certificate_start_timestamp_seconds shop tls web": 3,
	} {
		if before[key] != want || after[key] != 0 {
			t.Errorf("%s: got %v, then %v; want %v, then 0", key, before[key], after[key], want)
		}
	}
}

func TestCounters(t *testing.T) {
	signals.Register()
	before := values(t)
	signals.CountRepair()
	signals.Measure("loadbalancer_ensure")(new(error))
	signals.Measure("loadbalancer_ensure")(new(errors.New("refused")))
	after := values(t)
	const reconciles = "cloudprovider_openstack_reconcile_%stotal loadbalancer_ensure"
	for key, want := range map[string]float64{"underlay_load_balancers_repaired_total": 1, fmt.Sprintf(reconciles, ""): 2, fmt.Sprintf(reconciles, "errors_"): 1} {
		if got := after[key] - before[key]; got != want {
			t.Errorf("%s grew by %v, want %v", key, got, want)
		}
	}
}

// wantSeries checks all series of one metric, by their label values in the order of the label names.
func wantSeries(t *testing.T, metric string, want map[string]float64) {
	t.Helper()
	got := map[string]float64{}
	for key, value := range values(t) {
		if labels, found := strings.CutPrefix(key, metric+" "); found {
			got[labels] = value
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", metric, got, want)
	}
}

func TestSetNotReady_OneSeriesUntilReady(t *testing.T) {
	signals.Register()
	const metric = "underlay_service_not_ready"
	web := owner.Service{Namespace: "shop", Name: "web"}
	signals.SetNotReady(web, "", "NotReconciled")
	wantSeries(t, metric, map[string]float64{"shop NotReconciled web": 1})
	signals.SetNotReady(web, "NotReconciled", "Provisioning")
	wantSeries(t, metric, map[string]float64{"shop Provisioning web": 1})
	signals.SetNotReady(web, "Provisioning", "")
	wantSeries(t, metric, nil)
}

func TestSetAddressChanges_ReplacesSeries(t *testing.T) {
	signals.Register()
	const metric = "underlay_service_address_changed"
	web := owner.Service{Namespace: "shop", Name: "web"}
	both := []stored.AddressChange{{Old: "192.0.2.1", New: "192.0.2.2"}, {Old: "fd00::1", New: "fd00::2"}}
	signals.SetAddressChanges(web, nil, both)
	wantSeries(t, metric, map[string]float64{"shop 192.0.2.2 192.0.2.1 web": 1, "shop fd00::2 fd00::1 web": 1})
	signals.SetAddressChanges(web, both, both[1:])
	wantSeries(t, metric, map[string]float64{"shop fd00::2 fd00::1 web": 1})
	signals.SetAddressChanges(web, both[1:], nil)
	wantSeries(t, metric, nil)
}
