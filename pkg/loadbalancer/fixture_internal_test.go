package loadbalancer

import (
	"errors"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

const (
	testBalancerID = "7c1f4a52-0d3e-4b6a-8f27-5e9b1c3d7a40"
	testVIP        = "10.0.0.5"
	testFloatingIP = "203.0.113.5"
	testNodeIP     = "10.0.0.11"
)

var (
	testCluster = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	errTest     = errors.New("injected error")
)

// sharedFixture is the observed state of a healthy load balancer with a floating IP. Its owner shop/web has port 80,
// and its guest shop/api has port 81.
type sharedFixture struct {
	old          *tree.Balancer
	owner, guest *observation
	// rs describes a replacement with the same settings, and next is a complete one.
	rs   *replacementSpec
	next *tree.Balancer
	// repair is the owner's assessment.
	repair    *repairAssessment
	history   *replacementHistory
	reconcile *reconcile
	// cloud is set only by runWithController.
	cloud *cloudtest.Cloud
}

func newSharedFixture() *sharedFixture {
	f := &sharedFixture{old: newTestBalancer(), next: newTestBalancer()}
	f.next.ID, f.next.VIP.PortID, f.next.VIP.Address = "next", "next-port", "10.0.0.6"
	writeOrigin(f.next, owner.Origin{Replaces: f.old.ID})

	f.owner, f.guest = newTestObservation(f.old, "web", 80), newTestObservation(f.old, "api", 81)
	f.owner.actual.Owned = true
	all := sharingServices{f.owner, f.guest}
	for _, observed := range all {
		observed.kube.services = []*v1.Service{f.owner.kube.Service, f.guest.kube.Service}
		observed.assigned.Standby = []*tree.Balancer{f.next}
	}
	f.rs = &replacementSpec{old: f.old, inEffect: f.old, services: all, balancer: all.replacementWithoutListeners(), desired: lists.Map(all, desiredOnReplacement)}
	f.owner.repair = repairAssessment{replacement: f.rs, leadsReplacement: true}
	f.reconcile = newReconcile(&serviceState{service: f.owner.kube.Service}, request{})
	f.repair, f.history = &f.owner.repair, &f.reconcile.state.replacements
	return f
}

func newTestBalancer() *tree.Balancer {
	return &tree.Balancer{
		ID: testBalancerID, Name: "kube_service_blue_shop_web", Tags: []string{testCluster.Tag()}, Provider: "amphora",
		Provisioning: tree.Active, Operating: tree.Online,
		VIP:       tree.VIP{NetworkID: "network", SubnetID: "subnet", PortID: "port", Address: testVIP},
		Listeners: []tree.Listener{newTestListener("web", 80), newTestListener("api", 81)},
	}
}

func newTestListener(service string, port int) tree.Listener {
	tags := []string{"kube_service_blue_shop_" + service}
	member := tree.Member{Target: tree.Target{Address: testNodeIP, Port: 30000 + port}, Provisioning: tree.Active}
	return tree.Listener{
		ID: "listener-" + service, Tags: tags, Protocol: tree.TCP, Port: port, Provisioning: tree.Active,
		Pool: &tree.Pool{ID: "pool-" + service, Tags: tags, Protocol: tree.TCP, Members: []tree.Member{member}, Provisioning: tree.Active},
	}
}

func newTestObservation(b *tree.Balancer, name string, port int) *observation {
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: int32(port), NodePort: int32(30000 + port)}}},
	}
	node := &v1.Node{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: testNodeIP}}}}
	floatingIPs := []tree.FloatingIP{{ID: "floating-ip", Address: testFloatingIP, NetworkID: "public", PortID: b.VIP.PortID}}
	desired := newTestBalancer()
	desired.VIP.PortID, desired.Listeners = "", []tree.Listener{newTestListener(name, port)}
	observed := &observation{
		kube:     kubeState{Input: spec.Input{Service: service, Cluster: testCluster, Nodes: []*v1.Node{node}}},
		assigned: assign.Grant{Input: &assign.Input{FloatingIPs: lists.Pointers(floatingIPs)}},
		actual:   tree.Actual{Balancer: b, FloatingIPs: floatingIPs},
		desired: tree.Desired{
			Cluster: testCluster, Service: spec.ServiceOf(service), BalancerName: testCluster.BalancerName(spec.ServiceOf(service)),
			Balancer: *desired, FloatingIP: &tree.DesiredFloatingIP{NetworkID: "public"},
		},
		reliableValues: plan.Certain{Members: true, Ranges: true},
		health:         health.Status{InEffect: b},
	}
	setIngress(observed, testFloatingIP)
	return observed
}

func setIngress(observed *observation, addresses ...string) {
	observed.kube.Service.Status.LoadBalancer.Ingress = lists.Map(addresses, func(ip string) v1.LoadBalancerIngress { return v1.LoadBalancerIngress{IP: ip} })
}

func writeOrigin(b *tree.Balancer, origin owner.Origin) {
	b.Tags, b.Description = origin.Write(testCluster, b.Tags, b.Description)
}

// sharedCases maps the name of a test case to a change of the fixture and the expected result.
type sharedCases[T comparable] map[string]struct {
	change func(*sharedFixture)
	want   T
}

func (cases sharedCases[T]) run(t *testing.T, result func(*sharedFixture) T) {
	t.Helper()
	for name, tt := range cases {
		t.Run(name, func(t *testing.T) {
			f := newSharedFixture()
			if tt.change != nil {
				tt.change(f)
			}
			if got := result(f); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

// newController returns a controller that is not running. Its cloud has networks, but not the fixture's load balancers.
func (f *sharedFixture) newController(t *testing.T) (*Controller, *cloudtest.Cloud) {
	t.Helper()
	sim := cloudtest.New(simulator.Options{})
	nodes := func() []*v1.Node { return f.owner.kube.Nodes }
	services := func() []*v1.Service { return f.owner.kube.services }
	return New(cloudtest.Client(t, sim, openstack.New, openstack.Options{}), nil, nil, nodes, services, Options{}), sim
}

// runWithController is like run, but in virtual time and with a controller.
func (cases sharedCases[T]) runWithController(t *testing.T, result func(*testing.T, *sharedFixture, *Controller) T) {
	t.Helper()
	for name, tt := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newSharedFixture()
				c, sim := f.newController(t)
				f.cloud = sim
				if tt.change != nil {
					tt.change(f)
				}
				if got := result(t, f, c); got != tt.want {
					t.Errorf("got %v, want %v", got, tt.want)
				}
			})
		})
	}
}
