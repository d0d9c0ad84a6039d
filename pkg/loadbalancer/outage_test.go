package loadbalancer_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// collecting lets time pass in which deleted Services go.
func (f *fixture) collecting(d time.Duration) {
	f.t.Helper()
	pass(d)
}

// TestOutage_ServingNotDeleted: load balancers in ERROR may go on serving, and an
// Octavia that cannot build any is no reason to delete them.
func TestOutage_ServingNotDeleted(t *testing.T) {
	skip.Slow(t)
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		var old []string
		for i := range 4 {
			w.service(fmt.Sprintf("web-%d", i), nil)
		}
		w.settle(3 * time.Minute)
		for _, b := range w.cloud.LoadBalancers() {
			old = append(old, b.ID)
			w.cloud.SetLoadBalancerStatus(b.ID, "ERROR")
		}
		w.cloud.FailLoadBalancerCreates(1000)
		w.join(2) // which all of them lack
		pass(5 * time.Hour)
		left := 0
		for _, b := range w.cloud.LoadBalancers() {
			if slices.Contains(old, b.ID) {
				left++
			}
		}
		if left < len(old)-2 {
			t.Errorf("of %d load balancers that served %d are left", len(old), left)
		}
		w.cloud.FailLoadBalancerCreates(0)
		w.service("new", nil) // Octavia is seen to work again
		pass(30 * time.Minute)
		for _, name := range []string{"web", "web-0", "web-1", "web-2", "web-3", "new"} {
			if wrong := w.flaw(name); wrong != "" {
				t.Errorf("%s: %s", name, wrong)
			}
		}
	})
}

// TestOutage_CreateBeforeRestart: its Service is deleted before Octavia shows the
// load balancer.
func TestOutage_CreateBeforeRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		slow := &slowOctavia{w: w, took: 100 * time.Second, port: simulator.PortSpec{
			Name: "octavia-lb-7e8adc77-0000-4000-8000-000000000001", DeviceID: "lb-7e8adc77-0000-4000-8000-000000000001", DeviceOwner: "Octavia",
		}}
		w.through = func(next http.RoundTripper) http.RoundTripper {
			slow.next = next
			return slow
		}
		p := w.start()
		w.service("web", nil)
		pass(5 * time.Second)
		p.end()
		w.delete("web")
		p = w.start()
		w.collecting(15 * time.Minute)
		if left := w.cloud.LoadBalancers(); len(left) > 0 || w.get("web") != nil {
			t.Errorf("left over: %+v, and the Service: %v", left, w.get("web") != nil)
		}
		p.end()
	})
}

// TestDeletion_PartsOnUserLoadBalancer, or not before them: one in ERROR refuses
// every change.
func TestDeletion_PartsOnUserLoadBalancer(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		shared := w.cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0]}).ID
		w.service("api", func(s *v1.Service) { s.Annotations[idKey] = shared }, tcp(81))
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerStatus(shared, "ERROR")
		w.delete("api")
		w.collecting(10 * time.Minute)
		if w.get("api") == nil {
			t.Error("the Service is gone, and its listener is not")
		}
		w.cloud.SetLoadBalancerStatus(shared, "ACTIVE")
		w.collecting(10 * time.Minute)
		if b := w.cloud.LoadBalancer(shared); w.get("api") != nil || len(b.Listeners)+len(b.Pools)+len(b.Tags) > 0 {
			t.Errorf("left over: %+v", b)
		}
	})
}

// TestDeletion_LastGuestReleasesAddress: it asks for the one by which its users know it.
func TestDeletion_LastGuestReleasesAddress(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		address := w.get("api").Status.LoadBalancer.Ingress[0].IP
		w.delete("web")
		pass(time.Minute)
		w.change("api", func(s *v1.Service) {
			delete(s.Annotations, idKey)
			s.Spec.LoadBalancerIP = address
		})
		pass(10 * time.Minute)
		if ips := w.cloud.FloatingIPs(); len(ips) != 1 || ips[0].Address != address || ips[0].PortID == "" {
			t.Errorf("got the floating IPs %+v, want %s at the load balancer", ips, address)
		}
	})
}

