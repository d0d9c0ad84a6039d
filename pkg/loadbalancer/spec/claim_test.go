package spec_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestClaimOf(t *testing.T) {
	const internal = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	for name, c := range map[string]struct {
		key, value, asked string
		want              spec.Claim
	}{
		"floating IP":   {asked: "203.0.113.7", want: spec.Claim{Valid: true, FloatingIP: "203.0.113.7"}},
		"internal":      {internal, "true", "10.0.0.7", spec.Claim{Valid: true, Internal: true, VIP: "10.0.0.7"}},
		"port":          {spec.Prefix + "port-id", id("7"), "", spec.Claim{Valid: true, PortID: id("7")}},
		"guest":         {spec.LoadBalancerSettings, `{"shared-with":"lb"}`, "", spec.Claim{Valid: true, SharedWith: "lb"}},
		"invalid, asks": {spec.Prefix + "class", "many", "203.0.113.7", spec.Claim{FloatingIP: "203.0.113.7"}},
	} {
		s := web()
		s.Annotations[c.key], s.Spec.LoadBalancerIP = c.value, c.asked
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "fd00::1"}, {IP: "203.0.113.9"}}
		c.want.Shown, c.want.Keys = "203.0.113.9", []tree.Key{{Transport: tree.TCP, Port: 80}, {Transport: tree.TCP, Port: 443}}
		if diff := cmp.Diff(c.want, spec.ClaimOf(input(s))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestIntent_Confined(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	for ranges, want := range map[string]string{
		"":                            "10.0.0.0/24 10.9.0.0/24 10.244.0.0/16",
		"0.0.0.0/0":                   "10.0.0.0/24 10.9.0.0/24 10.244.0.0/16",
		"192.168.0.0/16 192.0.2.0/24": "192.168.0.0/16",
		"192.0.2.0/24":                "127.0.0.1/32",
	} {
		in := input(web(), n)
		in.Service.Spec.LoadBalancerSourceRanges = strings.Fields(ranges)
		intent, _, _ := resolve(t, in, cloud(n))
		intent, ok := intent.Confined(cloud(n))
		desired, _, err := intent.Resolve(cloud(n))
		if !ok || err != nil {
			t.Fatalf("%q: got %t, %v", ranges, ok, err)
		}
		got := desired.Balancer.Listeners[0].Settings.AllowedCIDRs
		if diff := cmp.Diff(strings.Fields(want), got, cmpopts.SortSlices(strings.Compare)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", ranges, diff)
		}
	}
	in := input(web(), n)
	in.Config.LBProvider = "ovn"
	intent, _, _ := resolve(t, in, cloud(n))
	if _, ok := intent.Confined(cloud(n)); ok {
		t.Error("confined on ovn without a managed group, where nothing enforces it")
	}
}

func TestIntent_Confined_NetworkOfAnotherProject(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	for name, c := range map[string]struct {
		balancer           *tree.Balancer
		memberSubnet, want string
	}{
		"unrelated":              {nil, "", "10.244.0.0/16"},
		"with the members":       {nil, nodesV4, "10.0.0.0/24 10.244.0.0/16"},
		"with the load balancer": {&tree.Balancer{VIP: tree.VIP{NetworkID: nodesNet}}, "", "10.0.0.0/24 10.9.0.0/24 10.244.0.0/16"},
	} {
		in, facts := input(web(), n), cloud(n)
		in.Config.MemberSubnetID, facts.Balancer, facts.UsableNetworks = c.memberSubnet, c.balancer, []string{publicNet}
		facts.ExternalNetworks[0].SubnetIDs = nil // a cached list may be older than the subnet
		intent, _, _ := resolve(t, in, cloud(n))
		intent, ok := intent.Confined(facts)
		desired, _, err := intent.Resolve(cloud(n))
		if !ok || err != nil {
			t.Fatalf("%s: got %t, %v", name, ok, err)
		}
		if diff := cmp.Diff(strings.Fields(c.want), desired.Balancer.Listeners[0].Settings.AllowedCIDRs, cmpopts.SortSlices(strings.Compare)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestIntent_Settings(t *testing.T) {
	b := &tree.Balancer{Name: "lb", FlavorID: "big"}
	for name, c := range map[string]struct {
		before          string
		owned, complete bool
		want            string
	}{
		"reset done":      {`{"tls-ciphers":"A"}`, true, true, `{"format":"11"}`},
		"reset to do":     {`{"tls-ciphers":"A"}`, true, false, `{"tls-ciphers":"A"}`},
		"immutable stays": {`{"flavor-id":"big"}`, true, true, `{"flavor-id":"big"}`},
		"guest":           {"not JSON", false, false, `{"format":"11","shared-with":"lb"}`},
		"guest no more":   {`{"shared-with":"lb"}`, true, false, `{}`},
	} {
		in := input(web())
		in.Settings = c.before
		intent, _ := spec.Read(in)
		if got := intent.Settings(tree.Actual{Balancer: b, Owned: c.owned}, c.complete); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
