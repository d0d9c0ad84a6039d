package routes_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func (p *process) restoredEvents() []string {
	return lists.Filter(p.recordedEvents(), func(event string) bool { return strings.Contains(event, "Restored ") })
}

func repairCount(t *testing.T, name string) float64 {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// unansweredWrite loses the answer to one write each time that it is armed.
type unansweredWrite struct {
	next  http.RoundTripper
	armed atomic.Bool
}

func (u *unansweredWrite) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := u.next.RoundTrip(r)
	if err == nil && r.Method == http.MethodPut && u.armed.Swap(false) {
		_ = response.Body.Close()
		return nil, io.ErrUnexpectedEOF
	}
	return response, err
}

func TestRestored_WarnsEachTime(t *testing.T) {
	for reason, c := range map[string]struct {
		remove func(*cluster)
		cause  string
		metric string
		count  float64
	}{
		"AddressPairRestored": {
			remove: func(w *cluster) { w.cloud.SetAddressPairs(w.servers[nodeName(1)].PortIDs[0]) },
			cause:  "ignore_changes", metric: "underlay_address_pairs_repaired_total", count: 1,
		},
		"RouteRestored": {
			remove: func(w *cluster) {
				w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{
					route(w.podCIDRs(0)[0], w.addressOf(nodeName(0), false)), route(w.podCIDRs(0)[1], w.addressOf(nodeName(0), true)),
				})
			},
			cause: "overwrites all routes", metric: "underlay_routes_repaired_total", count: 2,
		},
	} {
		t.Run(reason, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron, dualStack)
				transport := &unansweredWrite{next: w.cloud.Transport()}
				w.through = func(http.RoundTripper) http.RoundTripper { return transport }
				w.join(0, 2)
				p := w.start()
				defer p.end()
				w.settle(time.Minute)
				for _, answerLost := range []bool{false, true, false} {
					before := repairCount(t, c.metric)
					transport.armed.Store(answerLost)
					c.remove(w)
					pass(2 * time.Minute)
					events := p.restoredEvents()
					if len(events) != 1 {
						t.Fatalf("answer lost: %t: got %q, want one event", answerLost, events)
					}
					for _, want := range append(w.podCIDRs(1), "Warning "+reason, c.cause) {
						if !strings.Contains(events[0], want) {
							t.Errorf("got %q, want %q in it", events[0], want)
						}
					}
					if got := repairCount(t, c.metric) - before; got != c.count {
						t.Errorf("%s grew by %v, want %v", c.metric, got, c.count)
					}
				}
			})
		})
	}
}

func TestRestored_PairOfFormerLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.pairsOnly = true
		w.join(0, 2)
		former := w.start()
		w.settle(time.Minute)
		former.end()
		p := w.start()
		defer p.end()
		pass(time.Minute)
		w.cloud.SetAddressPairs(w.servers[nodeName(1)].PortIDs[0])
		pass(time.Minute)
		if got := p.restoredEvents(); len(got) != 1 {
			t.Errorf("got %q, want one event", got)
		}
	})
}

func TestRestored_SilentForNewNodes(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.join(2, 3)
		w.leave(1, 2, true)
		w.join(1, 2)
		// A node registers again before, while and after its route and pair are removed.
		for gap := time.Duration(0); gap < time.Second; gap += 50 * time.Millisecond {
			pass(30 * time.Second)
			node := w.node(nodeName(0), nil)
			node.UID = ""
			node.ResourceVersion = ""
			w.leave(0, 1, false)
			pass(gap)
			w.register(node)
		}
		pass(2 * time.Minute)
		w.wantRoutes()
		w.wantPairs()
		if got := p.restoredEvents(); len(got) > 0 {
			t.Errorf("got %q, want no event", got)
		}
	})
}

// A full router gives the room of half-routed nodes to others, and returns it later.
func TestRestored_SilentForDisplacedRoutes(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack, maxRoutes(4))
		w.join(0, 4)
		for i := range 4 {
			w.appendRoutes(route(w.podCIDRs(i)[0], w.addressOf(nodeName(i), false)))
		}
		p := w.start()
		defer p.end()
		pass(4 * time.Minute)
		w.leave(0, 2, true)
		pass(time.Minute)
		w.wantRoutes()
		if got := p.restoredEvents(); len(got) > 0 {
			t.Errorf("got %q, want no event", got)
		}
	})
}

// Reads show the new routes and address pairs before the responses to the writes arrive.
func TestRestored_SilentForOwnWrites(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 40 * time.Millisecond, AfterWrite: 2 * time.Second})
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		for i := 2; i < 32; i++ {
			w.join(i, i+1)
			pass(time.Duration(i*5%13) * 450 * time.Millisecond)
		}
		w.settle(time.Minute)
		if got := p.restoredEvents(); len(got) > 0 {
			t.Errorf("got %q, want no event", got)
		}
	})
}

// A read shows the restored pair before the response to the write arrives.
func TestRestored_WarnsDespiteLateResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetLatency(simulator.LatencyProfile{AfterWrite: 70 * time.Second})
		w.cloud.SetAddressPairs(w.servers[nodeName(1)].PortIDs[0])
		for i := 2; i < 10; i++ { // each causes a new list of ports
			pass(20 * time.Second)
			w.register(kubetest.Node(simulator.Server{Name: nodeName(i), ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", i)}, w.podCIDRs(i)...))
		}
		if got := p.restoredEvents(); len(got) != 1 {
			t.Errorf("got %q, want one event", got)
		}
	})
}

// The pod CIDR does not replace a pair for the whole cluster CIDR if the network plugin assigns its own addresses.
func TestRestored_NotForWiderPair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.pairsOnly = true
		w.join(0, 1)
		port := w.servers[nodeName(0)].PortIDs[0]
		w.cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: clusterCIDR4})
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetAddressPairs(port)
		pass(time.Minute)
		w.wantPairs()
		events := p.recordedEvents()
		command := "openstack port set --allowed-address ip-address=" + clusterCIDR4 + " " + port
		if len(events) != 1 || !strings.HasPrefix(events[0], "Warning AddressPairRemoved ") || !strings.HasSuffix(events[0], command) {
			t.Errorf("got %q, want only AddressPairRemoved with %q", events, command)
		}
	})
}
