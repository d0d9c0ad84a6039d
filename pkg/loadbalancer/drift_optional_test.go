package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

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

func TestDrift_ReplacedWhileStatisticsHang(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		old := w.balancer("web")
		w.cloud.AddFault(simulator.Fault{Match: "GET */stats", Kind: simulator.Hang})
		w.cloud.SetLoadBalancerStatus(old.ID, "ERROR")
		w.cloud.SetLoadBalancerOperatingStatus(old.ID, "OFFLINE")
		w.within(3*time.Minute, "the floating IP moves", func() bool { return w.cloud.FloatingIPs()[0].PortID != old.VIPPortID })
	})
}
