package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// TestCreateBackoff_Refused: Octavia leaves the VIP port of every
// refused create behind, so a Service that names a secret which does not exist
// would fill the project with ports.
func TestCreateBackoff_Refused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		container := func(ref string) func(*v1.Service) {
			return func(s *v1.Service) { s.Annotations = map[string]string{prefix + "default-tls-container-ref": ref} }
		}
		w.service("web", container("http://openstack.simulator/key-manager/v1/secrets/00000000-0000-4000-8000-000000000000"), tcp(443))
		pass(2 * time.Hour)
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got != 1 {
			t.Errorf("got %d requests for a load balancer, want one without the listener", got)
		}
		if got := w.cloud.Count("POST /v2/lbaas/listeners"); got < 3 || got > 9 {
			t.Errorf("asked %d times in two hours", got)
		}
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		w.settle(3 * time.Minute)
		if flaw := w.flaw("web"); flaw != "" {
			t.Error(flaw)
		}
	})
}

// TestCreateBackoff_EndsWithCause: a refused request is retried automatically.
func TestCreateBackoff_EndsWithCause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Times: 3, Kind: simulator.FailBefore, Status: 400, Message: "no"})
		w.service("web", nil)
		pass(2 * time.Minute)
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got != 3 {
			t.Errorf("asked %d times in two minutes, want once with listeners and twice without", got)
		}
		w.settle(30 * time.Minute)
		if flaw := w.flaw("web"); flaw != "" {
			t.Error(flaw)
		}
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got != 4 {
			t.Errorf("asked %d times, want four", got)
		}
	})
}

// TestCreateBackoff_ImpossibleAddress: a network or subnet that the user names and that does not exist will
// not exist at the next attempt either.
func TestCreateBackoff_ImpossibleAddress(t *testing.T) {
	for _, annotation := range []string{"floating-network-id", "floating-subnet-id"} {
		t.Run(annotation, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				p := w.start()
				w.service("web", annotate(annotation, "00000000-0000-4000-8000-000000000000"))
				pass(time.Minute)
				if got := w.cloud.Count("POST /v2.0/floatingips"); got < 1 || got > 4 {
					t.Errorf("asked %d times in a minute", got)
				}
				w.change("web", func(s *v1.Service) { s.Annotations = nil })
				w.settle(3 * time.Minute)
				if flaw := w.flaw("web"); flaw != "" {
					t.Error(flaw)
				}
				p.end()
			})
		})
	}
}

// TestCreateBackoff_FullQuota: Octavia leaves the VIP port behind here, too.
func TestCreateBackoff_FullQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.SetLoadBalancerQuota("", "listener", 0)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		pass(2 * time.Hour)
		if got := w.cloud.Count("POST /v2/lbaas/listeners"); got < 20 || got > 30 {
			t.Errorf("asked %d times in two hours, want every five minutes", got)
		}
		w.cloud.SetLoadBalancerQuota("", "listener", -1)
		w.settle(7 * time.Minute)
	})
}
