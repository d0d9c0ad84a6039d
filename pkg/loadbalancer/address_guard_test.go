package loadbalancer_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// Two served Services are edited to ask for one idle floating IP, the younger first. One gets it, and the other keeps
// the address that it has.
func TestGuard_TwoEditsAskForOneAddress(t *testing.T) {
	for _, gap := range []time.Duration{100 * time.Millisecond, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond, 10 * time.Second} {
		t.Run(fmt.Sprint(gap), func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				w.service("api", nil, tcp(81))
				w.settle(3 * time.Minute)
				asked := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address
				pass(2 * time.Minute)
				w.cloud.SetLatency(simulator.LatencyProfile{Read: 50 * time.Millisecond, Write: time.Second})

				had := map[string]string{"web": w.shows("web"), "api": w.shows("api")}
				ask := func(s *v1.Service) { s.Spec.LoadBalancerIP = asked }
				w.change("api", ask)
				pass(gap)
				w.change("web", ask)
				pass(10 * time.Minute)

				onPort := map[string]string{}
				for _, ip := range w.cloud.FloatingIPs() {
					onPort[ip.PortID] = ip.Address
				}
				for _, name := range []string{"web", "api"} {
					if got := onPort[w.balancer(name).VIPPortID]; got != asked && got != had[name] {
						t.Errorf("%s has the floating IP %q, want %s or its previous %s", name, got, asked, had[name])
					}
				}
			})
		})
	}
}

// beforeFirstRequest runs a function before the first request with this method and this text in its path is sent.
func beforeFirstRequest(method string, path string, do func()) func(http.RoundTripper) http.RoundTripper {
	var first sync.Mutex
	return func(next http.RoundTripper) http.RoundTripper {
		return tripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == method && strings.Contains(r.URL.Path, path) && first.TryLock() {
				do()
			}
			return next.RoundTrip(r)
		})
	}
}

// While the younger Service's request to attach is under way, the older one must not detach its own address.
func TestGuard_AddressLockedDuringCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		asked := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID})
		ask := func(s *v1.Service) { s.Spec.LoadBalancerIP = asked.Address }
		w.through = beforeFirstRequest(http.MethodPut, asked.ID, func() {
			w.change("web", ask)
			time.Sleep(10 * time.Second)
		})
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(time.Minute)
		own := w.floatingIP("web")
		w.service("api", ask)
		pass(5 * time.Minute)
		if got := w.shows("api"); got != asked.Address {
			t.Errorf("api shows %s, want %s", got, asked.Address)
		}
		if writes := strings.Join(w.writes(), "\n"); strings.Contains(writes, own.ID) {
			t.Errorf("the floating IP of web was written:\n%s", writes)
		}
	})
}

// The release was planned before another Service asked for the address.
func TestGuard_NoReleaseAfterNewClaim(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		address := w.shows("web")
		w.delete("web")
		pass(2 * time.Second)
		w.service("api", func(s *v1.Service) { s.Spec.LoadBalancerIP = address })
		pass(5 * time.Minute)
		if got := w.shows("api"); got != address {
			t.Errorf("api shows %s, want %s", got, address)
		}
	})
}

// Somebody attaches the floating IP to a server between the last read and the release.
func TestGuard_NoReleaseAfterChangeByHand(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		client, _ := w.client()
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
		w.through = beforeFirstRequest(http.MethodDelete, "/floatingips/", func() {
			if _, err := client.UpdateFloatingIP(t.Context(), w.cloud.FloatingIPs()[0].ID, &tree.VIP{PortID: port}, nil); err != nil {
				t.Error(err)
			}
		})
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(time.Minute)
		w.delete("web")
		w.settle(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].PortID != port {
			t.Errorf("got %+v, want the floating IP on port %s", got, port)
		}
	})
}

// The manifest was exported from a cluster whose load balancer has since been deleted.
func TestGuard_CopiedAnnotationClaimsNoAddress(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		other := owner.Cluster{Name: "blue", UID: "c3a1d2e4-1111-4222-8333-444455556666"}
		foreign := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{
			NetworkID: w.cloud.External.ID, Description: other.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "api"}),
		})
		pass(2 * time.Minute)
		w.service("api", annotate("load-balancer-address", foreign.Address))
		w.settle(3 * time.Minute)
		if got := w.floatingIP("api").Address; got == foreign.Address || got != w.shows("api") {
			t.Errorf("api has %s and shows %s, want a new address", got, w.shows("api"))
		}
		w.delete("api")
		w.settle(3 * time.Minute)
		if writes := strings.Join(w.writes(), "\n"); strings.Contains(writes, foreign.ID) || len(w.cloud.FloatingIPs()) != 2 {
			t.Errorf("got floating IPs %+v, want web's and the other cluster's, unchanged:\n%s", w.cloud.FloatingIPs(), writes)
		}
	})
}
