package commands_test

import (
	"fmt"
	"testing"
	"time"

	"underlay/cli/commands/cleanup"
	"underlay/cli/commands/handover"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// slowAPI returns the latency of an API whose queue takes longer than the request timeout if all steps send at once.
func slowAPI(workers int, write time.Duration) simulator.LatencyProfile {
	return simulator.LatencyProfile{Read: 500 * time.Millisecond, Write: write, Workers: workers}
}

func TestCleanup_SlowAPIWithFewWorkers(t *testing.T) {
	skip.Slow(t)
	for name, c := range map[string]struct {
		size    size
		latency simulator.LatencyProfile
	}{
		"volumes":        {size{nodes: 1, claims: 250}, slowAPI(2, 2*time.Second)},
		"slow reads":     {size{nodes: 1, claims: 250}, simulator.LatencyProfile{Read: time.Second, Write: 2 * time.Second, Workers: 2}},
		"load balancers": {size{nodes: 1, services: 200}, slowAPI(4, 5*time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			withDeletedCluster(t, c.size, func(w *world) {
				w.cloud.SetLatency(c.latency)
				w.cleanup(cleanup.Options{Timeout: time.Hour}).want(0)
				w.wantNothingLeft()
			})
		})
	}
}

func TestCleanup_CloudWithRateLimit(t *testing.T) {
	skip.Slow(t)
	for perSecond, s := range map[int]size{2: {nodes: 1, services: 30, claims: 50}, 4: {nodes: 1, services: 100, claims: 200}} {
		t.Run(fmt.Sprint(perSecond, " a second"), func(t *testing.T) {
			withDeletedCluster(t, s, func(w *world) {
				w.cloud.SetRateLimit(perSecond)
				w.cleanup(cleanup.Options{Timeout: time.Hour}).want(0)
				w.wantNothingLeft()
			})
		})
	}
}

func TestHandover_SlowAPIWithFewWorkers(t *testing.T) {
	skip.Slow(t)
	for services, write := range map[int]time.Duration{60: 5 * time.Second, 100: 2 * time.Second} {
		t.Run(fmt.Sprint(services, " Services"), func(t *testing.T) {
			withGreen(t, size{nodes: 1, services: services}, func(g *green) {
				g.cloud.SetLatency(slowAPI(2, write))
				g.handover(g.t.Context(), handover.Options{Apply: true}).want(0, fmt.Sprint(services, " moved."))
			})
		})
	}
}

func TestHandover_CloudWithRateLimit(t *testing.T) {
	skip.Slow(t)
	for _, perSecond := range []int{5, 10} {
		t.Run(fmt.Sprint(perSecond, " a second"), func(t *testing.T) {
			withGreen(t, size{nodes: 3, services: 30, claims: 70}, func(g *green) {
				g.cloud.SetRateLimit(perSecond)
				g.handover(g.t.Context(), handover.Options{Apply: true}).want(0, "100 moved.")
			})
		})
	}
}
