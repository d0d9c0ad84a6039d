package spec_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/spec"
)

// sliceOn is a slice of the port http whose pods are on one node.
func sliceOn(node string, kind discovery.AddressType, endpoints ...string) *discovery.EndpointSlice {
	s := slice(kind, "http", 8080, endpoints...)
	for i := range s.Endpoints {
		s.Endpoints[i].NodeName = &node
	}
	return s
}

func TestUnroutedPods_Notice(t *testing.T) {
	v4, v6 := discovery.AddressTypeIPv4, discovery.AddressTypeIPv6
	on := func(node string, endpoints ...string) []*discovery.EndpointSlice {
		return []*discovery.EndpointSlice{sliceOn(node, v4, endpoints...)}
	}
	var many []string
	for i := range 200 {
		many = append(many, fmt.Sprintf("10.1.0.%d", i+1))
	}
	dualStack := append(on("n1", "10.244.1.2"), sliceOn("n1", v6, "fd00:1::2"))
	for name, tt := range map[string]struct {
		slices  []*discovery.EndpointSlice
		change  func(*spec.Input)
		members int
		want    string // a part of the message; "" for no notice
	}{
		"in the pod CIDR":         {slices: on("n1", "10.244.1.2"), members: 1},
		"host network":            {slices: on("n1", "10.0.0.11"), members: 1},
		"from the plugin's pool":  {slices: on("n1", "10.244.1.2", "10.1.0.2"), members: 2, want: ": 10.1.0.2 on node n1 (10.244.1.0/24). To fix this, make"},
		"in another node's CIDR":  {slices: on("n1", "10.244.2.2"), members: 1, want: "10.244.2.2 on node n1"},
		"another node's address":  {slices: on("n1", "10.0.0.12"), members: 1, want: "10.0.0.12 on node n1"},
		"many":                    {slices: on("n1", many...), members: 200, want: "and 197 more. "},
		"in two slices":           {slices: append(on("n1", "10.1.0.2"), on("n1", "10.1.0.2")...), members: 1, want: ": 10.1.0.2 on node n1 (10.244.1.0/24). "},
		"not ready, or ending":    {slices: on("n1", "10.244.1.2", "10.1.0.2 none", "10.1.0.3 serving terminating"), members: 2},
		"without a node name":     {slices: []*discovery.EndpointSlice{slice(v4, "http", 8080, "10.1.0.2")}, members: 1},
		"on an unknown node":      {slices: on("n3", "10.1.0.2"), members: 1},
		"a host name":             {slices: []*discovery.EndpointSlice{sliceOn("n1", discovery.AddressTypeFQDN, "example.org")}},
		"a family without a VIP":  {slices: dualStack, members: 1},
		"a node without pod CIDR": {on("n1", "10.1.0.2"), func(in *spec.Input) { in.Nodes[0].Spec.PodCIDRs = nil }, 1, "(no pod CIDR). To fix this, run kube-controller-manager"},
		"a node without address":  {slices: on("n1", "10.0.0.11"), change: func(in *spec.Input) { in.Nodes[0].Status.Addresses = nil }, members: 1},
		"an excluded node":        {on("n1", "10.1.0.2"), func(in *spec.Input) { in.Nodes[0].Labels[v1.LabelNodeExcludeBalancers] = "" }, 1, "10.1.0.2"},
		"left out by restrict":    {on("n1", "10.1.0.2"), func(in *spec.Input) { in.Config.Restrict = []string{"members"} }, 0, "10.1.0.2"},
		"provider ovn":            {slices: on("n1", "10.1.0.2"), change: func(in *spec.Input) { in.Config.LBProvider = "ovn" }},
		"only behind a NodePort": {slices: on("n1", "10.1.0.2"), members: 2, change: func(in *spec.Input) {
			in.Service.Spec.Ports = web().Spec.Ports
			in.Service.Spec.Ports[1].NodePort = 0
		}},
	} {
		t.Run(name, func(t *testing.T) {
			in, _ := byPods(tt.slices...)
			in.Nodes = append(in.Nodes, worker("n2", "10.0.0.12"))
			in.Nodes[0].Spec.PodCIDRs, in.Nodes[1].Spec.PodCIDRs = []string{"10.244.1.0/24"}, []string{"10.244.2.0/24"}
			if tt.change != nil {
				tt.change(&in)
			}
			_, d, notices := resolve(t, in, cloud(in.Nodes...))
			if got := len(d.Balancer.Listeners[0].Pool.Members); got != tt.members {
				t.Errorf("got %d members, want %d", got, tt.members)
			}
			wantUnroutedNotice(t, notices, tt.want)
		})
	}
}

func TestUnroutedPods_IPv6(t *testing.T) {
	for address, want := range map[string]string{"fd00:244:0:1::2": "", "fd00:1::2": "fd00:1::2 on node n1 (10.244.1.0/24, fd00:244:0:1::/64)"} {
		in, _ := byPods(sliceOn("n1", discovery.AddressTypeIPv6, address))
		in.Service.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol}
		in.Nodes = []*v1.Node{worker("n1", "10.0.0.11", "fd00::11")}
		in.Nodes[0].Spec.PodCIDRs = []string{"10.244.1.0/24", "fd00:244:0:1::/64"}
		_, _, notices := resolve(t, in, cloud(in.Nodes...))
		wantUnroutedNotice(t, notices, want)
	}
}

func wantUnroutedNotice(t *testing.T, notices []spec.Notice, want string) {
	t.Helper()
	var got []string
	for _, n := range notices {
		if n.Reason != spec.PodsOutsidePodCIDR {
			continue
		}
		got = append(got, n.Message)
		if n.NotAsAsked() || len(n.Message) > 600 {
			t.Errorf("got %+v, want short advice", n)
		}
	}
	if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
