package loadbalancer_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// withheldAffinityTimeout creates the Service web as 0.8.0 can leave it: it requests a timeout of 60 seconds, and its UDP
// pool has session affinity without a timeout. No process is running afterwards.
func (f *fixture) withheldAffinityTimeout() {
	p := f.start()
	f.service("web", func(s *v1.Service) { s.Spec.SessionAffinity = v1.ServiceAffinityClientIP }, udp(53))
	f.settle(5 * time.Minute)
	p.end()
	f.change("web", func(s *v1.Service) {
		s.Spec.SessionAffinityConfig = &v1.SessionAffinityConfig{ClientIP: &v1.ClientIPConfig{TimeoutSeconds: new(int32(60))}}
	})
	f.cloud.ResetCalls()
}

func TestAffinityTimeout_AddedInPlace(t *testing.T) {
	for _, version := range []string{"2.4", "2.30"} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2)
			w.cloud.SetOctaviaVersion(version)
			w.withheldAffinityTimeout()
			defer w.start().end()
			pass(10 * time.Minute)
			if got := w.writes(); len(got) != 1 {
				t.Errorf("%s: got the writes %q, want one update of the pool", version, got)
			}
			client, _ := w.client()
			pools, err := client.Pools(t.Context(), w.balancer("web").ID)
			if err != nil {
				t.Fatal(err)
			}
			if got := pools[0].Settings.Persistence; got.Timeout != 60 {
				t.Errorf("%s: got %+v, want a timeout of 60 seconds", version, got)
			}
		})
	}
}

func TestAffinityTimeout_RefusalKeepsTheServiceWorking(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.withheldAffinityTimeout()
		before, address := w.balancer("web").Pools[0], w.shows("web")
		w.cloud.AddFault(simulator.Fault{
			Match: "PUT /v2/lbaas/pools/{id}", Kind: simulator.FailBefore, Status: http.StatusBadRequest,
			Message: "persistence_timeout and persistence_granularity is only for UDP protocol pools.",
		})
		defer w.start().end()
		pass(5 * time.Minute)
		w.join(2)
		pass(5 * time.Minute)
		after := w.balancer("web").Pools[0]
		if after.ID != before.ID || after.Persistence != before.Persistence || len(after.Members) != 3 || w.shows("web") != address {
			t.Errorf("got the pool %+v at %s, want the same pool with three members at %s", after, w.shows("web"), address)
		}
		if got := fmt.Sprint(w.get("web").Status.Conditions); !strings.Contains(got, "persistence_timeout") {
			t.Errorf("got the conditions %s, want Octavia's refusal", got)
		}
	})
}
