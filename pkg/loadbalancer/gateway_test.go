package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// A Gateway controller may add port 443 only when its certificate exists.
func TestGateway_AnnotationForLaterPort(t *testing.T) {
	life(t, 1, nil, nil, func(_ *testing.T, w *fixture, p *process) {
		for name, value := range map[string]string{
			"timeout-client-data": "600000", "connection-limit": "10", "lb-method": "SOURCE_IP", "enable-health-monitor": "true", "health-monitor-delay": "5",
		} {
			w.service(name, annotate("port.443."+name, value), tcp(80))
			w.settle(time.Minute)
			w.wantCondition(name, "True Served", "")
			p.wantEventWith("UnknownAnnotation", name, `no port "443"`)
		}
		for name, value := range map[string]string{"tls-secrets": "web", "protocol": "http", "proxy-protocol": "v2", "x-forwarded-for": "true", "hsts-max-age": "60"} {
			w.service(name, annotate("port.443."+name, value), tcp(80))
			pass(10 * time.Second)
			w.wantCondition(name, "False Invalid", "has no port")
		}
	})
}

func TestGateway_TakesOverAddress(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, p *process) {
		address := w.shows("web")
		w.service("gateway", func(s *v1.Service) { s.Spec.ExternalIPs = []string{address} })
		w.settle(time.Minute)
		p.wantEventWith("ExternalIPsIgnored", address, prefix+"load-balancer-ip")
		pass(2 * time.Hour)
		w.change("web", annotate("keep-floatingip", "true"))
		w.change("gateway", annotate("load-balancer-ip", address))
		pass(time.Minute)
		w.wantServedAt(address, "web")
		w.delete("web")
		pass(time.Minute)
		w.wantServedAt(address, "gateway")
		if p.heard("ExternalIPsIgnored") {
			t.Error("the warning was repeated")
		}
	})
}
