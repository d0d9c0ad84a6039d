package explain_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

func TestSecurityGroupCheck_OfNodesAndPods(t *testing.T) {
	node := v1.Node{
		Spec:   v1.NodeSpec{PodCIDR: "10.244.1.0/24"},
		Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.0.0.5"}}},
	}
	rule := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 30000, PortMax: 31000, RemotePrefix: "10.0.0.0/24"}
	for name, tt := range map[string]struct {
		address           string
		port, monitorPort int
		want              explain.State
	}{
		"an open NodePort":      {"10.0.0.5", 30080, 0, explain.OK},
		"a closed NodePort":     {"10.0.0.5", 32000, 0, explain.Broken},
		"a closed health check": {"10.0.0.5", 30080, 32000, explain.Broken},
		"a pod":                 {"10.244.1.7", 8080, 0, explain.Broken},
		"a stranger":            {"192.0.2.1", 8080, 0, explain.None},
	} {
		member := tree.Member{Target: tree.Target{Address: tt.address, Port: tt.port}, MonitorPort: &tt.monitorPort}
		a := explain.SecurityGroupCheck{
			Service:  &v1.Service{Spec: v1.ServiceSpec{Ports: []v1.ServicePort{{Port: 80}}}},
			Balancer: &tree.Balancer{VIP: tree.VIP{SubnetID: "subnet"}},
			Pools:    map[tree.Key]tree.Pool{{Transport: tree.TCP, Port: 80}: {Members: []tree.Member{member}, Monitor: &tree.Monitor{}}},
			Nodes:    []v1.Node{node},
			Ports:    []neutron.Port{{ID: "port", PortSecurity: true, SecurityGroupIDs: []string{"group"}, FixedIPs: []neutron.FixedIP{{SubnetID: "subnet", Address: "10.0.0.5"}}}},
			Subnets:  []neutron.Subnet{{ID: "subnet", CIDR: "10.0.0.0/24"}},
			Groups:   []neutron.SecurityGroup{{ID: "group", Rules: []neutron.GroupRule{{RuleMatch: rule}}}},
		}
		if got := a.Hop(); got.State != tt.want {
			t.Errorf("%s: got %+v, want %s", name, got, tt.want)
		}
	}
}
