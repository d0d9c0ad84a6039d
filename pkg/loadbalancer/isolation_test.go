package loadbalancer_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// applyInStaging applies the manifest of shop/web in the namespace staging, as `kubectl get -o yaml` prints it: with its
// annotations, without its status.
func (f *fixture) applyInStaging(change func(*v1.Service)) {
	f.t.Helper()
	from := f.get("web")
	s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "staging", Name: "web", Annotations: maps.Clone(from.Annotations)}, Spec: *from.Spec.DeepCopy()}
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].NodePort += 1000
	}
	change(s)
	kubetest.Create(f.t, f.kube.CoreV1().Services("staging"), s)
}

// stagingShows is the address of staging/web, or "".
func (f *fixture) stagingShows() string {
	for _, ingress := range kubetest.Get(f.t, f.kube.CoreV1().Services("staging"), "web").Status.LoadBalancer.Ingress {
		return ingress.IP
	}
	return ""
}

// Source: https://github.com/velero-io/velero/issues/1592
func TestIsolation_CopyGetsItsOwnLoadBalancer(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		address, tags := w.shows("web"), w.balancer("web").Tags
		w.applyInStaging(func(*v1.Service) {})
		pass(2 * time.Minute)
		if own := w.stagingShows(); own == "" || own == address || !slices.Equal(w.balancer("web").Tags, tags) {
			t.Errorf("the copy shows %q beside %s; the original has the tags %v", own, address, w.balancer("web").Tags)
		}
		w.delete("web")
		w.collecting(time.Minute)
		if w.stagingShows() == address || len(w.cloud.LoadBalancers()) != 1 {
			t.Errorf("the copy shows %s, and %d load balancers are left", w.stagingShows(), len(w.cloud.LoadBalancers()))
		}
	})
}

func TestIsolation_RefusedServiceHoldsNothing(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(80))
		pass(time.Minute)
		w.readOnly()
		w.change("web", internal)
		if pass(time.Minute); w.publicPort(80) {
			t.Error("the owner cannot become internal")
		}
	})
}

// When a shared load balancer is deleted, its Services meet again at the same address. Their repairs race.
// Source: https://github.com/kubernetes/cloud-provider-openstack/issues/2207
func TestIsolation_SharedLoadBalancerIsDeleted(t *testing.T) {
	for range 5 {
		for _, public := range []bool{true, false} {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1)
				address, both := "10.0.9.9", internal
				if public {
					address, both = w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address, becomeExternal
				}
				defer w.start().end()
				w.service("web", func(s *v1.Service) {
					both(s)
					s.Spec.LoadBalancerIP = address
				})
				w.settle(time.Minute)
				w.share("api", both, tcp(81))
				w.settle(time.Minute)
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				pass(2 * time.Minute)
				if got := len(w.balancer("web").Listeners); got != 2 || w.shows("web") != address || w.shows("api") != address {
					t.Errorf("%d listeners; the owner shows %s and the guest %s, want both at %s", got, w.shows("web"), w.shows("api"), address)
				}
			})
		}
	}
}

// Without their owner, one guest recreates an internal load balancer, and the other follows it there.
func TestIsolation_InternalGuestsStayTogether(t *testing.T) {
	life(t, 1, []string{"max-shared-lb=3"}, internal, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", internal, tcp(81))
		w.share("db", internal, tcp(82))
		w.settle(time.Minute)
		shared := w.balancer("web")
		w.delete("web")
		pass(2 * time.Minute)
		w.cloud.DeleteLoadBalancer(shared.ID)
		pass(5 * time.Minute)
		if got := len(w.balancer("api").Listeners); got != 2 || w.shows("api") != shared.VIPAddress || w.shows("db") != shared.VIPAddress {
			t.Errorf("%d listeners; the guests show %s and %s, want both at %s", got, w.shows("api"), w.shows("db"), shared.VIPAddress)
		}
	})
}

