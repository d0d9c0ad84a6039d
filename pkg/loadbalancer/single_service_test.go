package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// TestSingleService limits how long a single new Service waits for its address after Octavia has created the load
// balancer, and its calls until then. The first Service of a process fills the caches, and shows the poller how long a
// creation takes. The verbose output has the measured values.
func TestSingleService(t *testing.T) {
	const ms = time.Millisecond
	type limit struct {
		delay time.Duration
		calls int
	}
	for _, c := range []struct {
		create      time.Duration
		first, next limit
	}{
		{time.Second, limit{950 * ms, 13}, limit{950 * ms, 7}},
		{2 * time.Second, limit{950 * ms, 14}, limit{950 * ms, 8}},
		{5 * time.Second, limit{1500 * ms, 17}, limit{950 * ms, 10}},
		{30 * time.Second, limit{4200 * ms, 25}, limit{1500 * ms, 19}},
		{75 * time.Second, limit{4200 * ms, 39}, limit{2500 * ms, 28}},
		{300 * time.Second, limit{8200 * ms, 87}, limit{4200 * ms, 60}},
	} {
		for _, setup := range []struct {
			provider string
			groups   bool
			extra    limit
		}{
			{"amphora", false, limit{}},
			{"amphora", true, limit{1000 * ms, 13}},
			// The floating IP of an ovn load balancer is attached after its members have been read.
			{"ovn", false, limit{600 * ms, 3}},
			{"ovn", true, limit{1200 * ms, 17}},
		} {
			t.Run(fmt.Sprintf("%v %s groups=%v", c.create, setup.provider, setup.groups), func(t *testing.T) {
				if c.create > 5*time.Second && setup.groups {
					skip.Slow(t)
				}
				inBubble(t, func(t *testing.T) {
					w := newSingleServiceFixture(t, c.create, "lb-provider="+setup.provider, fmt.Sprint("manage-security-groups=", setup.groups))
					defer w.start().end()
					for i, want := range []limit{c.first, c.next} {
						delay, calls := w.timeNewService(fmt.Sprint("web-", i), c.create), w.calls()
						t.Logf("Service %d: %v after the cloud, %d calls", i+1, delay, len(calls))
						want.delay, want.calls = want.delay+setup.extra.delay, want.calls+setup.extra.calls
						if delay > want.delay || len(calls) > want.calls {
							t.Errorf("Service %d: got a delay of %v and %d calls, want at most %v and %d:\n%s", i+1, delay, len(calls), want.delay, want.calls, strings.Join(calls, "\n"))
						}
						pass(2 * time.Minute)
					}
				})
			})
		}
	}
}

// TestSingleService_AllCalls includes the reads that fill the caches, and the first check for drift.
func TestSingleService_AllCalls(t *testing.T) {
	const upstreamCalls = 19 // cloud-provider-openstack on the Octavia of the test bed
	inBubble(t, func(t *testing.T) {
		w := newSingleServiceFixture(t, 2*time.Second)
		defer w.start().end()
		w.timeNewService("web", 2*time.Second)
		pass(time.Minute)
		if calls := w.calls(); len(calls) > upstreamCalls || w.cloud.Count("*/listeners") != 2 {
			t.Errorf("got %d calls, want at most %d, with two reads of the listeners:\n%s", len(calls), upstreamCalls, strings.Join(calls, "\n"))
		}
	})
}

const singleServiceWriteLatency = 350 * time.Millisecond

func newSingleServiceFixture(t *testing.T, create time.Duration, conf ...string) *fixture {
	if slices.Contains(conf, "lb-provider=ovn") {
		conf = append(conf, "lb-method=SOURCE_IP_PORT")
	}
	w := newFixture(t, 3, configured(conf...))
	w.cloud.SetLatency(simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: singleServiceWriteLatency})
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: create})
	return w
}

// timeNewService creates a Service, and returns how long after its load balancer became ACTIVE it got an address.
func (f *fixture) timeNewService(name string, create time.Duration) time.Duration {
	f.t.Helper()
	f.cloud.ResetCalls()
	f.service(name, nil)
	for deadline := time.Now().Add(create + time.Minute); len(f.get(name).Status.LoadBalancer.Ingress) == 0; pass(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.t.Fatalf("Service %s has no address", name)
		}
	}
	calls := f.cloud.Calls()
	post := calls[slices.IndexFunc(calls, func(c simulator.Call) bool { return c.Pattern == "POST /v2/lbaas/loadbalancers" })]
	return time.Since(post.At) - singleServiceWriteLatency - create
}
