package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer"
	simulator "underlay/sandbox/openstack"
)

func ofType(kind v1.ServiceType) func(*v1.Service) { return func(s *v1.Service) { s.Spec.Type = kind } }

func (f *fixture) wantNothingDeleted() {
	f.t.Helper()
	if deleted := containing(f.writes(), "DELETE"); len(deleted) > 0 {
		f.t.Fatalf("want nothing deleted, got:\n%s", strings.Join(deleted, "\n"))
	}
}

// The process that saw the mistake decides as a new process does.
func TestEnding_TypeChangedBackDeletesNothing(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		for _, restart := range []bool{true, false} {
			t.Run(fmt.Sprintf("loadBalancerIP=%t, restart=%t", pinned, restart), func(t *testing.T) {
				life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
					address := w.shows("web")
					w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Minute, Delete: 5 * time.Second})
					w.join(2) // Octavia is busy for two minutes
					pass(5 * time.Second)
					w.change("web", ofType(v1.ServiceTypeNodePort))
					pass(20 * time.Second)
					w.change("web", func(s *v1.Service) {
						s.Spec.Type = v1.ServiceTypeLoadBalancer
						if pinned {
							s.Spec.LoadBalancerIP = address
						}
					})
					if restart {
						p.end()
						defer w.start().end()
					}
					pass(15 * time.Minute)
					w.wantNothingDeleted()
					if s := w.get("web"); w.shows("web") != address || !helpers.HasLBFinalizer(s) {
						t.Errorf("want %s and the finalizer, got %+v and %q", address, s.Status, s.Finalizers)
					}
				})
			})
		}
	}
}

// Octavia is already deleting the load balancer.
func TestEnding_TypeChangedBackKeepsTheAddress(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		for _, adopted := range []bool{false, true} {
			t.Run(fmt.Sprintf("loadBalancerIP=%t, adopted=%t", pinned, adopted), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 2)
					if adopted {
						w.upstreamBalancer(true)
					} else {
						w.service("web", nil)
					}
					defer w.start().end()
					pass(3 * time.Minute)
					ip := w.floatingIP("web")
					w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 30 * time.Second})
					w.change("web", ofType(v1.ServiceTypeNodePort))
					pass(15 * time.Second)
					w.change("web", func(s *v1.Service) {
						s.Spec.Type = v1.ServiceTypeLoadBalancer
						if pinned {
							s.Spec.LoadBalancerIP = ip.Address
						}
					})
					pass(10 * time.Minute)
					if got := w.floatingIP("web"); got.ID != ip.ID || w.shows("web") != ip.Address {
						t.Errorf("got the floating IP %+v, want %+v", got, ip)
					}
				})
			})
		}
	}
}

// The process outlives a restore of etcd, and the Service is applied again later.
func TestEnding_LostServiceFindsItsAddress(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Hour} {
		t.Run(gap.String(), func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				address := w.shows("web")
				w.lose("web")
				pass(gap)
				w.service("web", nil)
				pass(5 * time.Minute)
				w.wantNothingDeleted()
				if wrong := w.flaw("web"); wrong != "" || w.shows("web") != address {
					t.Errorf("want the Service at %s again: %s", address, wrong)
				}
			})
		})
	}
}

// etcd is restored while the deletion of a Service waits for Octavia.
func TestEnding_RestoredServiceStopsItsRemoval(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		backup, address := w.get("web"), w.shows("web")
		w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "PENDING_UPDATE")
		pass(time.Minute)
		w.delete("web")
		pass(10 * time.Second)
		if err := w.kube.Tracker().Update(v1.SchemeGroupVersion.WithResource("services"), backup, "shop"); err != nil {
			t.Fatal(err)
		}
		w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "ACTIVE")
		pass(5 * time.Minute)
		w.wantNothingDeleted()
		if wrong := w.flaw("web"); wrong != "" || w.shows("web") != address {
			t.Errorf("want the Service at %s: %s", address, wrong)
		}
	})
}

// What an informer gets from a new list, which the fake API server never makes it read.
func TestEnding_NewListProvesNoEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		// relist returns the new list, and tells the handler.
		relist  func(last *v1.Service, h cache.ResourceEventHandler) []*v1.Service
		deleted bool
	}{
		"it is missing": {relist: func(last *v1.Service, h cache.ResourceEventHandler) []*v1.Service {
			last.Finalizers = nil
			h.OnDelete(cache.DeletedFinalStateUnknown{Key: "shop/web", Obj: last})
			return nil
		}},
		"it is missing, and was being deleted": {deleted: true, relist: func(last *v1.Service, h cache.ResourceEventHandler) []*v1.Service {
			last.DeletionTimestamp = &last.CreationTimestamp
			h.OnDelete(cache.DeletedFinalStateUnknown{Key: "shop/web", Obj: last})
			return nil
		}},
		"it has the type that it had at the backup": {relist: func(last *v1.Service, _ cache.ResourceEventHandler) []*v1.Service {
			last.Spec.Type, last.ResourceVersion = v1.ServiceTypeClusterIP, "1"
			return []*v1.Service{last}
		}},
		"it has got another type": {deleted: true, relist: func(last *v1.Service, _ cache.ResourceEventHandler) []*v1.Service {
			last.Spec.Type, last.ResourceVersion = v1.ServiceTypeClusterIP, "1000000"
			return []*v1.Service{last}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.service("web", func(s *v1.Service) { s.Finalizers = []string{helpers.LoadBalancerCleanupFinalizer} })
				var listed atomic.Pointer[[]*v1.Service]
				listed.Store(&[]*v1.Service{w.get("web")})
				client, cfg := w.client()
				nodes := lists.Pointers(w.nodes())
				c := loadbalancer.New(client, w.kube, w.identity, func() []*v1.Node { return nodes },
					func() []*v1.Service { return slices.Clone(*listed.Load()) }, loadbalancer.Options{Config: cfg.LoadBalancer, ClusterName: clusterName})
				go c.Run(t.Context())
				if _, err := c.EnsureLoadBalancer(t.Context(), clusterName, w.get("web"), nil); err != nil {
					t.Fatal(err)
				}
				listed.Store(new(tt.relist(w.get("web"), c.ServiceHandler())))
				pass(5 * time.Minute)
				if got := len(w.cloud.FloatingIPs()) == 0; got != tt.deleted {
					t.Errorf("the floating IP was released: got %t, want %t", got, tt.deleted)
				}
			})
		})
	}
}
