package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// The Service has a load balancer, but neither a floating IP nor a status.
func TestGuard_ClearedStatusClaimsNoForeignAddress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		p := w.start()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		p.end()
		client, _ := w.client()
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
		if _, err := client.UpdateFloatingIP(t.Context(), w.floatingIP("web").ID, &tree.VIP{PortID: port}, nil); err != nil {
			t.Fatal(err)
		}
		other := owner.Cluster{Name: "red", UID: "c3a1d2e4-1111-4222-8333-444455556666"}
		foreign := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{
			NetworkID: w.cloud.External.ID, Description: other.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"}),
		})
		w.change("web", annotate("load-balancer-address", foreign.Address))
		service := w.get("web")
		service.Status = v1.ServiceStatus{}
		if _, err := w.kube.CoreV1().Services("shop").UpdateStatus(t.Context(), service, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		defer w.start().end()
		pass(5 * time.Minute)
		if got := w.shows("web"); got == foreign.Address {
			t.Errorf("web shows the other cluster's address %s", got)
		}
		w.delete("web")
		pass(3 * time.Minute)
		if writes := strings.Join(w.writes(), "\n"); strings.Contains(writes, foreign.ID) {
			t.Errorf("the other cluster's floating IP %s was written:\n%s", foreign.ID, writes)
		}
	})
}
