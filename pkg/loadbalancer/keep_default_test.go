package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
)

func TestKeepFloatingIP_DefaultInConfig(t *testing.T) {
	for name, leave := range map[string]func(*fixture){
		"deleted":      func(w *fixture) { w.delete("web") },
		"another type": func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort }) },
		"internal":     func(w *fixture) { w.change("web", internal) },
	} {
		for annotation, want := range map[string]bool{"": true, "false": false} {
			t.Run(name+"/"+annotation, func(t *testing.T) {
				life(t, 1, []string{"keep-floatingip=true"}, annotate("keep-floatingip", annotation), func(t *testing.T, w *fixture, _ *process) {
					address := w.shows("web")
					// cleanup and handover read the request from the description.
					if got := owner.HasKeepRequest(w.cloud.FloatingIPs()[0].Description); got != want {
						t.Errorf("the description has the request: %t, want %t", got, want)
					}
					leave(w)
					pass(3 * time.Minute)
					if ips := w.cloud.FloatingIPs(); (len(ips) == 1 && ips[0].PortID == "") != want {
						t.Fatalf("got the floating IPs %+v, want one that is kept: %t", ips, want)
					}
					if w.get("web") != nil {
						w.delete("web")
						pass(3 * time.Minute)
					}
					w.service("web", nil)
					w.settle(3 * time.Minute)
					if got := w.shows("web"); want && got != address {
						t.Errorf("the new Service got %s, want %s", got, address)
					}
				})
			})
		}
	}
}
