package loadbalancer_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/poll"
	simulator "underlay/sandbox/openstack"
)

func TestDrift_RepairedWhileOptionalCallHangs(t *testing.T) {
	for name, c := range map[string]struct {
		match     string
		fromStart bool
		change    func(*v1.Service)
	}{
		"Barbican":          {"GET /v1/secrets*", true, nil},
		"subnets":           {"GET /v2.0/subnets*", false, internal},
		"external networks": {"GET /v2.0/networks*", false, internal},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1)
				if c.change != nil {
					w.conf = "internal-lb=true\nsubnet-id=" + w.cloud.Nodes.SubnetIDs[0] + "\n"
				}
				hang := simulator.Fault{Match: c.match, Kind: simulator.Hang}
				if c.fromStart {
					w.cloud.AddFault(hang)
				}
				p := w.start()
				w.service("web", c.change)
				w.settle(time.Minute)
				if !c.fromStart {
					w.cloud.AddFault(hang)
				}
				for i := 0; i < 12 && !t.Failed(); i++ {
					w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
					w.within(65*time.Second, "the recreation begins", func() bool { return len(w.cloud.LoadBalancers()) > 0 })
					pass(time.Minute)
				}
				p.end()
				pass(10 * time.Minute) // a request outlasts its caller
			})
		})
	}
}

// The Service no longer terminates TLS, but its certificate cannot be deleted.
func TestDrift_RepairedWhileCertificateIsLeft(t *testing.T) {
	for name, restart := range map[string]bool{"deletion hangs": false, "listing hangs after a restart": true} {
		t.Run(name, func(t *testing.T) {
			tlsLife(t, func(t *testing.T, w *fixture, p *process) {
				w.cloud.AddFault(simulator.Fault{Match: "* /v1/secrets*", Kind: simulator.Hang})
				w.change("shop", func(s *v1.Service) { delete(s.Annotations, prefix+"port.443.tls-secrets") })
				if pass(time.Minute); restart {
					p.end()
					p = w.start()
				}
				for i := 0; i < 6 && !t.Failed(); i++ {
					w.cloud.DeleteLoadBalancer(w.balancer("shop").ID)
					w.within(90*time.Second, "the recreation begins", func() bool { return len(w.cloud.LoadBalancers()) > 0 })
					pass(time.Minute)
				}
				w.cloud.ClearFaults()
				if pass(15 * time.Minute); len(w.stored()) > 0 {
					t.Errorf("got certificates %q after Barbican has recovered, want none", w.stored())
				}
				p.end()
			})
		})
	}
}

// slowResponses delays the responses to the requests with a part of their path. The service acts at once.
func slowResponses(w *fixture, pathPart string, delay time.Duration) {
	w.through = func(next http.RoundTripper) http.RoundTripper { return slowTransport{next, pathPart, delay} }
}

type slowTransport struct {
	next     http.RoundTripper
	pathPart string
	delay    time.Duration
}

func (s slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.next.RoundTrip(r)
	if err == nil && strings.Contains(r.URL.Path, s.pathPart) && poll.Sleep(r.Context(), s.delay) != nil {
		return nil, errors.Join(r.Context().Err(), response.Body.Close())
	}
	return response, err
}

func TestSlowBarbican_ServiceIsDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		slowResponses(w, "/v1/secrets", 20*time.Second)
		w.issue("web", year)
		w.issue("api", year)
		p := w.start()
		w.service("shop", secured("web, api"), tcp(80), tcp(443))
		w.settle(5 * time.Minute)
		w.delete("shop")
		w.within(5*time.Minute, "the Service is deleted", func() bool { return w.get("shop") == nil && len(w.stored()) == 0 })
		p.end()
		pass(10 * time.Minute)
	})
}

func TestSlowBarbican_UnusedCertificatesAreDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		slowResponses(w, "/v1/secrets", 20*time.Second)
		w.issue("web", year)
		w.issue("api", year)
		p := w.start()
		w.service("shop", secured("web, api"), tcp(80), tcp(443))
		w.settle(5 * time.Minute)
		w.change("shop", func(s *v1.Service) { delete(s.Annotations, prefix+"port.443.tls-secrets") })
		w.within(15*time.Minute, "the certificates are deleted", func() bool { return len(w.stored()) == 0 })
		p.end()
		pass(10 * time.Minute)
	})
}

