package spec_test

import (
	"fmt"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// limitedTo returns the input for a Service with this limit on 20 dual-stack nodes.
func limitedTo(limit int) spec.Input {
	in := input(web())
	in.Config.MaxMemberNodes = limit
	for i := range 20 {
		in.Nodes = append(in.Nodes, worker(fmt.Sprintf("node-%02d", i), fmt.Sprint("10.0.0.", i+10), fmt.Sprint("fd00::", i+10)))
	}
	return in
}

func nodesBehind(l tree.Listener) []string {
	return lists.Unique(lists.Map(l.Pool.Members, func(m tree.Member) string { return m.Name }))
}

func TestMemberLimit_AvoidedNodes(t *testing.T) {
	taint := func(key string) func(*v1.Node) {
		return func(n *v1.Node) { n.Spec.Taints = []v1.Taint{{Key: key}} }
	}
	for name, change := range map[string]func(*v1.Node){
		"cordoned":      func(n *v1.Node) { n.Spec.Unschedulable = true },
		"uninitialized": taint(cloudproviderapi.TaintExternalCloudProvider),
		"in another cloud": func(n *v1.Node) {
			n.Status.Addresses[0].Address = "172.16." + n.Status.Addresses[0].Address[len("10.0."):]
		},
		"without a route": func(n *v1.Node) {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue}}
		},
	} {
		in := limitedTo(2)
		f := cloud(in.Nodes...)
		for _, n := range in.Nodes[2:] {
			change(n)
		}
		_, desired, _ := resolve(t, in, f)
		if got, want := nodesBehind(desired.Balancer.Listeners[0]), []string{"node-00", "node-01"}; !slices.Equal(got, want) {
			t.Errorf("the other nodes are %s: got the members %v, want %v", name, got, want)
		}
	}
}

func TestMemberLimit_BothFamiliesUseSameNodes(t *testing.T) {
	in := limitedTo(3)
	in.Config.LBProvider, in.Service.Spec.IPFamilies = tree.OVN, []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol}
	for _, n := range in.Nodes[5:] {
		n.Status.Addresses = n.Status.Addresses[:1]
	}
	_, desired, _ := resolve(t, in, cloud(in.Nodes...))
	// The sample of the IPv4 nodes adds one that has no IPv6 address.
	if l := desired.Balancer.Listeners[0]; len(l.Pool.Members) != 7 || len(nodesBehind(l)) != 4 {
		t.Errorf("got %d members on the nodes %v, want two on each of three nodes, and one more", len(l.Pool.Members), nodesBehind(l))
	}
}

func TestMemberLimit_CountsTowardsSizeLimit(t *testing.T) {
	in := gateway(400, 1300)
	in.Config.LBProvider, in.Config.MaxMemberNodes = tree.OVN, 25
	if _, desired, _ := resolve(t, in, cloud()); !slices.Equal(poolSizes(desired), []int{25}) {
		t.Errorf("got pools of %v, want 25", poolSizes(desired))
	}
}

// withMembers returns the facts of a cloud in which the Service's load balancer has the first nodes as members.
func withMembers(t *testing.T, in spec.Input, count int) spec.Facts {
	t.Helper()
	f := cloud(in.Nodes...)
	in.Nodes, in.Config.MaxMemberNodes = in.Nodes[:count], 0
	_, desired, _ := resolve(t, in, f)
	f.Balancer = made(desired).Balancer
	return f
}

func TestMemberLimit_KeepsCurrentMembers(t *testing.T) {
	for name, change := range map[string]func(*spec.Input, *spec.Facts){
		"nothing changes":                func(*spec.Input, *spec.Facts) {},
		"the limit is lowered":           func(in *spec.Input, _ *spec.Facts) { in.Config.MaxMemberNodes = 1 },
		"the load balancer is a new one": func(_ *spec.Input, f *spec.Facts) { f.Balancer, f.Previous = nil, []*tree.Balancer{f.Balancer} },
		"a pool lacks a member": func(_ *spec.Input, f *spec.Facts) {
			pool := f.Balancer.Listeners[0].Pool
			pool.Members = pool.Members[1:]
		},
		"the annotation lowers the limit": func(in *spec.Input, _ *spec.Facts) {
			in.Service.Annotations[spec.Prefix+"max-member-nodes"] = "1"
		},
		"the annotation is invalid": func(in *spec.Input, _ *spec.Facts) {
			in.Config.MaxMemberNodes, in.Service.Annotations[spec.Prefix+"max-member-nodes"] = 25, "three"
		},
	} {
		in := limitedTo(3)
		in.Nodes = slices.Delete(in.Nodes, 14, 15) // so that the first node of the Service's order is a member
		f := withMembers(t, in, 3)
		change(&in, &f)
		_, desired, _ := resolve(t, in, f)
		for _, l := range desired.Balancer.Listeners {
			if got, want := nodesBehind(l), []string{"node-00", "node-01", "node-02"}; !slices.Equal(got, want) {
				t.Errorf("%s: port %d has the members %v, want %v", name, l.Port, got, want)
			}
		}
	}
}

func TestMemberLimit_SecurityGroup(t *testing.T) {
	in := limitedTo(1)
	in.Config.ManageSecurityGroups = true
	f := withMembers(t, in, 2)
	for wantOthers, description := range map[int]string{0: in.Cluster.Tag(), 18: "mine"} {
		f.Groups = []neutron.SecurityGroup{{Rules: []neutron.GroupRule{{Description: description}}}}
		_, desired, _ := resolve(t, in, f)
		if g := desired.SecurityGroup; !slices.Equal(g.PortIDs, []string{"port-node-00", "port-node-01"}) || len(g.OtherPortIDs) != wantOthers {
			t.Errorf("with the rule %q: got the ports %v and %d others, want the members' and %d others", description, g.PortIDs, len(g.OtherPortIDs), wantOthers)
		}
	}
}

func TestMemberLimit_LocalPolicyAddsNodesWithPodsFirst(t *testing.T) {
	in := limitedTo(2)
	f := withMembers(t, in, 2)
	in.Service.Spec.ExternalTrafficPolicy, in.Service.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
	for node, want := range map[string]int{"node-09": 3, "node-01": 20} {
		f.LocalEndpoints.Slices = []*discovery.EndpointSlice{{Endpoints: []discovery.Endpoint{{Addresses: []string{"10.244.0.2"}, NodeName: &node}}}}
		intent, desired, _ := resolve(t, in, f)
		if got := nodesBehind(desired.Balancer.Listeners[0]); len(got) != want || !slices.Contains(got, node) || !intent.NeedsLocalEndpoints(f) {
			t.Errorf("with a pod on %s: got the members %v, want %d", node, got, want)
		}
	}
}

func TestAddressesWithoutPort_ReusedAddress(t *testing.T) {
	old := worker("old", "10.0.0.11")
	got := spec.AddressesWithoutPort(neutron.IndexPorts(cloud(old).Ports), []*v1.Node{old, worker("new", "10.0.0.11")})
	if want := []spec.NodeAddress{{Node: "new", Address: "10.0.0.11"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
