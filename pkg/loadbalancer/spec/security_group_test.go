package spec_test

import (
	"strings"
	"testing"

	"underlay/internal/neutron"
	"underlay/internal/testing/identitytest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// A member keeps its subnet, and the load balancer connects from that one: rules for the node's own subnet would block
// it.
func TestGroup_MemberSubnets(t *testing.T) {
	n := worker("n1", "10.9.0.11")
	in := input(web(), n)
	in.Config.ManageSecurityGroups = true
	f := cloud(n)
	there := nodesV4
	f.Balancer = &tree.Balancer{
		Name: "kube_service_blue_shop_web", Provider: "amphora", VIP: tree.VIP{SubnetID: nodesV4, Address: "10.0.0.99"},
		Listeners: []tree.Listener{{Name: "listener_0_kube_service_blue_shop_web", Protocol: tree.TCP, Port: 80, Pool: &tree.Pool{
			Name: "pool_0_kube_service_blue_shop_web", Protocol: tree.TCP,
			Members: []tree.Member{{Target: tree.Target{Address: "10.9.0.11", Port: 30080}, SubnetID: &there}},
		}}},
	}
	_, d, _ := resolve(t, in, f)
	if got := at(d.Balancer.Listeners[0].Pool.Members[0].SubnetID); got != nodesV4 {
		t.Fatalf("the member is in subnet %s", got)
	}
	found := map[string]bool{}
	for _, r := range d.SecurityGroup.Rules {
		if r.PortMin == 30080 {
			found[r.RemotePrefix] = true
		}
	}
	if !found["10.0.0.0/24"] {
		t.Errorf("NodePort 30080 is open to %v, want the subnet that the load balancer comes from", found)
	}
}

// A machine that was recreated under its Node carries the group, though the provider id
// names the one before.
func TestGroup_ReplacedServer(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	in, f := input(web(), n), cloud(n)
	in.Config.ManageSecurityGroups = true
	n.Status.NodeInfo.SystemUUID = strings.ToUpper(id("a"))
	for i := range f.Ports {
		f.Ports[i].DeviceID = id("a")
	}
	_, d, _ := resolve(t, in, f)
	if got := d.SecurityGroup.PortIDs; len(got) != 1 {
		t.Errorf("got ports %v, want that of the machine that runs the node", got)
	}
}

// Nodes and routes find the same servers for the same Nodes.
func TestWhichServer(t *testing.T) {
	want := map[string]string{}
	var ports []neutron.Port
	for _, s := range identitytest.Servers {
		want[s.ID] = s.Port
		ports = append(ports, neutron.Port{
			ID: s.Port, DeviceID: s.ID, DeviceOwner: "compute:nova", PortSecurity: true, FixedIPs: []neutron.FixedIP{{SubnetID: nodesV4, Address: s.Address}},
		})
	}
	for _, c := range identitytest.Cases {
		in, f := input(web(), c.Node), cloud()
		in.Config.ManageSecurityGroups, in.Config.SubnetID = true, nodesV4
		f.Ports = ports
		_, d, notices := resolve(t, in, f)
		if got := strings.Join(d.SecurityGroup.PortIDs, " "); got != want[c.Want] {
			t.Errorf("%s: got port %q, want %q", c.Name, got, want[c.Want])
		}
		if reported := reasons(notices) == spec.NodesShutOut; reported != (c.Want == "") {
			t.Errorf("%s: got notices %v", c.Name, notices)
		}
	}
}
