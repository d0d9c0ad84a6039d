package routes_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	cloudprovider "k8s.io/cloud-provider"

	"underlay/internal/cloud"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// lifeline carries so many calls to the cloud and no more: the process dies.
type lifeline struct {
	next http.RoundTripper
	mu   sync.Mutex
	left int
}

var errDead = errors.New("the process is dead")

func (l *lifeline) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	alive := l.left > 0
	l.left--
	l.mu.Unlock()
	if !alive {
		return nil, errDead
	}
	return l.next.RoundTrip(r)
}

func bothNeutrons(t *testing.T, test func(t *testing.T, neutron clusterOption)) {
	t.Helper()
	t.Run("atomic", func(t *testing.T) { test(t, func(*cluster, *simulator.Options) {}) })
	t.Run("fallback", func(t *testing.T) { test(t, withoutAtomic) })
}

// coldCalls counts the calls of an undisturbed cold start.
func coldCalls(t *testing.T, nodes int, options ...clusterOption) int {
	t.Helper()
	calls := 0
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, options...)
		w.join(0, nodes)
		p := w.start()
		w.settle(time.Minute)
		calls = w.cloud.Count("*")
		p.end()
	})
	return calls
}

// A process that dies after any call leaves nothing that the next one does not
// correct: every route and pair is there once, and nothing else is.
func TestFaults_CrashAfterEveryCall(t *testing.T) {
	skip.Large(t)
	bothNeutrons(t, func(t *testing.T, neutron clusterOption) {
		const nodes = 20
		calls := coldCalls(t, nodes, neutron, dualStack)
		t.Logf("a cold start of %d nodes takes %d calls", nodes, calls)
		for k := range calls + 1 {
			t.Run(fmt.Sprintf("after call %d", k), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newCluster(t, neutron, dualStack)
					w.join(0, nodes)
					w.through = func(next http.RoundTripper) http.RoundTripper { return &lifeline{next: next, left: k} }
					p := w.start()
					pass(8 * time.Second)
					p.end()
					pass(3 * time.Minute) // whatever the dead process had in its batches
					if k%2 == 1 {
						w.leave(0, 3, true) // some nodes are gone when the next process comes
					}
					w.through = nil
					p = w.start()
					defer p.end()
					w.settle(2 * time.Minute)
					pass(20 * time.Second)
					w.wantRoutes()
					w.wantPairs()
				})
			})
		}
	})
}

// Every call of a cold start fails once, in each way that calls fail.
func TestFaults_EveryCall(t *testing.T) {
	skip.Large(t)
	ways := map[string]simulator.Fault{
		"500":                 {Status: 500},
		"503":                 {Status: 503},
		"409":                 {Status: 409},
		"412":                 {Status: 412},
		"429":                 {Status: 429, RetryAfter: 2 * time.Second},
		"500 after the write": {Kind: simulator.FailAfter, Status: 500},
		"timeout":             {Kind: simulator.Hang},
		"dropped before":      {Kind: simulator.DropBefore},
		"dropped after":       {Kind: simulator.DropAfter},
	}
	bothNeutrons(t, func(t *testing.T, neutron clusterOption) {
		const nodes = 3
		calls := coldCalls(t, nodes, neutron, dualStack)
		for name, fault := range ways {
			for k := 1; k <= calls; k++ {
				t.Run(fmt.Sprintf("%s at call %d", name, k), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						w := newCluster(t, neutron, dualStack)
						w.join(0, nodes)
						fault.Match, fault.Nth = "*", k
						w.cloud.AddFault(fault)
						p := w.start()
						defer p.end()
						w.settle(3 * time.Minute)
						pass(20 * time.Second)
						w.wantRoutes()
						w.wantPairs()
					})
				})
			}
		}
	})
}