// A request waits 20 seconds for a worker of Barbican, and is dropped if its client gives up before that.
func TestQueuedBarbican_CertificatesAreDeleted(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*fixture)
		left   int
	}{
		"the Service is deleted": {func(w *fixture) { w.delete("shop"); w.settle(3 * time.Minute) }, 0},
		"a Secret is renewed":    {func(w *fixture) { w.issue("web", year); pass(15 * time.Minute) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			tlsLife(t, func(t *testing.T, w *fixture, p *process) {
				w.cloud.SetLatency(simulator.LatencyProfile{Calls: map[string]time.Duration{"* /v1/secrets*": 20 * time.Second}})
				if test.change(w); len(w.stored()) != test.left {
					t.Errorf("got the certificates %q, want %d", w.stored(), test.left)
				}
				p.end()
				pass(time.Minute) // a request outlasts its caller
			})
		})
	}
}

// TLS is turned off during an outage of Barbican, and turned on again after it.
func TestSlowBarbican_EarlierFailureIsNotReported(t *testing.T) {
	for outage := 5 * time.Minute; outage <= 12*time.Minute; outage += 20 * time.Second {
		tlsLife(t, func(t *testing.T, w *fixture, p *process) {
			w.cloud.AddFault(simulator.Fault{Match: "* /v1/secrets*", Kind: simulator.Hang})
			w.change("shop", func(s *v1.Service) { delete(s.Annotations, prefix+"port.443.tls-secrets") })
			pass(outage)
			w.cloud.ClearFaults()
			pass(95 * time.Second) // no request hangs any longer
			p.said()
			w.change("shop", secured("web, api"))
			w.within(20*time.Second, "the certificates are served", func() bool { return len(w.refs("shop")) == 2 })
			if got := containing(p.said(), "CertificateNotUsed"); len(got) > 0 {
				t.Errorf("after an outage of %v: got %q, want no warning", outage, got)
			}
			p.end()
		})
	}
}

// The first listing has the certificate, and the Service is deleted before a resync gets that result.
func TestSlowBarbican_DeletedCertificateIsNoOrphan(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		log := w.recordLog()
		slowResponses(w, "/v1/secrets", 2*time.Second)
		w.issue("web", year)
		p := w.start()
		w.service("shop", secured("web"), tcp(80), tcp(443))
		pass(time.Minute)
		w.delete("shop")
		pass(10 * time.Minute)
		if got := containing(log(), "has no Service"); len(got) > 0 {
			t.Errorf("got %q with %d certificates in Barbican", got, len(w.stored()))
		}
		p.end()
	})
}

func TestSlowNeutron_OptionalListIsRefreshed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0, configured("internal-lb=true"))
		outside := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "outside", External: true, Subnets: []string{"198.51.100.0/24", "2001:db8:e::/64"}})
		w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "global", Subnets: []string{"10.7.0.0/16", "2001:db8:7::/64"}})
		w.cloud.AddRouter(simulator.RouterSpec{Name: "both", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: outside.ID})
		w.join(0)
		slowResponses(w, "/v2.0/networks", 6*time.Second)
		p := w.start()
		w.service("six", onlySix)
		w.settle(3 * time.Minute)
		w.cloud.AddNetwork(simulator.NetworkSpec{Name: "clients", Subnets: []string{"2001:db8:8::/64"}})
		pass(time.Hour)
		w.checkAllowed(80, "2001:db8:7::/64 2001:db8:8::/64 fc00::/7")
		p.end()
		pass(10 * time.Minute)
	})
}

func TestSlowBarbican_DoesNotDelayShutdown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.issue("web", year)
		w.cloud.AddFault(simulator.Fault{Match: "GET /v1/secrets*", Kind: simulator.Hang})
		p := w.start()
		w.service("shop", secured("web"), tcp(443))
		pass(10 * time.Second)
		began := time.Now()
		if p.end(); time.Since(began) > time.Minute {
			t.Errorf("the controller stopped after %v, want a minute at most", time.Since(began))
		}
		pass(10 * time.Minute) // a request outlasts its caller
	})
}
