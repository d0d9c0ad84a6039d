package instances_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-base/metrics/legacyregistry"
)

// missing is what an alert sees: the servers that are missing at the last count.
func missing(t *testing.T) float64 {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "underlay_node_servers_missing" {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatal("there is no gauge underlay_node_servers_missing")
	return 0
}

// TestBrake_AlertResolves: the framework does not ask about Nodes that are Ready again, so only Run can
// recount.
func TestBrake_AlertResolves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycleOn(t, hiding, nil)
		for n := range 8 {
			w.joined(fmt.Sprint("n", n), ready(v1.ConditionUnknown))
		}
		ctx, cancel := context.WithCancel(t.Context())
		go w.inst.Run(ctx)
		w.cloud.SetCellDown(true)
		w.cloud.SetCellDownAnswer(http.StatusNotFound)
		w.passes(4)
		if got := missing(t); got != 8 {
			t.Errorf("%v servers are missing, want 8", got)
		}
		w.cloud.SetCellDown(false)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if got := missing(t); got != 0 {
			t.Errorf("%v servers are missing though all are back", got)
		}
		cancel()
	})
}

func TestBrake_AbandonedNodesDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, nil)
		for n := range 5 {
			w.joined(fmt.Sprint("live", n), ready(v1.ConditionTrue))
		}
		for n := range 12 {
			s := w.cloud.Boot(fmt.Sprint("stale", n))
			w.node(s.Name, systemUUID(s.ID), tainted, ready(v1.ConditionUnknown))
			w.cloud.DeleteServer(s.ID)
		}
		deleted, _ := w.joined("deleted", ready(v1.ConditionUnknown))
		w.cloud.DeleteServer(deleted.ID)
		if got := w.passes(4); len(got) != 13 {
			t.Errorf("removed %v, want the 13 nodes without a server", got)
		}
	})
}
