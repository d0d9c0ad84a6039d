package migrate

import (
	"errors"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/leftovers"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// expect asserts one sentence with the text, or none for "".
func expect(t *testing.T, got []string, want string) {
	t.Helper()
	if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func nodeAt(name, address string) *v1.Node {
	node := &v1.Node{}
	node.Name, node.Status.Addresses = name, []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: address}}
	return node
}

func TestServiceStops(t *testing.T) {
	pending := &v1.Service{Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{NodePort: 30080}}}}
	served := pending.DeepCopy()
	served.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.1"}}
	actual := leftovers.Project{
		Listeners: []tree.Listener{{ID: "l", Settings: tree.ListenerSettings{
			AllowedCIDRs: []string{"10.0.0.0/16"}, InsertHeaders: map[string]string{"X-Forwarded-Proto": "True"},
			SNIContainerRefs: []string{"a"}, TimeoutClientData: new(100), HSTS: &tree.HSTS{MaxAge: 1},
		}}},
		Pools: []tree.Pool{
			{ID: "p", ListenerIDs: []string{"l"}, Settings: tree.PoolSettings{Persistence: &tree.Persistence{Type: "SOURCE_IP"}, TLSEnabled: new(true)}},
			{ID: "plain", Settings: tree.PoolSettings{TLSEnabled: new(false)}},
		},
	}
	listener := func(s tree.ListenerSettings) step.Step { return plan.UpdateListener{ID: "l", Settings: s} }
	pool := func(s tree.PoolSettings) step.Step { return plan.UpdatePool{Pool: plan.PoolRef{ID: "p"}, Settings: s} }
	removeMember := func(address string) step.Step {
		return plan.SetMembers{Members: []tree.Member{{}}, Removed: []tree.Target{{Address: address}}}
	}
	shutOff := nodeAt("shut-off", "10.0.0.2")
	shutOff.Spec.Taints = []v1.Taint{{Key: "node.cloudprovider.kubernetes.io/shutdown"}}
	notReady := nodeAt("not-ready", "10.0.0.3")
	notReady.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionUnknown}}
	rule := neutron.RuleMatch{PortMin: 30080, PortMax: 30080, RemotePrefix: "10.0.0.0/24"}
	for want, steps := range map[string][]step.Step{
		"": {
			plan.UpdateLoadBalancer{Tags: []string{"tag"}}, plan.CreateListener{}, plan.DeletePool{ID: "unused"}, removeMember("10.0.0.9"), removeMember("10.0.0.2"),
			listener(tree.ListenerSettings{AllowedCIDRs: []string{"10.0.0.0/8"}, TimeoutClientData: new(200)}), pool(tree.PoolSettings{}),
			plan.DeleteRule{Rule: rule}, plan.CreateRules{Rules: []neutron.RuleMatch{{EtherType: "IPv4", PortMin: 30080, PortMax: 30080}}},
			removeMember("10.0.0.3"),
		},
		"a new load balancer":     {plan.CreateLoadBalancer{}},
		"lose its load balancer":  {plan.DeleteLoadBalancer{}},
		"lose its address a: why": {plan.DetachFloatingIP{Address: "a", Why: "why"}, plan.DeleteFloatingIP{Address: "a", Why: "why"}},
		"lose its listener":       {plan.DeleteListener{ID: "l"}, plan.DeletePool{ID: "p"}},
		"listener is replaced":    {plan.DeleteListener{For: &plan.CreateListener{}}},
		"have its pool":           {plan.DeletePool{ID: "p"}},
		"admit only 10.0.0.0/24":  {listener(tree.ListenerSettings{AllowedCIDRs: []string{"10.0.0.0/24"}})},
		"X-Forwarded-Proto":       {listener(tree.ListenerSettings{InsertHeaders: map[string]string{}})},
		"lose certificates":       {listener(tree.ListenerSettings{SNIContainerRefs: []string{}})},
		"lose HSTS":               {listener(tree.ListenerSettings{HSTS: &tree.HSTS{}})},
		"sooner":                  {listener(tree.ListenerSettings{TimeoutClientData: new(50)})},
		"session persistence":     {pool(tree.PoolSettings{Persistence: &tree.Persistence{}})},
		"TLS to its members":      {pool(tree.PoolSettings{TLSEnabled: new(false)})},
		"start using TLS":         {plan.UpdatePool{Pool: plan.PoolRef{ID: "plain"}, Settings: tree.PoolSettings{TLSEnabled: new(true)}}},
		"another CA":              {pool(tree.PoolSettings{CATLSContainerRef: new("ca")})},
		"send traffic to node":    {removeMember("10.0.0.1")},
		"all members":             {plan.SetMembers{Removed: []tree.Target{{}}}},
		"health monitor":          {plan.DeleteMonitor{}},
		"opens port 30080":        {plan.DeleteRule{Rule: rule}},
	} {
		preview, nodes := loadbalancer.Preview{Steps: steps}, []*v1.Node{nodeAt("node", "10.0.0.1"), shutOff, notReady}
		expect(t, serviceStops(served, preview, actual, nodes), want)
		expect(t, serviceStops(pending, preview, actual, nodes), "")
	}
}

func TestClosingNodes_OnlyOpenOnes(t *testing.T) {
	closed := nodeAt("closed", "10.0.0.2")
	closed.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue}}
	problems := []routes.Problem{{Node: "open", Err: errors.New("route")}, {Node: "closed", Err: errors.New("route")}}
	expect(t, closingNodes(problems, []*v1.Node{nodeAt("open", "10.0.0.1"), closed}), "Node open would take no new pods")
}

func TestRouteStops_OnlyWithPods(t *testing.T) {
	ports := []neutron.Port{{ID: "port", DeviceID: "server", FixedIPs: []neutron.FixedIP{{Address: "10.0.0.1"}}}}
	pods := []v1.Pod{{Status: v1.PodStatus{Phase: v1.PodRunning, HostIP: "10.0.0.1", PodIPs: []v1.PodIP{{IP: "10.244.1.5"}}}}}
	for want, s := range map[string]step.Step{
		"route to 10.244.1.0/24": routes.RemoveRoutes{Routes: []neutron.Route{
			{Destination: "10.244.1.0/24", NextHop: "10.0.0.1"}, {Destination: "10.244.1.0/24", NextHop: "10.0.0.9"},
		}},
		"pair 10.244.1.0/24": routes.SetPairs{PortID: "port", Remove: []string{"10.244.1.0/24", "10.244.2.0/24"}},
	} {
		expect(t, routeStops([]step.Step{s}, ports, pods), want)
	}
}

func TestAddressStops(t *testing.T) {
	cloud := cloudtest.New(simulator.Options{}, "10.0.0.0/24")
	same, changed, gone := kubetest.Node(cloud.Boot("same")), kubetest.Node(cloud.Boot("changed")), cloud.Boot("gone")
	changed.Status.Addresses = nodeAt("", "10.9.9.9").Status.Addresses
	cloud.DeleteServer(gone.ID)
	client := cloudtest.Client(t, cloud, openstack.New, openstack.Options{})
	got, err := nodeAddressStops(t.Context(), client, []*v1.Node{same, changed, kubetest.Node(gone)}, instances.Options{})
	if err != nil {
		t.Error(err)
	}
	expect(t, got, "Node changed would lose its address 10.9.9.9")
}
