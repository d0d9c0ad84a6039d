package loadbalancer_test

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/readiness"
)

// A port that waits for its first certificate has no pool. The pods may be what gets the certificate.
func TestGate_PortWithoutCertificate(t *testing.T) {
	for name, ports := range map[string][]v1.ServicePort{"beside another": {tcp(80), tcp(443)}, "alone": {tcp(443)}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1)
				p := w.start()
				defer p.end()
				w.addPod("web-a", "10.244.0.2", readiness.Gate)
				w.service("web", func(s *v1.Service) {
					servesWeb(s)
					secured("web")(s)
				}, ports...)
				w.neverReady("web-a", 15*time.Second) // the load balancer is being created
				pass(time.Minute)
				if !slices.Contains(w.kubernetesFollows(), "web-a") {
					t.Errorf("web-a is not ready: %q", p.said())
				}
			})
		})
	}
}
