package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// answerUnavailable makes calls answer 503 until ClearFaults.
func (f *fixture) answerUnavailable(calls string) {
	f.cloud.AddFault(simulator.Fault{Match: calls, Status: http.StatusServiceUnavailable})
}

const octaviaCalls = "* /v2/lbaas/*"

// A change is made at the start of an outage, or when the checks for drift have backed off.
func TestOutage_ChangeLandsWithinAMinute(t *testing.T) {
	type change struct {
		make   func(w *fixture)
		landed func(w *fixture) bool
	}
	served := func(name string) func(*fixture) bool { return func(w *fixture) bool { return w.flaw(name) == "" } }
	podEnds := change{func(w *fixture) { w.pods("direct", "10.244.1.2") }, func(w *fixture) bool { return w.hasOneMember("direct") }}
	newService := change{func(w *fixture) { w.service("new", nil) }, served("new")}
	for name, c := range map[string]struct {
		calls string
		change
	}{
		"a pod ends":                {octaviaCalls, podEnds},
		"a pod ends, writes fail":   {"PUT /v2/lbaas/*", podEnds},
		"a pod ends, all is down":   {"*", podEnds},
		"a node leaves":             {octaviaCalls, change{func(w *fixture) { w.leave(0) }, served("web")}},
		"a new Service":             {octaviaCalls, newService},
		"a new Service, no Neutron": {"* /v2.0/*", newService},
		"a Service is deleted":      {octaviaCalls, change{func(w *fixture) { w.delete("web") }, served("web")}},
	} {
		for _, when := range []struct{ before, after time.Duration }{{0, 7*time.Minute + 7*time.Second}, {12 * time.Minute, 100 * time.Second}} {
			t.Run(fmt.Sprintf("%s, %v before the end", name, when.after), func(t *testing.T) {
				life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
					w.pods("direct", "10.244.0.2", "10.244.1.2")
					w.service("direct", withoutNodePorts)
					w.settle(time.Minute)
					w.answerUnavailable(c.calls)
					pass(when.before)
					c.make(w)
					pass(when.after)
					if c.landed(w) {
						t.Fatal("the outage has not held the change back")
					}
					w.cloud.ClearFaults()
					w.within(time.Minute, "the change lands", func() bool { return c.landed(w) })
				})
			})
		}
	}
}

func TestOutage_CertificateLandsWithinAMinute(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		defer p.end()
		before := w.refs("shop")
		w.answerUnavailable("* */secrets*")
		w.issue("web", year)
		pass(9 * time.Minute)
		w.cloud.ClearFaults()
		w.within(time.Minute, "the new certificate is served", func() bool { return !slices.Equal(w.refs("shop"), before) })
	})
}

// Services that wait for the cloud share one list, and those whose pods have changed still go first.
func TestOutage_ManyChangesWait(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w, p := largeCluster(t, 3, 100)
		defer p.end()
		w.pods("direct", "10.244.0.2", "10.244.1.2")
		w.service("direct", withoutNodePorts)
		w.settle(time.Minute)
		pass(10 * time.Second)
		w.answerUnavailable(octaviaCalls)
		w.leave(0)
		w.pods("direct", "10.244.1.2")
		pass(5 * time.Minute)

		w.cloud.ResetCalls()
		pass(10 * time.Minute)
		const attempts = 5 // of each call
		if got, most := w.cloud.Count(octaviaCalls), 30*attempts; got > most {
			t.Errorf("got %d calls in ten minutes, want at most %d", got, most)
		}
		w.cloud.ClearFaults()
		w.within(35*time.Second, "the ended pod stops being a member", func() bool { return w.hasOneMember("direct") })
	})
}
