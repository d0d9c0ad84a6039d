package cloudprovider

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/record"

	"underlay/internal/neutron"
	"underlay/internal/telemetry"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/metrictest"
	"underlay/pkg/routes"
)

func TestRoutesOff_WarnsIfClusterHasRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		conf          string
		flags         RouteFlags
		overlay, warn bool
	}{
		"no cluster CIDR":      {conf: routeSection, flags: RouteFlags{ConfigureCloudRoutes: true}, warn: true},
		"no section":           {flags: routesOn, warn: true},
		"turned off by a flag": {flags: RouteFlags{Explicit: true}},
		"controller disabled":  {flags: RouteFlags{ConfigureCloudRoutes: true, ControllerOff: true}},
		"never had routes":     {flags: routesOn, overlay: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, recorder := newProcess(t, c.conf, c.flags), record.NewFakeRecorder(100)
				w.provider.events = recorder
				if !c.overlay {
					if err := routes.NewConfigMapLedger(w.cluster).Save(t.Context(), []neutron.Route{{Destination: "10.244.2.0/24", NextHop: "10.0.0.99"}}); err != nil {
						t.Fatal(err)
					}
				}
				harmful := metrictest.NewWarnings(t, "PodRoutesOff", telemetry.TrafficLoss)
				w.lead(t)
				time.Sleep(time.Minute)
				if harmful() > 0 {
					t.Error("lost traffic was counted before a node joined")
				}
				kubetest.Create(t, w.cluster.CoreV1().Nodes(), kubetest.Node(w.cloud.Boot("node-2"), "10.244.2.0/24"))
				time.Sleep(10 * time.Minute)
				if err := w.provider.Stop(t.Context()); err != nil {
					t.Fatal(err)
				}
				if got := harmful() > 0; got != c.warn {
					t.Errorf("lost traffic was counted: %v, want %v", got, c.warn)
				}
				close(recorder.Events)
				var got []string
				for event := range recorder.Events {
					got = append(got, event)
				}
				warned := len(got) == 2 && strings.Contains(got[0], "new nodes will get no route") && strings.Contains(got[1], "Warning PodRoutesOff The pods on this node")
				if warned != c.warn || !c.warn && len(got) > 0 {
					t.Errorf("got the events %q", got)
				}
			})
		})
	}
}
