package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
)

// The warning is recorded once while its cause lasts, and has no effect on the members or the condition.
func TestUnroutedPods_OneWarningForEachEpisode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		client := w.kube.DiscoveryV1().EndpointSlices("shop")
		kubetest.Create(t, client, &discovery.EndpointSlice{
			ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
			AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new(""), Port: new(int32(8080))}},
		})
		p := w.start()
		w.service("web", withoutNodePorts)
		w.settle(time.Minute)

		warnings := 0
		step := func(what, address string, want int) {
			t.Helper()
			kubetest.Update(t, client, "web-1", func(s *discovery.EndpointSlice) {
				s.Endpoints = []discovery.Endpoint{{Addresses: []string{address}, NodeName: new(nodeName(1))}}
			})
			pass(time.Minute)
			w.wantPods(what, "web", address+"=1")
			warnings += len(lists.Filter(p.said(), func(e string) bool { return strings.Contains(e, "Warning PodsOutsidePodCIDR") }))
			if warnings != want {
				t.Errorf("%s: got %d warnings so far, want %d", what, warnings, want)
			}
			if got := w.get("web").Status.Conditions; !meta.IsStatusConditionTrue(got, "LoadBalancerReady") {
				t.Errorf("%s: got the conditions %v, want a ready Service", what, got)
			}
		}
		step("the node is not known", "10.1.0.2", 0)
		w.join(1)
		step("the node has no pod CIDR", "10.1.0.2", 1)
		w.changeNode(1, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = "10.244.1.0/24", []string{"10.244.1.0/24"} })
		step("the pod is replaced", "10.1.0.3", 1)
		step("the plugin uses the pod CIDR", "10.244.1.2", 1)
		step("the cause returns", "10.1.0.4", 2)
	})
}