// The limit of routes is met: what fits is there, the event has the numbers, and
// the cloud is left alone until a route is freed.
func TestRouteLimit(t *testing.T) {
	skip.Large(t)
	limits := map[string]struct {
		option clusterOption
		told   string
	}{
		"400 RoutesExhausted": {maxRoutes(30), "the limit of 30"},
		"409 OverQuota":       {func(_ *cluster, o *simulator.Options) { o.RouterRouteQuota = 30 }, "its route limit"},
	}
	for name, limit := range limits {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron, limit.option)
				foreign := []simulator.RouteState{route("192.168.9.0/24", "10.0.0.77"), route("192.168.8.0/24", "10.0.0.77")}
				w.cloud.SetRoutes(w.cloud.RouterID, foreign)
				w.join(0, 40)
				p := w.start()
				defer p.end()
				pass(45 * time.Second)
				if got := len(w.cloud.Router(w.cloud.RouterID).Routes); got != 30 {
					t.Errorf("the router has %d routes, want all 30 that fit", got)
				}
				events := eventsWith(p, "RouteLimitReached")
				if len(events) != 12 {
					t.Errorf("got %d events, want one for each of the 12 nodes without a route", len(events))
				}
				for _, text := range []string{limit.told, "30 routes", "28 of them from this cluster", "needs 40", "no room for 12", "max_routes", "node-config --on-link"} {
					if len(events) > 0 && !strings.Contains(events[0], text) {
						t.Errorf("the event does not say %q: %s", text, events[0])
					}
				}
				w.cloud.ResetCalls()
				pass(4 * time.Minute)
				atMost(t, "writes while nothing is freed", w.routerWrites(), 0)
				pass(16 * time.Minute)
				atMost(t, "writes in 20 minutes", w.routerWrites(), 4)

				// A freed route is used at once.
				w.leave(0, 5, true)
				pass(30 * time.Second)
				if got := len(w.cloud.Router(w.cloud.RouterID).Routes); got != 30 {
					t.Errorf("the router has %d routes after 5 nodes left, want 30", got)
				}
			})
		})
	}
}

// TestPairs_UnroutedNodeRemoved: it was written before the router turned out to be
// full, and the machine may come again.
func TestPairs_UnroutedNodeRemoved(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, maxRoutes(3))
		w.join(0, 3)
		p := w.start()
		defer p.end()
		pass(30 * time.Second)
		for i := 3; i < 6; i++ {
			w.join(i, i+1)
			pass(time.Minute)
		}
		w.leave(3, 6, false)
		pass(3 * time.Minute)
		for i := 3; i < 6; i++ {
			if got := w.pairsOf(nodeName(i)); len(got) > 0 {
				t.Errorf("%s left with the pairs %v on its port", nodeName(i), got)
			}
		}
	})
}

