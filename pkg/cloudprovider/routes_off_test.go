package cloudprovider

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/record"

	"underlay/internal/testing/kubetest"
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
					if err := routes.NewConfigMapLedger(w.cluster).Save(t.Context(), []routes.Route{{Destination: "10.244.2.0/24", NextHop: "10.0.0.99"}}); err != nil {
						t.Fatal(err)
					}
				}
				w.lead(t)
				time.Sleep(time.Minute)
				kubetest.Create(t, w.cluster.CoreV1().Nodes(), kubetest.Node(w.cloud.Boot("node-2"), "10.244.2.0/24"))
				time.Sleep(10 * time.Minute)
				if err := w.provider.Stop(t.Context()); err != nil {
					t.Fatal(err)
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
