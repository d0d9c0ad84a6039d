package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// A Service leaves a shared load balancer, which serves it until its own one is created, and another joins meanwhile.
// The tag of the new Service stays: it shows, when the owner is deleted, that the load balancer is still in use.
func TestSharing_LeaveWhileJoining(t *testing.T) {
	for _, tt := range []struct{ create, later time.Duration }{
		{20 * time.Second, time.Second}, {20 * time.Second, 10 * time.Second}, {3 * time.Minute, 10 * time.Second},
	} {
		create, later := tt.create, tt.later
		t.Run(fmt.Sprintf("%s of %s", later, create), func(t *testing.T) {
			life(t, 2, []string{"max-shared-lb=3"}, nil, func(t *testing.T, w *fixture, p *process) {
				w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: create, Update: 2 * time.Second, Delete: 5 * time.Second})
				shared := w.balancer("web").ID
				w.share("api", nil, tcp(81))
				w.settle(time.Minute)
				w.change("api", func(s *v1.Service) { delete(s.Annotations, idKey) })
				pass(later)
				w.share("late", nil, tcp(82))
				pass(create - 2*time.Second - later)
				serves := func(port int) bool {
					return slices.ContainsFunc(w.cloud.LoadBalancer(shared).Listeners, func(l simulator.ListenerState) bool { return l.Port == port })
				}
				if !serves(81) {
					t.Error("the Service that leaves is not served while its own load balancer is being made")
				}
				pass(30 * time.Second)
				tags := w.cloud.LoadBalancer(shared).Tags
				has := func(name string) bool {
					return slices.ContainsFunc(tags, func(tag string) bool { return strings.HasSuffix(tag, "_"+name) })
				}
				if has("api") || !has("late") || serves(81) || !serves(82) {
					t.Errorf("after one left and one came the tags are %v", tags)
				}
				w.delete("web")
				pass(time.Minute)
				if b := w.cloud.LoadBalancer(shared); len(b.Listeners) != 1 || !serves(82) {
					t.Errorf("after the owner left, too, the one that came is served by %+v", b.Listeners)
				}
				if wrong := w.flaw("api"); wrong != "" {
					t.Error(wrong)
				}
			})
		})
	}
}

// A shared load balancer in ERROR has traffic, and cannot be replaced. Its Services say so, and are deleted together.
func TestSharing_ErrorStatus(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		shared := w.balancer("web").ID
		w.cloud.SetLoadBalancerStatus(shared, "ERROR")
		w.cloud.FailLoadBalancerCreates(1000)
		pass(7 * time.Minute)
		for _, name := range []string{"web", "api"} {
			_, err := p.controller.EnsureLoadBalancer(t.Context(), clusterName, w.get(name), nil)
			for _, want := range []string{"accepts connections", replacementGuide} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: got %v, want %q in it", name, err, want)
				}
			}
		}
		w.delete("api")
		pass(time.Minute)
		if w.get("api") == nil || w.cloud.LoadBalancer(shared).ID == "" {
			t.Error("one of two went, and the load balancer with it")
		}
		w.delete("web")
		w.settle(10 * time.Minute)
		if balancers, ips := w.cloud.LoadBalancers(), w.cloud.FloatingIPs(); len(balancers)+len(ips) > 0 {
			t.Errorf("left over: %+v %+v", balancers, ips)
		}
	})
}

func TestSharing_ErrorDeletedManually(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "ERROR")
		pass(7 * time.Minute)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(7 * time.Minute)
		if b := w.balancer("web"); len(b.Listeners) != 2 || spec.BalancerID(w.get("api")) != b.ID || w.shows("api") != w.shows("web") {
			t.Errorf("both are to be on the owner's new load balancer: %d listeners, api has %v", len(b.Listeners), w.get("api").Annotations)
		}
	})
}

// A Service moves off a shared load balancer in ERROR: the others get it repaired, and its parts there are removed
// after that.
func TestSharing_LeaveInError(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		shared := w.balancer("web").ID
		w.cloud.SetLoadBalancerStatus(shared, "ERROR")
		w.change("api", func(s *v1.Service) { delete(s.Annotations, idKey) })
		pass(2 * time.Minute)
		if wrong := w.flaw("api"); wrong != "" {
			t.Errorf("while the one that it left is in ERROR: %s", wrong)
		}
		pass(7 * time.Minute)
		if b := w.balancer("web"); len(b.Listeners) != 1 || len(b.Pools) != 1 {
			t.Errorf("once it was repaired there are %d listeners and %d pools, want those of web alone", len(b.Listeners), len(b.Pools))
		}
	})
}

// A Service that shares an internal load balancer stays internal after it has temporarily had another type: the id is
// the user's intent.
func TestSharing_FoundAgain(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, p *process) {
		shared := w.balancer("web").ID
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.change("api", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP })
		w.settle(time.Minute)
		w.change("api", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeLoadBalancer })
		w.settle(time.Minute)
		if id := w.get("api").Annotations[idKey]; id != shared || len(w.cloud.FloatingIPs()) > 0 {
			t.Errorf("it has load balancer %s and the project %d floating IPs, want %s and none", id, len(w.cloud.FloatingIPs()), shared)
		}
	})
}