// A limit that was lowered below what the router has refuses removals too (Neutron
// counts what would be left). To remove fewer at a time cannot help, and is not tried.
func TestLimit_LoweredRemovals(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 12)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(15 * time.Second)
		w.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/routers/*", Status: 409, Type: "OverQuota"})
		w.cloud.ResetCalls()
		w.leave(0, 8, true)
		pass(time.Minute)
		atMost(t, "router writes in a minute", w.routerWrites(), 2*7+1) // a round has one batch or two
		w.cloud.ClearFaults()
		pass(30 * time.Second)
		w.wantRoutes()
	})
}

// TestRouter_RefusesAll: the external network was changed, and a foreign route has an unreachable next hop.
// Neutron rejects every change because of it, and smaller batches do not help.
func TestRouter_RefusesAll(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 12)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		before := w.cloud.Router(w.cloud.RouterID).Routes
		w.cloud.SetRoutes(w.cloud.RouterID, append(slices.Clone(before), simulator.RouteState{Destination: "192.168.9.0/24", NextHop: "198.51.100.9"}))
		pass(time.Minute)
		w.cloud.ResetCalls()
		w.leave(0, 8, true)
		w.join(12, 20)
		pass(time.Minute)
		atMost(t, "router writes in a minute", w.routerWrites(), 25)
		err := p.controller.CreateRoute(t.Context(), "kubernetes", "", &cloudprovider.Route{
			TargetNode: types.NodeName(nodeName(12)), DestinationCIDR: w.podCIDRs(12)[0],
		})
		if err == nil || !strings.Contains(err.Error(), "rejects all changes") || !strings.Contains(err.Error(), "192.168.9.0/24 via 198.51.100.9") {
			t.Errorf("got %v, want to be told which route is at fault", err)
		}
		w.cloud.SetRoutes(w.cloud.RouterID, before)
		w.settle(6 * time.Minute)
		w.wantRoutes()
	})
}

// One bad next hop does not keep the other routes out.
func TestBatch_OneInvalidRoute(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		other := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.1.0.0/24"}})
		w.cloud.AttachSubnet(w.cloud.RouterID, other.SubnetIDs[0])
		w.join(0, 1)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)

		w.cloud.DetachSubnet(w.cloud.RouterID, other.SubnetIDs[0]) // the controller does not know
		nodes := w.cloud.Nodes
		w.cloud.Nodes = other
		w.join(1, 2)
		w.cloud.Nodes = nodes
		w.join(2, 20)
		w.cloud.ResetCalls()
		pass(3 * time.Minute)
		if got := len(w.cloud.Router(w.cloud.RouterID).Routes); got != 19 {
			t.Errorf("the router has %d routes, want 19", got)
		}
		atMost(t, "router writes", w.routerWrites(), 4)
		w.cloud.AttachSubnet(w.cloud.RouterID, other.SubnetIDs[0])
		w.settle(2 * time.Minute)
		w.wantRoutes()
	})
}

// Where the reason cannot be seen from here, halves find the bad one, and it rests.
func TestBatch_Bisects(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.through = func(next http.RoundTripper) http.RoundTripper { return refuser{next, "10.244.7.0/24"} }
		w.join(0, 50)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		if got := len(w.cloud.Router(w.cloud.RouterID).Routes); got != 49 {
			t.Errorf("the router has %d routes, want all but the one that is refused", got)
		}
		w.cloud.ResetCalls()
		pass(20 * time.Minute)
		atMost(t, "router writes while it rests", w.routerWrites(), 0)
	})
}

// refuser is a Neutron that finds one destination invalid wherever it stands.
type refuser struct {
	next        http.RoundTripper
	destination string
}

func (r refuser) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodPut || !strings.Contains(request.URL.Path, "/routers/") {
		return r.next.RoundTrip(request)
	}
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(body, []byte(r.destination)) {
		request = request.Clone(request.Context())
		request.Body = io.NopCloser(bytes.NewReader(body))
		return r.next.RoundTrip(request)
	}
	refusal := httptest.NewRecorder()
	refusal.Header().Set("Content-Type", "application/json")
	refusal.WriteHeader(http.StatusBadRequest)
	_, err = refusal.WriteString(`{"NeutronError":{"type":"InvalidRoutes","message":"Invalid format for routes","detail":""}}`)
	return refusal.Result(), err
}

func TestPairs_Exhausted(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		port := w.servers[nodeName(1)].PortIDs[0]
		var full []simulator.AddressPairState
		for i := range 10 {
			full = append(full, simulator.AddressPairState{IPAddress: fmt.Sprintf("10.9.9.%d", i)})
		}
		w.cloud.SetAddressPairs(port, full...)
		p := w.start()
		defer p.end()
		pass(5 * time.Minute)
		events := eventsWith(p, "AddressPairLimitReached")
		if len(events) != 1 || !strings.Contains(events[0], "10 address pairs") {
			t.Errorf("got events %q, want one that says 10 address pairs", events)
		}
		atMost(t, "port writes", w.portWrites(), 1+5)
		w.cloud.SetAddressPairs(port, full[:9]...) // room again
		w.settle(80 * time.Second)
		w.wantRoutes()
	})
}

// That a pair was refused for lack of room does not keep an old one of ours there:
// a full port changes its pair in whatever order the two changes are asked for.
func TestPairs_FullPort(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 1)
		var others []string
		var pairs []simulator.AddressPairState
		for n := range 9 {
			others = append(others, fmt.Sprintf("10.9.9.%d", n))
			pairs = append(pairs, simulator.AddressPairState{IPAddress: others[n]})
		}
		w.cloud.SetAddressPairs(w.servers[nodeName(0)].PortIDs[0], pairs...)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		node := kubetest.Recreate(t, w.kube.CoreV1().Nodes(), nodeName(0), func(n *v1.Node) {
			n.Spec.PodCIDRs = w.podCIDRs(100)
			n.Spec.PodCIDR = n.Spec.PodCIDRs[0]
		})
		controller := w.alone(node)
		old, err := controller.ListRoutes(t.Context(), "")
		if err != nil || len(old) != 1 {
			t.Fatalf("got %v, %v; want the old route", old, err)
		}
		create := func() error {
			return controller.CreateRoute(t.Context(), "", "", &cloudprovider.Route{TargetNode: types.NodeName(node.Name), DestinationCIDR: node.Spec.PodCIDR})
		}
		if err := create(); !errors.Is(err, cloud.ErrQuota) {
			t.Fatalf("the new pair beside the old: got %v, want that there is no room", err)
		}
		if err := controller.DeleteRoute(t.Context(), "", old[0]); err != nil {
			t.Fatalf("the old pair: %v", err)
		}
		if err := create(); err != nil {
			t.Fatalf("the new pair: %v", err)
		}
		w.wantRoutes()
		w.wantPairs(others...)
	})
}

// Ports that others change all the time still get their pair, and keep theirs.
func TestPairs_MergeWithForeign(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		for i := range 3 {
			w.cloud.SetAddressPairs(w.servers[nodeName(i)].PortIDs[0], simulator.AddressPairState{IPAddress: "10.0.99.1"})
		}
		p := w.start()
		defer p.end()
		pass(360 * time.Millisecond) // the port list is read, the writes are under way or about to be
		for i := range 3 {
			w.cloud.SetAddressPairs(w.servers[nodeName(i)].PortIDs[0], simulator.AddressPairState{IPAddress: "10.0.99.2"})
		}
		w.settle(time.Minute)
		pass(time.Minute)
		w.wantPairs("10.0.99.2")
	})
}

// A pair that covers the pod CIDR, set by hand for the whole cluster, is enough.
func TestPairs_Covered(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		for i := range 3 {
			w.cloud.SetAddressPairs(w.servers[nodeName(i)].PortIDs[0], simulator.AddressPairState{IPAddress: clusterCIDR4})
		}
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.wantRoutes()
		atMost(t, "port writes", w.portWrites(), 0)
	})
}

func TestRouter_Discovered(t *testing.T) {
	t.Run("one", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, findsRouter)
			w.cloud.AddRouter(simulator.RouterSpec{Name: "elsewhere"})
			w.join(0, 2)
			p := w.start()
			defer p.end()
			w.settle(time.Minute)
			w.wantRoutes()
			if events := eventsWith(p, "RouterFound"); len(events) != 1 || !strings.Contains(events[0], w.cloud.RouterID) {
				t.Errorf("got events %q, want one that names router %s", events, w.cloud.RouterID)
			}
		})
	})
	t.Run("nodes come later", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, findsRouter)
			p := w.start()
			defer p.end()
			pass(time.Minute)
			w.join(0, 2)
			w.settle(time.Minute)
			w.wantRoutes()
		})
	})
	t.Run("none, several, then one", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, findsRouter)
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
			w.join(0, 2)
			p := w.start()
			defer p.end()
			pass(15 * time.Second)
			wantError(t, p, "no router has an interface", w.cloud.Nodes.SubnetIDs[0], "[Route] router-id=")
			w.cloud.AttachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
			w.settle(time.Minute)
			w.wantRoutes()
		})
	})
	t.Run("the subnet moves to another", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, findsRouter)
			second := w.cloud.AddRouter(simulator.RouterSpec{Name: "second"})
			w.join(0, 2)
			p := w.start()
			defer p.end()
			w.settle(time.Minute)
			w.cloud.SetRoutes(w.cloud.RouterID, nil)
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
			w.cloud.AttachSubnet(second, w.cloud.Nodes.SubnetIDs[0])
			w.cloud.RouterID = second
			pass(2 * time.Minute)
			w.wantRoutes()
			w.wantNetwork(v1.ConditionFalse)
		})
	})
	t.Run("several", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, findsRouter, dualStack)
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[1])
			second := w.cloud.AddRouter(simulator.RouterSpec{Name: "second", SubnetIDs: w.cloud.Nodes.SubnetIDs[1:]})
			w.join(0, 2)
			p := w.start()
			defer p.end()
			pass(15 * time.Second)
			wantError(t, p, w.cloud.RouterID, second, "[Route] router-id to one of")
			atMost(t, "writes", w.cloud.Count("PUT *"), 0)
		})
	})
}

func wantError(t *testing.T, p *process, parts ...string) {
	t.Helper()
	_, err := p.controller.ListRoutes(t.Context(), "kubernetes")
	if err == nil {
		t.Error("listing routes: got no error")
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error does not say %q: %v", part, err)
		}
	}
}

func eventsWith(p *process, reason string) []string {
	synctest.Wait()
	var found []string
	for _, e := range p.recordedEvents() {
		if strings.Contains(e, reason) {
			found = append(found, e)
		}
	}
	return found
}
