package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	simulator "underlay/sandbox/openstack"
)

const unknownObjectID = "77777777-7777-4777-8777-777777777777"

func readyMessage(s *v1.Service) string {
	return meta.FindStatusCondition(s.Status.Conditions, "LoadBalancerReady").Message
}

// wrongIDs adds networks that no load balancer can use, and returns their IDs by placeholder.
func wrongIDs(w *fixture) *strings.Replacer {
	external := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "unrouted", Subnets: []string{"198.51.100.0/24"}, External: true})
	ipv6 := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "ipv6", Subnets: []string{"2001:db8:7::/64"}, External: true})
	private := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"10.77.0.0/24"}})
	return strings.NewReplacer("EXTERNAL-NET", external.ID, "EXTERNAL-SUBNET", external.SubnetIDs[0], "IPV6-NET", ipv6.ID,
		"PRIVATE-NET", private.ID, "PRIVATE-SUBNET", private.SubnetIDs[0], "UNKNOWN", unknownObjectID, "UPPER-CASE", strings.ToUpper(private.ID))
}

func TestReferences_WrongIDNamesAnnotationAndFix(t *testing.T) {
	for _, tt := range []struct {
		key, value, want string
		more             []string
	}{
		{key: "floating-network-id", value: "EXTERNAL-SUBNET", want: "is a subnet, not an external network; use the ID of its network, EXTERNAL-NET"},
		{key: "floating-network-id", value: "PRIVATE-SUBNET", want: "is a subnet, not an external network; choose one from `openstack network list --external`"},
		{key: "floating-network-id", value: "PRIVATE-NET", want: "is not an external network; choose"},
		{key: "floating-network-id", value: "UPPER-CASE", want: "is not an external network; choose"},
		{key: "floating-network-id", value: "UNKNOWN", want: "is not an external network that this project can use; choose"},
		{key: "floating-network-id", value: "EXTERNAL-NET", want: "is not connected to the load balancer's subnet"},
		{key: "floating-network-id", value: "IPV6-NET", want: "has no IPv4 subnet"},
		{key: "floating-network-id", value: "EXTERNAL-SUBNET", more: []string{"floating-subnet", "*"}, want: "is not an external network; choose"},
		{key: "floating-subnet-id", value: "EXTERNAL-NET", want: "is a network, not a subnet; choose one from `openstack subnet list`"},
		{key: "network-id", value: "PRIVATE-SUBNET", want: "is a subnet, not a network; use the ID of its network, PRIVATE-NET"},
		{key: "subnet-id", value: "PRIVATE-NET", want: "is a network, not a subnet"},
		{key: "port-id", value: "UNKNOWN", want: "is not a port that this project can use; choose one from `openstack port list`"},
		{key: "flavor-id", value: "UNKNOWN", want: "is not a load balancer flavor"},
		{key: "availability-zone", value: "nowhere", want: "is not a load balancer availability zone"},
		{key: "vip-security-group-ids", value: "UNKNOWN", want: "is not a security group"},
		{key: "port.80.default-tls-container-ref", value: "https://barbican.example/v1/secrets/UNKNOWN", want: "is not a certificate"},
	} {
		t.Run(tt.key+" "+tt.value, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				ids := wrongIDs(w)
				p := w.start()
				defer p.end()
				w.service("web", annotate(append([]string{tt.key, ids.Replace(tt.value)}, tt.more...)...))
				pass(2 * time.Minute)
				got, want := readyMessage(w.get("web")), ids.Replace(tt.want)
				if !strings.HasPrefix(got, prefix+tt.key+": ") || !strings.Contains(got, want) || strings.Count(got, want) > 1 {
					t.Errorf("got the condition %q, want the annotation and %q", got, want)
				}
			})
		})
	}
}

func TestReferences_CorrectedIDIsApplied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.service("web", annotate("floating-network-id", unknownObjectID))
		pass(2 * time.Minute)
		w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"floating-network-id") })
		pass(2 * time.Minute)
		w.wantCondition("web", "True Served", "")
	})
}

// Neutron's message names the external network and the load balancer's subnet. Only the first is wrong.
func TestReferences_ValidIDIsNotBlamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		ids := wrongIDs(w)
		p := w.start()
		defer p.end()
		w.service("web", annotate("subnet-id", ids.Replace("PRIVATE-SUBNET"), "floating-network-id", ids.Replace("EXTERNAL-NET")))
		pass(2 * time.Minute)
		got := readyMessage(w.get("web"))
		if !strings.Contains(got, ids.Replace("PRIVATE-SUBNET")) || strings.Contains(got, prefix+"subnet-id") {
			t.Errorf("got the condition %q, want the subnet without its annotation", got)
		}
	})
}

func TestReferences_WrongFlavorOfReplacement(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("flavor-id", unknownObjectID, "replace", "1"))
		pass(2 * time.Minute)
		w.wantCondition("web", "False LoadBalancerNotReplaced", "openstack loadbalancer flavor list")
	})
}
