package plan_test

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/skip"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// size is how large a Service and its project are.
type size struct {
	ports, nodes int
	// pods serve the ports instead of the nodes; strangers are Neutron ports of others.
	pods, strangers int
}

// served is a Service with its load balancer and its managed group, and all that a reconcile passes to spec and plan.
type served struct {
	input  spec.Input
	facts  spec.Facts
	actual tree.Actual
}

func addressOf(network, i int) string { return fmt.Sprintf("10.%d.%d.%d", network, i/250, i%250+1) }

func serverPort(network, i int) neutron.Port {
	return neutron.Port{
		ID: fmt.Sprintf("port-%d-%06d", network, i), NetworkID: "network", PortSecurity: true, SecurityGroupIDs: []string{"group"},
		DeviceID: fmt.Sprintf("%08x-0000-4000-8000-%012x", i, network), DeviceOwner: "compute:nova",
		FixedIPs: []neutron.FixedIP{{SubnetID: "subnet", Address: addressOf(network, i)}},
	}
}

// newServed has a TCP and a UDP port at each number, and an annotation for each TCP port.
func newServed(t testing.TB, s size) *served {
	t.Helper()
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2", Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer},
	}
	pods := &discovery.EndpointSlice{AddressType: discovery.AddressTypeIPv4}
	for i := range int32(s.ports) {
		port := v1.ServicePort{Name: fmt.Sprint("p", i), Protocol: v1.ProtocolUDP, Port: 1 + i/2, NodePort: 30000 + i}
		if i%2 == 0 {
			port.Protocol, service.Annotations[spec.Prefix+"port."+port.Name+".lb-method"] = v1.ProtocolTCP, "SOURCE_IP"
		}
		if s.pods > 0 {
			port.NodePort, pods.Ports = 0, append(pods.Ports, discovery.EndpointPort{Name: &port.Name, Port: new(1 + i)})
		}
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	for i := range s.pods {
		pods.Endpoints = append(pods.Endpoints, discovery.Endpoint{Addresses: []string{addressOf(244, i)}})
	}
	provider := "amphora"
	if s.ports > 2 {
		provider = "vendor" // an amphora takes only about 500 ports
	}
	w := &served{
		input: spec.Input{
			Service: service, Endpoints: []*discovery.EndpointSlice{pods}, PodRoutes: true, Cluster: owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"},
			Config: config.LoadBalancer{LBProvider: provider, LBMethod: "ROUND_ROBIN", InternalLB: true, CreateMonitor: true, ManageSecurityGroups: true},
		},
		facts: spec.Facts{Version: tree.Version{Major: 2, Minor: 29}, Subnets: []neutron.Subnet{{ID: "subnet", NetworkID: "network", CIDR: "10.0.0.0/15"}}},
	}
	for i := range s.nodes {
		port, node := serverPort(0, i), &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("node-", i)}}
		node.Spec.ProviderID, node.Status.NodeInfo.SystemUUID = "openstack:///"+port.DeviceID, port.DeviceID
		node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: port.FixedIPs[0].Address}}
		w.input.Nodes, w.actual.Ports = append(w.input.Nodes, node), append(w.actual.Ports, port)
	}
	w.facts.Ports = slices.Clone(w.actual.Ports)
	for i := range s.strangers {
		w.facts.Ports = append(w.facts.Ports, serverPort(1, i))
	}
	w.create(w.resolve(t, w.read(t)))
	return w
}

// create puts into the cloud what is desired.
func (s *served) create(desired tree.Desired) {
	b := desired.Balancer
	b.ID, b.Provisioning, b.VIP.Address = "balancer", tree.Active, "10.1.255.1"
	for i := range b.Listeners {
		l := &b.Listeners[i]
		l.ID, l.Pool.ID, l.Pool.MonitorID = fmt.Sprint("listener-", i), fmt.Sprint("pool-", i), fmt.Sprint("monitor-", i)
		l.Pool.ListenerIDs = []string{l.ID}
	}
	group := neutron.SecurityGroup{ID: "group", Name: desired.SecurityGroup.Name, Description: desired.SecurityGroup.Description}
	for i, match := range desired.SecurityGroup.Rules {
		group.Rules = append(group.Rules, neutron.GroupRule{ID: fmt.Sprint("rule-", i), RuleMatch: match, Description: desired.Cluster.Tag()})
	}
	s.facts.Balancer, s.actual.Balancer, s.actual.Owned, s.actual.SecurityGroups = &b, &b, true, []neutron.SecurityGroup{group}
}

func (s *served) read(t testing.TB) spec.Intent {
	t.Helper()
	intent, err := spec.Read(s.input)
	if err != nil {
		t.Fatal(err)
	}
	return intent
}

