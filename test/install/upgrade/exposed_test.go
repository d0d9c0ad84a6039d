package upgrade_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// TestExposedInternalService: the second release let an internal Service join a load balancer with a floating IP. It
// keeps its address and its clients inside; those outside are shut out where the provider can.
func TestExposedInternalService(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V020Pre, sandbox.ControllerName)
	w := open(t, old, "manage-security-groups=false") // ovn could limit clients by those
	w.lead(old)
	w.JoinAll(1, 1)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	const id = shared.Annotation + "load-balancer-id"
	providers := []string{"amphora", "ovn"}
	for _, provider := range providers {
		w.Serve(provider, map[string]string{shared.Annotation + "lb-provider": provider}, shared.TCP(80))
	}
	for _, provider := range providers {
		w.Address(provider)
		w.Serve(provider+"-db", map[string]string{id: w.Service(provider).Annotations[id], internal: "true"}, shared.TCP(5432))
		w.Address(provider + "-db")
	}
	w.calm()
	before := w.look()

	w.takeOver(current)
	w.untilWarned("amphora-db", "InternalServiceBesideFloatingIP", "Only clients")
	w.untilWarned("ovn-db", "InternalServiceBesideFloatingIP", "is reachable from outside")
	w.calm()
	after := w.look()
	closed := w.Service("amphora-db").Annotations[id]
	at := slices.IndexFunc(after.Balancers, func(b simulator.LoadBalancerState) bool { return b.ID == closed })
	listeners := after.Balancers[at].Listeners
	db := slices.IndexFunc(listeners, func(l simulator.ListenerState) bool { return l.Port == 5432 })
	if db < 0 {
		t.Fatalf("the internal Service has lost its listener: %+v", listeners)
	}
	node := w.Cloud.Port(w.Member("node-1").PortID).FixedIPs[0].Address
	for client, want := range map[string]bool{node: true, "10.244.0.5": true, "198.51.100.7": false} {
		cidrs := listeners[db].AllowedCIDRs
		admits := func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(netip.MustParseAddr(client)) }
		if got := len(cidrs) == 0 || slices.ContainsFunc(cidrs, admits); got != want {
			t.Errorf("client %s: admitted is %t with the allowed CIDRs %v", client, got, cidrs)
		}
	}
	if writes := w.writes(); len(writes) != 1 || !strings.HasPrefix(writes[0], "PUT ") || !strings.HasSuffix(writes[0], listeners[db].ID) {
		t.Errorf("got the writes %q, want one change of that listener", writes)
	}
	if diff := cmp.Diff(before.Services, after.Services); diff != "" {
		t.Errorf("the Services changed (-before +after):\n%s", diff)
	}
}

// untilWarned waits for a Warning about a Service whose message has the text.
func (w *cluster) untilWarned(service, reason, text string) {
	w.t.Helper()
	w.Until(time.Minute, service+" has the Warning "+reason, func(ctx context.Context) bool {
		events, err := w.Client.CoreV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{
			FieldSelector: "type=Warning,involvedObject.name=" + service + ",reason=" + reason,
		})
		return err == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return strings.Contains(e.Message, text) })
	})
}
