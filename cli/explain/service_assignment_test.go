package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// Another Service names the load balancer of shop/web, and has nothing on it.
func TestService_NotOnTheNamedLoadBalancer(t *testing.T) {
	for name, tt := range map[string]struct {
		annotations map[string]string
		cause       string
	}{
		"its ports are taken": {map[string]string{}, "port TCP/80 belongs to kube_service_blue_shop_web"},
		"it is internal":      {map[string]string{internal: "true"}, "would make this internal Service public"},
		"it is a copy":        {map[string]string{spec.LoadBalancerAddress: "203.0.113.3"}, "is not being reconciled"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				s := newService("other")
				s.UID, s.Annotations = "other", tt.annotations
				s.Annotations[spec.LoadBalancerID] = w.balancer().ID
				w.create(s, w.pods("other", 2))
				chain, err := w.reader().Service(t.Context(), "shop", "other")
				w.check(chain, err, want{"load balancer", tt.cause, "service other"})
				if text := show(chain); strings.Contains(text, w.balancer().VIPAddress) || strings.Contains(text, "does not exist") {
					t.Errorf("got\n%s", text)
				}
			})
		})
	}
}

const internal = "service.beta.kubernetes.io/openstack-internal-load-balancer"

func TestService_InternalBehindFloatingIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service(func(s *v1.Service) { s.Annotations = map[string]string{internal: "true"} })
		w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.balancer().VIPPortID})
		address := w.cloud.FloatingIPs()[0].Address
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"address", "can be reached from outside at " + address, "describe service web"})

		for _, l := range w.balancer().Listeners {
			w.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"allowed_cidrs": []string{"192.168.8.0/21"}})
		}
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{hop: "plan"}) // it detaches the floating IP
		if !strings.Contains(chain.Hops[0].Evidence, "has floating IP "+address) {
			t.Errorf("got\n%s", show(chain))
		}
	})
}

func TestService_InternalBehindFloatingIPOnOVN(t *testing.T) {
	for ranges, broken := range map[string]string{"0.0.0.0/0": "address", "192.168.8.0/21": "plan"} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 2)
			w.service(func(s *v1.Service) {
				s.Annotations, s.Spec.LoadBalancerSourceRanges = map[string]string{internal: "true", spec.Prefix + "lb-provider": "ovn"}, []string{ranges}
			})
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.balancer().VIPPortID})
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			w.check(chain, err, want{hop: broken})
		})
	}
}

// The dry run and the controller's warning word one refusal differently.
func TestService_AddressInUseIsOneFault(t *testing.T) {
	inCluster(t, "another Service has the floating IP", func(t *testing.T, w *cluster) {
		w.service()
		s := newService("other")
		s.UID, s.Annotations = "other", map[string]string{internal: "true"}
		w.create(s, w.pods("other", 2), w.pod("other", 0), w.pod("other", 1))
		w.serve(s)
		w.change("other", func(s *v1.Service) {
			delete(s.Annotations, internal)
			s.Spec.LoadBalancerIP = w.cloud.FloatingIPs()[0].Address
		})
		s, err := w.kube.CoreV1().Services("shop").Get(t.Context(), "other", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		s.Status = v1.ServiceStatus{}
		if _, err := w.kube.CoreV1().Services("shop").UpdateStatus(t.Context(), s, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		w.warn("shop", "Service", "other", "SyncLoadBalancerFailed", "the floating IP is in use")
		chain, err := w.reader().Service(t.Context(), "shop", "other")
		w.check(chain, err, want{"address", "the floating IP is in use", "service other"})
		if faulty := lists.Filter(chain.Hops, func(h explain.Hop) bool { return h.Faulty() }); len(faulty) != 1 {
			t.Errorf("got %d faults, want 1:\n%s", len(faulty), show(chain))
		}
	})
}
