// Package balancertest provides the state of a shared load balancer, for the unit tests of pkg/loadbalancer and its parts.
package balancertest

import (
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// These are the ID and the addresses of the load balancer from NewBalancer, and the address of its only member.
const (
	BalancerID = "7c1f4a52-0d3e-4b6a-8f27-5e9b1c3d7a40"
	VIP        = "10.0.0.5"
	FloatingIP = "203.0.113.5"
	NodeIP     = "10.0.0.11"
)

// Cluster is the cluster that the load balancer belongs to.
var Cluster = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}

// Service is the actual and the desired state of one Service.
type Service struct {
	Input    spec.Input
	Assigned assign.Grant
	Actual   tree.Actual
	Desired  tree.Desired
}

// Shared is a healthy load balancer with a floating IP. Its owner shop/web has port 80, and its guest shop/api has port 81.
type Shared struct {
	// Old serves the Services, and Next is a complete replacement.
	Old, Next    *tree.Balancer
	Owner, Guest Service
}

// NewShared returns a Shared that the caller may change.
func NewShared() Shared {
	s := Shared{Old: NewBalancer(), Next: NewBalancer()}
	s.Next.ID, s.Next.VIP.PortID, s.Next.VIP.Address = "next", "next-port", "10.0.0.6"
	WriteOrigin(s.Next, owner.Origin{Replaces: s.Old.ID})
	s.Owner, s.Guest = NewService(s.Old, "web", 80), NewService(s.Old, "api", 81)
	s.Owner.Actual.Owned = true
	s.Owner.Assigned.Standby, s.Guest.Assigned.Standby = []*tree.Balancer{s.Next}, []*tree.Balancer{s.Next}
	return s
}

// Services returns the owner and the guest.
func (s Shared) Services() []*v1.Service {
	return []*v1.Service{s.Owner.Input.Service, s.Guest.Input.Service}
}

// NewBalancer returns a load balancer like Shared.Old.
func NewBalancer() *tree.Balancer {
	return &tree.Balancer{
		ID: BalancerID, Name: "kube_service_blue_shop_web", Tags: []string{Cluster.Tag()}, Provider: "amphora",
		Provisioning: tree.Active, Operating: tree.Online,
		VIP:       tree.VIP{NetworkID: "network", SubnetID: "subnet", PortID: "port", Address: VIP},
		Listeners: []tree.Listener{NewListener("web", 80), NewListener("api", 81)},
	}
}

// NewListener returns the listener of a Service in the namespace shop.
func NewListener(service string, port int) tree.Listener {
	tags := []string{"kube_service_blue_shop_" + service}
	member := tree.Member{Target: tree.Target{Address: NodeIP, Port: 30000 + port}, Provisioning: tree.Active}
	return tree.Listener{
		ID: "listener-" + service, Tags: tags, Protocol: tree.TCP, Port: port, Provisioning: tree.Active,
		Pool: &tree.Pool{ID: "pool-" + service, Tags: tags, Protocol: tree.TCP, Members: []tree.Member{member}, Provisioning: tree.Active},
	}
}

// NewService returns a Service in the namespace shop that b serves at one port.
func NewService(b *tree.Balancer, name string, port int) Service {
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: int32(port), NodePort: int32(30000 + port)}}},
	}
	node := &v1.Node{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: NodeIP}}}}
	floatingIPs := []tree.FloatingIP{{ID: "floating-ip", Address: FloatingIP, NetworkID: "public", PortID: b.VIP.PortID}}
	desired := NewBalancer()
	desired.VIP.PortID, desired.Listeners = "", []tree.Listener{NewListener(name, port)}
	SetIngress(service, FloatingIP)
	return Service{
		Input:    spec.Input{Service: service, Cluster: Cluster, Nodes: []*v1.Node{node}},
		Assigned: assign.Grant{Input: &assign.Input{FloatingIPs: lists.Pointers(floatingIPs)}},
		Actual:   tree.Actual{Balancer: b, FloatingIPs: floatingIPs},
		Desired: tree.Desired{
			Cluster: Cluster, Service: spec.ServiceOf(service), BalancerName: Cluster.BalancerName(spec.ServiceOf(service)),
			Balancer: *desired, FloatingIP: &tree.DesiredFloatingIP{NetworkID: "public"},
		},
	}
}

// SetIngress replaces the addresses in the status of a Service.
func SetIngress(service *v1.Service, addresses ...string) {
	service.Status.LoadBalancer.Ingress = lists.Map(addresses, func(ip string) v1.LoadBalancerIngress { return v1.LoadBalancerIngress{IP: ip} })
}

// WriteOrigin stores origin on b.
func WriteOrigin(b *tree.Balancer, origin owner.Origin) {
	b.Tags, b.Description = origin.Write(Cluster, b.Tags, b.Description)
}

// Cases maps the name of a test case to a change of a fixture, which may be nil, and the expected result.
type Cases[F any, T comparable] map[string]struct {
	Change func(*F)
	Want   T
}

// Run runs each case in virtual time. start returns a new fixture, and a function that computes the result from it.
func (cases Cases[F, T]) Run(t *testing.T, start func(*testing.T) (*F, func() T)) {
	t.Helper()
	for name, tt := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, result := start(t)
				if tt.Change != nil {
					tt.Change(f)
				}
				if got := result(); got != tt.Want {
					t.Errorf("got %v, want %v", got, tt.Want)
				}
			})
		})
	}
}

// Create creates a Service's load balancer in a cloud, at the address VIP, and writes its ID to the Service.
func Create(t *testing.T, api cloudapi.Cloud, subnetID string, service *v1.Service) tree.Balancer {
	t.Helper()
	name := Cluster.BalancerName(spec.ServiceOf(service))
	b, err := api.CreateLoadBalancer(t.Context(), tree.Balancer{Name: name, Tags: []string{name, Cluster.Tag()}, VIP: tree.VIP{SubnetID: subnetID, Address: VIP}})
	if err != nil {
		t.Fatal(err)
	}
	service.Annotations[spec.LoadBalancerID] = b.ID
	return b
}
