package assign_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestHasForeignStatus(t *testing.T) {
	const address, balancerID = "10.0.200.10", "11111111-1111-4111-8111-111111111111"
	type edit = func(*v1.Service, *assign.Input)
	annotated := func(key, value string) edit {
		return func(s *v1.Service, _ *assign.Input) { s.Annotations[key] = value }
	}
	floatingIP := func(port string) edit {
		return func(_ *v1.Service, in *assign.Input) {
			in.FloatingIPs = []*tree.FloatingIP{{ID: "f", Address: address, PortID: port}}
		}
	}
	balancer := func(vip string) edit {
		return func(s *v1.Service, in *assign.Input) {
			name := in.Cluster.BalancerName(spec.ServiceOf(s))
			b := &tree.Balancer{ID: balancerID, Name: name, Tags: []string{name, in.Cluster.Tag()}, VIP: tree.VIP{Address: vip, PortID: "vip"}}
			in.Balancers, in.Trees[b.ID] = []*tree.Balancer{b}, b
		}
	}
	for name, c := range map[string]struct {
		edit    edit
		foreign bool
	}{
		"only the status":                  {func(*v1.Service, *assign.Input) {}, true},
		"no status":                        {func(s *v1.Service, _ *assign.Input) { s.Status = v1.ServiceStatus{} }, false},
		"the address annotation":           {annotated(spec.LoadBalancerAddress, address), false},
		"the settings annotation":          {annotated(spec.LoadBalancerSettings, "{}"), false},
		"the ID of a lost load balancer":   {annotated(spec.LoadBalancerID, balancerID), false},
		"an unattached floating IP":        {floatingIP(""), false},
		"the floating IP of a node":        {floatingIP("node"), true},
		"a load balancer at the address":   {balancer(address), false},
		"a load balancer at another place": {balancer("10.0.0.5"), true},
		"a load balancer and a host name": {func(s *v1.Service, in *assign.Input) {
			balancer("10.0.0.5")(s, in)
			s.Status.LoadBalancer.Ingress[0] = v1.LoadBalancerIngress{Hostname: "web.example.org"}
		}, false},
		"the ID in a rejected Service": {func(s *v1.Service, _ *assign.Input) {
			s.Annotations[spec.LoadBalancerID] = balancerID
			s.Status.Conditions = []metav1.Condition{{Type: "LoadBalancerReady", Status: metav1.ConditionFalse, Reason: "Invalid"}}
		}, true},
		"the ready condition": {func(s *v1.Service, _ *assign.Input) {
			s.Status.Conditions = []metav1.Condition{{Type: "LoadBalancerReady", Status: metav1.ConditionTrue}}
		}, false},
	} {
		service := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: map[string]string{}}}
		service.Spec.Type, service.Status.LoadBalancer.Ingress = v1.ServiceTypeLoadBalancer, []v1.LoadBalancerIngress{{IP: address}}
		in := &assign.Input{Cluster: owner.Cluster{Name: "blue", UID: "uid"}, Services: []*v1.Service{service}, Trees: map[string]*tree.Balancer{}}
		c.edit(service, in)
		if got := assign.HasForeignStatus(service, assign.Of(in, service, false)); got != c.foreign {
			t.Errorf("%s: got %t, want %t", name, got, c.foreign)
		}
	}
}
