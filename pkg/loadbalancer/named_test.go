package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// A load balancer to share may be named in any spelling of its id.
func TestLoadBalancerID_UpperCase(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		id := w.balancer("web").ID
		w.service("api", func(s *v1.Service) { s.Annotations[idKey] = " " + strings.ToUpper(id) }, tcp(81))
		w.service("none", func(s *v1.Service) { s.Annotations[idKey] = " " }, tcp(82))
		w.settle(2 * time.Minute)
		if got := len(w.balancer("web").Listeners); got != 2 {
			t.Errorf("got %d listeners, want 2", got)
		}
	})
}

// The user names a load balancer while the Service's own is being created.
func TestLoadBalancerID_SetDuringReconcile(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		shared := w.balancer("web").ID
		w.service("api", nil, tcp(81))
		pass(10 * time.Second)
		w.change("api", func(s *v1.Service) { s.Annotations[idKey] = shared })
		pass(2 * time.Minute)
		if got := w.get("api").Annotations[idKey]; got != shared {
			t.Errorf("the Service names %s, want %s as the user wrote", got, shared)
		}
		if all := w.cloud.LoadBalancers(); len(all) != 1 || len(all[0].Listeners) != 2 {
			t.Errorf("got %+v, want one load balancer with two listeners", all)
		}
	})
}