// TestDeletion_OwnerGone serves those who share its load balancer, and goes with it.
func TestDeletion_OwnerGone(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.delete("web")
		pass(time.Minute)
		w.change("api", func(s *v1.Service) { delete(s.Annotations, idKey) })
		pass(10 * time.Minute)
		if balancers, ips := w.cloud.LoadBalancers(), w.cloud.FloatingIPs(); len(balancers) != 1 || len(ips) != 1 {
			t.Errorf("got %d load balancers and the floating IPs %+v, want one of each", len(balancers), ips)
		}
		if wrong := w.flaw("api"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// TestCreateBackoff_NotPerNode: each leaves a VIP port behind.
func TestCreateBackoff_NotPerNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		w.service("web", func(s *v1.Service) {
			s.Annotations[prefix+"default-tls-container-ref"] = "http://openstack.simulator/key-manager/v1/secrets/00000000-0000-4000-8000-000000000000"
		}, tcp(443))
		for i := range 24 {
			pass(5 * time.Minute)
			if i%2 == 0 {
				w.join(2)
			} else {
				w.leave(2)
			}
		}
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got > 9 {
			t.Errorf("asked %d times in two hours", got)
		}
		p.end()
	})
}

// TestOutage_BacksOff, and its end is seen soon.
func TestOutage_BacksOff(t *testing.T) {
	life(t, 3, nil, nil, func(t *testing.T, w *fixture, p *process) {
		for i := range 30 {
			w.service(fmt.Sprintf("web-%02d", i), nil)
		}
		w.settle(5 * time.Minute)
		pass(10 * time.Minute)
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers", Kind: simulator.FailBefore, Status: 503})
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*", Kind: simulator.FailBefore, Status: 503})
		w.cloud.ResetCalls()
		pass(20 * time.Minute)
		if got := w.cloud.Count("GET /v2/lbaas/loadbalancers*"); got > 150 {
			t.Errorf("asked %d times in 20 minutes", got)
		}
		w.leave(2)
		pass(2 * time.Minute)
		w.cloud.ClearFaults()
		pass(4 * time.Minute)
		if wrong := w.flaw("web-07"); wrong != "" {
			t.Errorf("four minutes after the outage: %s", wrong)
		}
	})
}

// TestOutage_UnwantedNotRecreated: the framework reports a deletion only after the running reconcile has
// ended.
func TestOutage_UnwantedNotRecreated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 8 * time.Minute, Update: time.Second, Delete: time.Second})
		w.cloud.FailLoadBalancerCreates(1000)
		// As the API server has it: what is being deleted gets no new finalizers.
		w.kube.PrependReactor("patch", "services", func(k8stesting.Action) (bool, runtime.Object, error) {
			found, err := w.kube.Tracker().Get(v1.SchemeGroupVersion.WithResource("services"), "shop", "web")
			if s, ok := found.(*v1.Service); err == nil && ok && s.DeletionTimestamp != nil && len(s.Finalizers) == 0 {
				return true, nil, errors.New("no new finalizers can be added if the object is being deleted")
			}
			return false, nil, nil
		})
		p := w.start()
		w.service("web", nil)
		pass(4 * time.Minute)
		w.delete("web")
		w.collecting(10 * time.Minute)
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got != 1 || w.get("web") != nil {
			t.Errorf("made %d load balancers, and the Service is there: %v", got, w.get("web") != nil)
		}
		p.end()
	})
}

// TestFailover_Unsupported says nothing of the others.
func TestFailover_Unsupported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.AddFault(simulator.Fault{Match: "PUT /v2/lbaas/loadbalancers/*/failover", Times: 1, Kind: simulator.FailBefore, Status: 501})
		p := w.start()
		w.service("ovn", func(s *v1.Service) { s.Annotations[prefix+"lb-provider"] = "ovn" })
		w.service("web", nil)
		w.settle(3 * time.Minute)
		w.takeDown(w.balancer("ovn").ID)
		pass(7 * time.Minute)
		w.takeDown(w.balancer("web").ID)
		w.cloud.ResetCalls()
		pass(7 * time.Minute)
		if got := strings.Join(w.calls(), "\n"); !strings.Contains(got, "/failover") {
			t.Errorf("nobody tried to fail it over:\n%s", got)
		}
		p.end()
	})
}
