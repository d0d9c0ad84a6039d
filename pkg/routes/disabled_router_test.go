package routes_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
)

func TestDisabledRouter_IsReportedAndNotChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(time.Minute)
		writes := w.routerWrites()

		w.cloud.SetRouterEnabled(w.cloud.RouterID, false)
		pass(5 * time.Minute)
		if events := strings.Join(p.recordedEvents(), "\n"); strings.Count(events, "RouterDisabled") != 1 {
			t.Errorf("got the events %q, want one RouterDisabled", events)
		}
		if g := gauges(t); g["underlay_routes_desired"] != 3 || g["underlay_routes_healthy"] != 0 {
			t.Errorf("got the gauges %v, want no healthy route", g)
		}
		if got := w.routerWrites() - writes; got != 0 {
			t.Errorf("got %d writes to the router, want none", got)
		}
		w.wantRoutes()
		w.wantNetwork(v1.ConditionFalse)

		w.cloud.SetRouterEnabled(w.cloud.RouterID, true)
		pass(time.Minute)
		if g := gauges(t); g["underlay_routes_healthy"] != 3 {
			t.Errorf("got the gauges %v, want three healthy routes", g)
		}
	})
}
