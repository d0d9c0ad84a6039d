package loadbalancer_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/google/go-cmp/cmp"
)

// recordLog makes processes that start from now on log to memory, and returns a reader of the lines.
func (f *fixture) recordLog() func() []string {
	var mu sync.Mutex
	var lines []string
	f.log = new(funcr.New(func(_, line string) {
		mu.Lock()
		defer mu.Unlock()
		lines = append(lines, line)
	}, funcr.Options{}))
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(lines)
	}
}

func containing(lines []string, text string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.Contains(line, text) })
}

func TestRecreate_ReasonLogged(t *testing.T) {
	for name, spoil := range map[string]func(w *fixture, id string) (want string){
		"deleted": func(w *fixture, id string) string {
			client, _ := w.client()
			w.awaitDriftCheck() // the deletion is over at the next one
			if err := client.DeleteLoadBalancer(w.t.Context(), id, true); err != nil {
				w.t.Fatal(err)
			}
			return "(replaces " + id + ", which no longer exists)"
		},
		"in ERROR": func(w *fixture, id string) string {
			w.takeDown(id)
			return "(replaces " + id + ", because it may be down)"
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				log := w.recordLog()
				p := w.start()
				w.service("web", nil)
				w.settle(time.Minute)
				want := spoil(w, w.balancer("web").ID)
				pass(3 * time.Minute)
				got := containing(containing(log(), `"Applied"`), "create load balancer")
				if len(got) < 2 || strings.Contains(got[0], "replaces") || !strings.Contains(got[1], want) {
					t.Errorf("got %q, want a create without a reason and one with %q", got, want)
				}
				p.end()
			})
		})
	}
}

func TestRecreate_EventNamesRepair(t *testing.T) {
	const (
		failover = "Underlay requests a failover"
		recreate = "Underlay builds a replacement, because it may be down"
		none     = "Underlay keeps it, because it cannot be replaced safely"
	)
	for name, tt := range map[string]struct {
		options []fixtureOption
		before  func(*fixture)
		want    []string
	}{
		"the failover is allowed": {options: []fixtureOption{asAdmin}, want: []string{failover}},
		"the failover is denied":  {want: []string{failover, recreate}},
		"the new one fails, too":  {before: func(w *fixture) { w.cloud.FailLoadBalancerCreates(1) }, want: []string{failover, recreate}},
		"the Service is invalid":  {before: func(w *fixture) { w.change("web", annotate("class", "gold")) }, want: []string{failover, none}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, tt.options...)
				p := w.start()
				w.service("web", nil)
				w.settle(time.Minute)
				if tt.before != nil {
					tt.before(w)
				}
				w.takeDown(w.balancer("web").ID)
				pass(3 * time.Minute)
				var got []string
				for _, event := range containing(p.said(), " LoadBalancerFailed ") {
					_, repair, _ := strings.Cut(event, " is in ERROR; ")
					got = append(got, repair)
				}
				if diff := cmp.Diff(tt.want, got); diff != "" {
					t.Errorf("repairs in the events (-want +got):\n%s", diff)
				}
				p.end()
			})
		})
	}
}