func (s *served) resolve(t testing.TB, intent spec.Intent) tree.Desired {
	t.Helper()
	desired, _, err := intent.Resolve(s.facts)
	if err != nil {
		t.Fatal(err)
	}
	return desired
}

// stages are the four calls of a reconcile, each ready to run by itself.
func (s *served) stages(t testing.TB) map[string]func() {
	t.Helper()
	intent := s.read(t)
	desired := s.resolve(t, intent)
	return map[string]func(){
		"Read":    func() { s.read(t) },
		"Resolve": func() { s.resolve(t, intent) },
		"Plan":    func() { plan.Plan(desired, s.actual) },
		"Check": func() {
			if err := plan.Check(desired, s.actual); err != nil {
				t.Fatal(err)
			}
		},
	}
}

func (s *served) nodeLeaves() { s.input.Nodes = s.input.Nodes[1:] }

// portsMove replaces each listener, pool and rule by another.
func (s *served) portsMove() {
	for i := range s.input.Service.Spec.Ports {
		port := &s.input.Service.Spec.Ports[i]
		port.Port, port.NodePort = port.Port+20000, port.NodePort-20000
	}
}

// listenersVanish leaves each pool idle.
func (s *served) listenersVanish() {
	b := s.actual.Balancer
	for i := range b.Listeners {
		b.Pools = append(b.Pools, *b.Listeners[i].Pool)
	}
	b.Listeners = nil
}

// membersMove asks for the members in another subnet.
func (s *served) membersMove() {
	const subnet = "66666666-6666-4666-8666-666666666666"
	s.facts.Subnets = append(s.facts.Subnets, neutron.Subnet{ID: subnet, NetworkID: "network", CIDR: "10.2.0.0/16"})
	s.input.Service.Annotations[spec.Prefix+"member-subnet-id"] = subnet
}

// processorTime is the least of two runs. It counts this thread alone, so that other programs and the garbage collector
// do not matter.
func processorTime(t *testing.T, run func()) time.Duration {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	now := func() time.Duration {
		var at unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &at); err != nil {
			t.Fatal(err)
		}
		return time.Duration(at.Nano())
	}
	least := time.Hour
	for range 2 {
		runtime.GC()
		start := now()
		run()
		least = min(least, now()-start)
	}
	return least
}

// With 40 times the size, quadratic work costs 40 times as much for each item. The tolerance is for sorting and the
// processor's caches.
func TestScale_Linear(t *testing.T) {
	skip.Slow(t)
	const tolerance = 5
	ports := func(n int) size { return size{ports: n, nodes: 2} }
	nodes := func(n int) size { return size{ports: 2, nodes: n} }
	for name, tt := range map[string]struct {
		size   func(n int) size
		change func(*served)
	}{
		"ports, a node leaves":    {ports, (*served).nodeLeaves},
		"ports move":              {ports, (*served).portsMove},
		"ports lose listeners":    {ports, (*served).listenersVanish},
		"ports of pods":           {func(n int) size { return size{ports: n, nodes: 2, pods: 2} }, (*served).nodeLeaves},
		"nodes, one leaves":       {nodes, (*served).nodeLeaves},
		"nodes in another subnet": {nodes, (*served).membersMove},
		"pods and nodes":          {func(n int) size { return size{ports: 2, nodes: n, pods: n} }, (*served).nodeLeaves},
	} {
		t.Run(name, func(t *testing.T) {
			small := map[string]time.Duration{}
			for _, n := range []int{100, 600, 4000} {
				w := newServed(t, tt.size(n))
				if steps := plan.Plan(w.resolve(t, w.read(t)), w.actual); len(steps) > 0 {
					t.Fatalf("before the change: got the step %s, want none", steps[0])
				}
				tt.change(w)
				for stage, run := range w.stages(t) {
					each := processorTime(t, run) / time.Duration(n)
					if n == 100 {
						small[stage] = each
					} else if each > tolerance*small[stage] {
						t.Errorf("%s takes %v for each of %d, and %v for each of 100", stage, each, n, small[stage])
					}
				}
				if t.Failed() {
					return // the next size would take too long
				}
			}
		})
	}
}

func BenchmarkNodeLeaves(b *testing.B) {
	for _, s := range []size{
		{ports: 2, nodes: 50}, {ports: 2, nodes: 250}, {ports: 2, nodes: 250, strangers: 20000}, {ports: 100, nodes: 30}, {ports: 1000, nodes: 30},
	} {
		b.Run(fmt.Sprintf("ports=%d,nodes=%d,strangers=%d", s.ports, s.nodes, s.strangers), func(b *testing.B) {
			w := newServed(b, s)
			w.nodeLeaves()
			stages := w.stages(b)
			for _, stage := range []string{"Read", "Resolve", "Plan", "Check"} {
				b.Run(stage, func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						stages[stage]()
					}
				})
			}
		})
	}
}
