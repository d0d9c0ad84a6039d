package upgrade_test

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// These tests run the steps for a rollback to 0.3.0 in docs/reference/upgrade-notes.md.

// tunedLimit is a connection limit that somebody has set in the cloud.
const tunedLimit = 77

func TestGoBack_NotedSettings(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V030, sandbox.ControllerName)
	w := open(t, current, "manage-security-groups=false")
	w.JoinAll(1, 1)
	for _, name := range []string{"adopted", "replaced", "named"} {
		w.serveTuned(name)
	}
	w.lead(current)
	for _, name := range w.services() {
		w.UntilReady(name, metav1.ConditionTrue)
	}
	w.Edit("named", func(s *corev1.Service) { s.Annotations[shared.Annotation+"connection-limit"] = "77" })
	w.calm()
	w.Cloud.DeleteLoadBalancer(w.balancerOf("replaced"))
	w.Cloud.DeleteLoadBalancer(w.balancerOf("named"))
	w.takeOver(current)
	w.untilLimit("replaced", tunedLimit)
	w.untilLimit("named", tunedLimit)
	w.calm()

	w.takeOver(old)
	w.calm()
	w.untilLimit("replaced", tunedLimit) // its description marks it as adopted
	w.untilLimit("adopted", tunedLimit)
	w.untilLimit("named", tunedLimit)

	w.takeOver(current)
	w.calm()
	w.untilLimit("replaced", tunedLimit)
	w.untilLimit("adopted", tunedLimit)
}

func TestGoBack_OpenToEverybody(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V030, sandbox.ControllerName)
	w := openOn(t, current, "internal-lb=true\nallow-unenforced-ranges=true", sandbox.Options{
		Subnets:      []string{sandbox.DefaultSubnet, "2001:db8:7::/64"},
		ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/56")},
	})
	w.Cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("0.0.0.0/0"), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	serveBoth := func(prefix string) {
		w.serveWith(prefix+"-six", nil, func(s *corev1.ServiceSpec) {
			s.IPFamilies, s.LoadBalancerSourceRanges = []corev1.IPFamily{corev1.IPv6Protocol}, []string{"::/0"}
		})
		w.serveWith(prefix+"-ranges", map[string]string{shared.Annotation + "lb-provider": "ovn"}, func(s *corev1.ServiceSpec) {
			s.LoadBalancerSourceRanges = []string{"198.51.100.0/24"}
		})
	}
	w.lead(current)
	w.JoinAll(1, 1)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	serveBoth("served")
	serveBoth("lost")
	for _, name := range w.services() {
		w.Address(name)
	}
	address := w.Address("served-ranges")
	w.calm()

	w.takeOver(old)
	w.UntilLogged(w.running, time.Minute, "allow-unenforced-ranges")
	lost := w.balancerOf("lost-six")
	w.Cloud.DeleteLoadBalancer(lost)
	w.Cloud.DeleteLoadBalancer(w.balancerOf("lost-ranges"))
	w.lead(old)
	serveBoth("new")
	w.UntilReady("new-ranges", metav1.ConditionFalse)
	w.UntilReady("lost-ranges", metav1.ConditionFalse)
	w.Address("new-six")
	w.Until(time.Minute, "lost-six is recreated", func(context.Context) bool {
		return !slices.Contains([]string{"", lost}, w.Service("lost-six").Annotations[balancerID])
	})
	w.calm()
	if got := w.Cloud.LoadBalancers(); len(got) != 4 {
		t.Errorf("got %d load balancers, want none for new-ranges and lost-ranges, and one for each of the other 4", len(got))
	}
	if got := w.Address("served-ranges"); got != address {
		t.Errorf("served-ranges: got the address %s, want %s", got, address)
	}
	for name, wantOpen := range map[string]bool{"served-six": true, "new-six": false, "lost-six": false} {
		clients := w.Cloud.LoadBalancer(w.balancerOf(name)).Listeners[0].AllowedCIDRs
		if isOpen := len(clients) == 0 || slices.Contains(clients, "::/0"); isOpen != wantOpen {
			t.Errorf("%s: got the clients %v, want open to be %t", name, clients, wantOpen)
		}
	}
}

// serveTuned creates a Service as openstack-cloud-controller-manager leaves it on node-1, with tunedLimit.
func (w *cluster) serveTuned(service string) {
	w.t.Helper()
	w.Serve(service, map[string]string{internal: "true"}, shared.TCP(80))
	name := "kube_service_kubernetes_default_" + service
	member := map[string]any{
		"name": "node-1", "address": w.Cloud.Port(w.Member("node-1").PortID).FixedIPs[0].Address,
		"protocol_port": int(w.Service(service).Spec.Ports[0].NodePort), "subnet_id": w.SubnetIDs[0],
	}
	listener := map[string]any{
		"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "connection_limit": tunedLimit, "tags": []string{name},
		"default_pool": map[string]any{"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": []any{member}},
	}
	b := w.Cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": "Kubernetes external service default/" + service + " from cluster kubernetes",
		"provider": "amphora", "vip_subnet_id": w.SubnetIDs[0], "tags": []string{name}, "listeners": []any{listener},
	})
	w.Edit(service, func(s *corev1.Service) { s.Annotations[balancerID] = b.ID })
}

// untilLimit waits until the listener of a Service has a connection limit.
func (w *cluster) untilLimit(service string, limit int) {
	w.t.Helper()
	w.Until(2*time.Minute, service+" has the expected connection limit", func(context.Context) bool {
		id := w.Service(service).Annotations[balancerID]
		return slices.ContainsFunc(w.Cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool {
			return b.ID == id && len(b.Listeners) == 1 && b.Listeners[0].ConnectionLimit == limit
		})
	})
}
