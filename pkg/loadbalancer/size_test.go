package loadbalancer_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
)

// allocatedMiB returns what the process allocates during a function.
func allocatedMiB(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

func numbered(format string, n int) string {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprintf(format, i/256, i%256))
	}
	return strings.Join(all, ",")
}

// longLists make a Service of 500 ports too large.
var longLists = map[string]func(*v1.Service){
	"ranges": withRanges(5000),
	"annotated ranges": func(s *v1.Service) {
		s.Annotations["service.beta.kubernetes.io/load-balancer-source-ranges"] = numbered("11.%d.%d.0/24", 5000)
	},
	"noted ranges": noting("manual.source-ranges@TCP/80", numbered("11.%d.%d.0/24", 4000)),
	"tags":         annotate("listener-tags", numbered("t%d-%d", 5000)),
	"Secrets":      annotate("tls-secrets", numbered("s%d-%d", 5000)),
}

func TestSize_NewServiceIsRefusedWithoutACall(t *testing.T) {
	for name, grow := range longLists {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1)
			defer w.start().end()
			pass(time.Second)
			w.cloud.ResetCalls()
			mib := allocatedMiB(func() {
				w.service("web", grow, ports(500)...)
				pass(2 * time.Second)
			})
			if w.wantCondition("web", "False Invalid", "the limit is 250000"); mib > 128 || len(w.calls()) > 0 {
				t.Errorf("%s: allocated %d MiB, and made the calls %q", name, mib, w.calls())
			}
			w.delete("web")
			w.settle(time.Minute)
		})
	}
}

func TestSize_RunningServiceFollowsNodes(t *testing.T) {
	skip.Slow(t)
	for name, grow := range longLists {
		life(t, 1, []string{"manage-security-groups=true"}, withRanges(2), func(t *testing.T, w *fixture, _ *process) {
			pass(time.Minute)
			mib := allocatedMiB(func() {
				w.change("web", func(s *v1.Service) {
					s.Spec.LoadBalancerSourceRanges, s.Spec.Ports = nil, ports(500)
					grow(s)
				})
				pass(time.Second)
				w.join(1)
				pass(20 * time.Second)
			})
			w.wantCondition("web", "False Invalid", "too large")
			b := w.balancer("web")
			if len(w.writes()) != 2 {
				t.Errorf("%s: got the writes %q, want those of the node's port and of the members", name, w.writes())
			}
			if got := len(b.Pools[0].Members); got != 2 || mib > 256 {
				t.Errorf("%s: got %d members, and allocated %d MiB", name, got, mib)
			}
			w.delete("web")
			if w.settle(2 * time.Minute); len(w.cloud.LoadBalancers()) > 0 {
				t.Errorf("%s: the load balancer is left", name)
			}
		})
	}
}

func TestSize_ManyRangesAreServed(t *testing.T) {
	life(t, 1, nil, withRanges(5000), func(t *testing.T, w *fixture, _ *process) {
		pass(time.Minute)
		w.wantCondition("web", "True Served", "")
		for _, l := range w.balancer("web").Listeners {
			if len(l.AllowedCIDRs) != 5000 {
				t.Errorf("port %d has %d ranges", l.Port, len(l.AllowedCIDRs))
			}
		}
	}, tcp(80), tcp(443))
}

func TestSize_HugeCreateIsNotSent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		defer w.start().end()
		w.service("web", withRanges(5000), ports(11)...)
		if pass(3 * time.Second); w.creates() != 1 || len(w.cloud.LoadBalancers()) != 1 {
			t.Errorf("got %d requests, want one without listeners", w.creates())
		}
	})
}

// A load balancer that does not fit into one request gets its ports one by one.
func TestSize_ManyPortsAreServed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.cloud.SetOctaviaRequestLimit(2500)
		defer w.start().end()
		w.service("web", nil, ports(20)...)
		w.settle(5 * time.Minute)
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		pass(12 * time.Minute)
		w.wantReplaced(old, address, "web")
	})
}
