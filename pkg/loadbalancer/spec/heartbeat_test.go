package spec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// gateway returns the input for a Service with many ports whose pools take all nodes.
func gateway(ports, nodes int) spec.Input {
	in := input(web())
	in.Service.Spec.Ports, in.Config.SubnetID = nil, nodesV4
	for i := range int32(ports) {
		in.Service.Spec.Ports = append(in.Service.Spec.Ports, v1.ServicePort{Name: fmt.Sprint("p", i), Protocol: v1.ProtocolTCP, Port: 2000 + i, NodePort: 30000 + i})
	}
	for i := range nodes {
		in.Nodes = append(in.Nodes, worker(fmt.Sprint("node-", i), fmt.Sprintf("10.1.%d.%d", i/250, i%250+1)))
	}
	return in
}

// withAllNodes returns a cloud in which the Service has an amphora with all nodes as members.
func withAllNodes(t *testing.T, in spec.Input) spec.Facts {
	t.Helper()
	in.Config.LBProvider = tree.OVN
	_, desired, _ := resolve(t, in, cloud())
	f := cloud()
	f.Balancer = &desired.Balancer
	f.Balancer.ID, f.Balancer.Provider, f.Balancer.Provisioning = id("9"), "amphora", tree.Active
	return f
}

func poolSizes(desired tree.Desired) []int {
	return lists.Unique(lists.Map(desired.Balancer.Listeners, func(l tree.Listener) int { return len(l.Pool.Members) }))
}

func TestHeartbeat_PoolSizes(t *testing.T) {
	for name, tt := range map[string]struct {
		in spec.Input
		// before is the Service when its load balancer got all nodes, or nil.
		before *spec.Input
		want   []int
		warns  bool
	}{
		"all nodes fit":                          {in: gateway(10, 266), want: []int{266}},
		"they do not":                            {in: gateway(10, 300), want: []int{266}, warns: true},
		"a larger load balancer that works":      {in: gateway(10, 290), before: new(gateway(10, 280)), want: []int{280}, warns: true},
		"one that cannot send its heartbeats":    {in: gateway(10, 300), before: new(gateway(10, 300)), want: []int{266}, warns: true},
		"a new port waits until others shrink":   {in: gateway(11, 266), before: new(gateway(10, 266)), want: []int{5, 242}, warns: true},
		"the ports leave room for only one each": {in: gateway(500, 3), want: []int{1}, warns: true},
	} {
		f := cloud()
		if tt.before != nil {
			f = withAllNodes(t, *tt.before)
		}
		_, desired, notices := resolve(t, tt.in, f)
		if got := poolSizes(desired); !slices.Equal(got, tt.want) || strings.Contains(reasons(notices), spec.TooManyMembers) != tt.warns {
			t.Errorf("%s: got pools of %v and the warnings %q, want %v, warning: %t", name, got, reasons(notices), tt.want, tt.warns)
		}
	}
}

func TestHeartbeat_TooManyPorts(t *testing.T) {
	in := gateway(520, 1)
	if got := complaints(in, cloud()); len(got) != 1 || !strings.Contains(got[0], "cannot report the status of 520 ports") {
		t.Errorf("a new Service: got %q, want a refusal", got)
	}
	if got := complaints(in, withAllNodes(t, in)); len(got) > 0 {
		t.Errorf("a Service that has these ports: got %q, want no refusal", got)
	}
}

func TestHeartbeat_LeavesRoomForOtherServices(t *testing.T) {
	in := gateway(10, 300)
	f := withAllNodes(t, gateway(10, 266))
	guest := tree.Listener{Protocol: tree.TCP, Port: 80, Tags: []string{"kube_service_blue_shop_api"}, Pool: &tree.Pool{Members: make([]tree.Member, 1)}}
	f.Balancer.Listeners = slices.Insert(f.Balancer.Listeners, 0, guest)
	if _, desired, _ := resolve(t, in, f); !slices.Equal(poolSizes(desired), []int{264}) {
		t.Errorf("got pools of %v, want 264", poolSizes(desired))
	}
}

func TestHeartbeat_NodesWithPodsComeFirst(t *testing.T) {
	in := gateway(100, 30)
	in.Service.Spec.ExternalTrafficPolicy, in.Service.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
	f := withAllNodes(t, gateway(100, 22))
	f.LocalEndpoints.Slices = []*discovery.EndpointSlice{{Endpoints: []discovery.Endpoint{
		{Addresses: []string{"10.244.0.2"}, NodeName: new("node-28")},
		{Addresses: []string{"10.244.1.2"}, NodeName: new("node-29"), Conditions: discovery.EndpointConditions{Ready: new(false)}},
	}}}
	intent, desired, _ := resolve(t, in, f)
	got := nodesBehind(desired.Balancer.Listeners[0])
	current := lists.Filter(got, func(name string) bool { return slices.Contains(nodesBehind(f.Balancer.Listeners[0]), name) })
	if !slices.Contains(got, "node-28") || !slices.Contains(got, "node-29") || len(current) != 20 || !intent.NeedsLocalEndpoints(f) {
		t.Errorf("got the members %v, want the two nodes with a pod and 20 current members", got)
	}
}

func TestHeartbeat_GuestOfFullBalancerIsNotRefused(t *testing.T) {
	in := gateway(10, 30)
	f := withAllNodes(t, in)
	f.Shared, f.Balancer.Listeners = true, []tree.Listener{{Protocol: tree.TCP, Port: 80, Tags: []string{"kube_service_blue_shop_api"}, Pool: &tree.Pool{Members: make([]tree.Member, 2700)}}}
	if _, desired, _ := resolve(t, in, f); !slices.Equal(poolSizes(desired), []int{1}) {
		t.Errorf("got pools of %v, want one member each until the other Service has made room", poolSizes(desired))
	}
}