// A kept floating IP moves to whoever asks for it, unless the operator confines it to its namespace.
func TestIsolation_KeptFloatingIP(t *testing.T) {
	for conf, moves := range map[string]bool{"": true, "restrict=addresses": false} {
		life(t, 1, []string{conf}, annotate("keep-floatingip", "true"), func(t *testing.T, w *fixture, _ *process) {
			kept := w.shows("web")
			w.applyInStaging(func(s *v1.Service) { s.Annotations, s.Spec.LoadBalancerIP = nil, kept })
			pass(time.Minute)
			w.delete("web")
			w.collecting(2 * time.Minute)
			if got := w.stagingShows(); (got == kept) != moves {
				t.Errorf("%q: staging/web shows %q; %s was kept for shop/web", conf, got, kept)
			}
		})
	}
}

func TestIsolation_SharingAcrossNamespaces(t *testing.T) {
	for conf, shares := range map[string]bool{"": true, "restrict=sharing": false} {
		life(t, 1, []string{conf}, nil, func(t *testing.T, w *fixture, _ *process) {
			address := w.shows("web")
			w.applyInStaging(func(s *v1.Service) {
				s.Annotations, s.Spec.Ports = map[string]string{idKey: w.balancer("web").ID}, []v1.ServicePort{tcp(81)}
			})
			pass(time.Minute)
			if got := w.stagingShows(); (got == address) != shares || !shares && len(w.writes()) > 0 {
				t.Errorf("%q: staging/web shows %q after %q", conf, got, w.writes())
			}
		})
	}
}

func TestIsolation_CertificateOfAnotherNamespace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.issue("web", year)
		defer w.start().end()
		w.service("web", secured("web"), tcp(443))
		w.settle(time.Minute)
		w.applyInStaging(func(s *v1.Service) {
			s.Annotations = map[string]string{prefix + "default-tls-container-ref": w.refs("web")[0]}
		})
		pass(2 * time.Minute)
		if got := len(w.cloud.LoadBalancers()); got != 1 {
			t.Errorf("got %d load balancers: staging/web serves the key of Secret shop/web", got)
		}
	})
}

// Octavia leaves a VIP port behind for each create that it refuses. A Service that stays wrong does not use up the ports
// of all.
func TestIsolation_RefusedListenerLeavesNoPorts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		defer w.start().end()
		unreadable := simulator.Endpoint + w.cloud.AddSecret("web", []byte("PEM in place of PKCS#12"))
		w.service("web", annotate("port.443.default-tls-container-ref", unreadable), tcp(80), tcp(443))
		pass(time.Minute)
		ports := len(w.cloud.Ports())
		pass(2 * time.Hour)
		if got := len(w.cloud.Ports()); got != ports || w.cloud.Count("POST /v2/lbaas/loadbalancers") != 1 {
			t.Errorf("%d ports became %d", ports, got)
		}
		if _, public, _ := w.listenerAt(80); public == "" || public != w.shows("web") || !strings.Contains(strings.Join(w.told(), "\n"), "TCP/443") {
			t.Errorf("port 80 is at %q, the Service shows %q; warnings: %q", public, w.shows("web"), w.told())
		}
	})
}

// kubernetes/cloud-provider-openstack lets a cluster share the load balancer of another. Its Service may have the name of
// ours.
func TestIsolation_NamesakeOfAnotherCluster(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		const theirs = "kube_service_green_shop_web"
		client, _ := w.client()
		id := w.balancer("web").ID
		pool, err := client.CreatePool(t.Context(), id, tree.Pool{Name: "pool_0_" + theirs, Protocol: tree.TCP, Settings: tree.PoolSettings{Method: new("ROUND_ROBIN")}})
		if pass(3 * time.Second); err == nil {
			err = client.SetMembers(t.Context(), pool.ID, []tree.Member{{Target: tree.Target{Address: "10.0.7.7", Port: 30081}}})
		}
		if pass(3 * time.Second); err == nil {
			_, err = client.CreateListener(t.Context(), id, pool.ID, tree.Listener{Name: "listener_0_" + theirs, Tags: []string{theirs}, Protocol: tree.TCP, Port: 81})
		}
		if err != nil {
			t.Fatal(err)
		}
		w.cloud.ResetCalls()
		pass(2 * time.Minute)
		w.readOnly()
	})
}
