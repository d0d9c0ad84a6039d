package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// A Service has the listeners that carry its name; those of others on its load
// balancer are theirs.
func TestStatus_SharedListeners(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	theirs := "kube_service_blue_shop_api"
	id := w.Cloud.LoadBalancers()[0].ID
	w.Cloud.AddListener(id, simulator.Attributes{"name": owner.PartName("listener", 0, theirs), "protocol": "TCP", "protocol_port": 81, "tags": []string{theirs}})
	w.Cloud.AddListener(id, simulator.Attributes{"name": owner.PartName("listener", 1, theirs), "protocol": "TCP", "protocol_port": 82})
	w.Cloud.AddListener(id, simulator.Attributes{"name": "by hand", "protocol": "TCP", "protocol_port": 83})
	got := w.read(w.options()).Services
	if diff := cmp.Diff([]string{"TCP/80", "TCP/83", "TCP/443"}, got[0].Listeners); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The listeners carry the name that the cluster had when they were made; another
// --cluster-name hides none.
func TestStatus_OtherClusterName(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	o := w.options()
	o.Target.ClusterName = "kubernetes"
	got := w.read(o).Services
	if diff := cmp.Diff([]string{"TCP/80", "TCP/443"}, got[0].Listeners); diff != "" || got[0].Members != 4 {
		t.Errorf("got %d members; listeners (-want +got):\n%s", got[0].Members, diff)
	}
}

// statusOf returns the status of one Service, and the text of the command.
func (w *living) statusOf(service string) (Service, string) {
	w.T.Helper()
	all := w.read(w.options()).Services
	return all[slices.IndexFunc(all, func(s Service) bool { return s.Service == service })], w.text(w.options())
}

func TestStatus_RefusedService(t *testing.T) {
	w := newLiving(t)
	b := w.Service(w.Stack, tooltest.Blue, "web")
	w.CreateService("other", func(s *v1.Service) {
		s.Annotations, s.Spec.Ports = map[string]string{spec.LoadBalancerID: b.ID}, []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30081}}
	})
	if got, text := w.statusOf("shop/other"); got.Balancer != "" || !strings.Contains(got.Refused, "TCP/80 belongs to") || !strings.Contains(text, got.Refused) {
		t.Errorf("got %+v and\n%s", got, text)
	}
}

func TestStatus_InternalBehindFloatingIP(t *testing.T) {
	w := newLiving(t)
	b := w.Service(w.Stack, tooltest.Blue, "web")
	w.Share(b.ID, "kube_service_blue_shop_db", 5432)
	w.CreateService("db", func(s *v1.Service) {
		s.Annotations = map[string]string{spec.LoadBalancerID: b.ID, "service.beta.kubernetes.io/openstack-internal-load-balancer": "true"}
		s.Spec.Ports = []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 5432, NodePort: 30081}}
	})
	got, text := w.statusOf("shop/db")
	if address := w.Cloud.FloatingIPs()[0].Address; got.FloatingIP != address || !got.Exposed || !strings.Contains(text, "from outside at "+address) {
		t.Errorf("got %+v and\n%s", got, text)
	}
	if web, _ := w.statusOf("shop/web"); web.FloatingIP != "" {
		t.Errorf("the external Service: got %+v", web)
	}
}

func TestStatus_PartsInError(t *testing.T) {
	w := newLiving(t)
	w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[LoadBalancer]\ncreate-monitor=true\n")
	w.Serve()
	b := w.Cloud.LoadBalancers()[0]
	for _, id := range []string{b.Listeners[0].ID, b.Pools[0].ID, b.Pools[0].Monitor.ID, b.Pools[0].Members[0].ID} {
		w.Cloud.SetLoadBalancerStatus(id, "ERROR")
	}
	got, text := w.statusOf("shop/web")
	want := []string{"listener TCP/80", "pool of TCP/80", "health monitor of TCP/80", "1 member of TCP/80"}
	if !slices.Equal(got.Failed, want) || got.Provisioning != "ACTIVE" || got.Healthy != 3 || !strings.Contains(text, "components in ERROR") || strings.Contains(text, "ONLINE") {
		t.Errorf("got %+v and\n%s", got, text)
	}
}
