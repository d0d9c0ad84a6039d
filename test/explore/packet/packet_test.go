package packet_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

const client, public, vip = "198.51.100.7", "203.0.113.4", "10.0.0.9"

// network has one amphora with a floating IP, whose member is the NodePort of shop/web on a node with a pod.
func network() *packet.Network {
	n := &packet.Network{
		Balancers: []simulator.LoadBalancerState{{
			Provider: "amphora", AdminStateUp: true, VIPAddress: vip,
			Listeners: []simulator.ListenerState{{AdminStateUp: true, Protocol: "HTTP", Port: 80, DefaultPoolID: "pool"}},
			Pools:     []simulator.PoolState{{ID: "pool", AdminStateUp: true, Members: []simulator.MemberState{{AdminStateUp: true, Address: "10.0.0.5", Port: 30080, Weight: 1}}}},
		}},
		FloatingIPs: []simulator.FloatingIPState{{Address: public, PortID: "vip", FixedIP: vip}},
		Ports: []simulator.PortState{{
			DeviceID: "server", PortSecurity: true, SecurityGroups: []string{"group"},
			FixedIPs: []simulator.FixedIPState{{Address: "10.0.0.5"}}, AllowedAddressPairs: []simulator.AddressPairState{{IPAddress: "10.244.0.0/24"}},
		}},
		Groups: []simulator.SecurityGroupState{{ID: "group", Rules: []simulator.SecurityRuleState{
			{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 8080, PortMax: 30080, RemotePrefix: "10.0.0.0/16"},
		}}},
		Routers: []simulator.RouterState{{
			Interfaces: []simulator.InterfaceState{{CIDR: "10.0.0.0/16"}}, Routes: []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: "10.0.0.5"}},
		}},
	}
	app := map[string]string{"app": "web"}
	n.Nodes = []v1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: v1.NodeStatus{NodeInfo: v1.NodeSystemInfo{SystemUUID: "SERVER"}}}}
	n.Services = []v1.Service{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: v1.ServiceSpec{
		Selector: app, HealthCheckNodePort: 30000, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080, TargetPort: intstr.FromInt(8080)}},
	}}}
	n.Pods = []v1.Pod{{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pod", Labels: app}, Spec: v1.PodSpec{NodeName: "node"},
		Status: v1.PodStatus{PodIP: "10.244.0.2", Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}},
	}}
	return n
}

func member(n *packet.Network) *simulator.MemberState { return &n.Balancers[0].Pools[0].Members[0] }

func toPod(n *packet.Network) { member(n).Address, member(n).Port = "10.244.0.2", 8080 }

func TestSend(t *testing.T) {
	type change = func(n *packet.Network, p *packet.Packet)
	for _, c := range []struct {
		want   string
		change change
	}{
		{"shop/web on node", func(*packet.Network, *packet.Packet) {}},
		{"shop/web on node", func(_ *packet.Network, p *packet.Packet) { p.From, p.To = "10.0.3.3", vip }},
		{"shop/web on node", func(_ *packet.Network, p *packet.Packet) { p.From, p.To = "192.168.7.7", vip }},
		{"the address is not public", func(_ *packet.Network, p *packet.Packet) { p.To = vip }},
		{"the floating IP is not attached", func(n *packet.Network, _ *packet.Packet) { n.FloatingIPs[0].PortID = "" }},
		{"no listener has the port", func(_ *packet.Network, p *packet.Packet) { p.Protocol = v1.ProtocolUDP }},
		{"the listener is disabled", func(n *packet.Network, _ *packet.Packet) { n.Balancers[0].AdminStateUp = false }},
		{"the listener does not allow the client", func(n *packet.Network, _ *packet.Packet) {
			n.Balancers[0].Listeners[0].AllowedCIDRs = []string{"192.0.2.0/24"}
		}},
		{"the listener has no pool", func(n *packet.Network, _ *packet.Packet) { n.Balancers[0].Pools = nil }},
		{"the pool has no members", func(n *packet.Network, _ *packet.Packet) { member(n).Weight = 0 }},
		{"no security group of the node allows the packet", func(n *packet.Network, _ *packet.Packet) { n.Balancers[0].Provider = "ovn" }},
		{"no port has the address", func(n *packet.Network, _ *packet.Packet) { n.Ports = nil }},
		{"the address is not on a node", func(n *packet.Network, _ *packet.Packet) { n.Nodes = nil }},
		{"the node forwards nothing", func(n *packet.Network, _ *packet.Packet) { n.Stalled = []string{"node"} }},
		{"down", func(n *packet.Network, _ *packet.Packet) {
			n.Balancers[0].Pools[0].Monitor, member(n).MonitorPort, n.Stalled = &simulator.MonitorState{}, 30000, []string{"node"}
		}},
		{"no Service has the NodePort", func(n *packet.Network, _ *packet.Packet) { n.Services = nil }},
		{"the node has no pod of the Service", func(n *packet.Network, _ *packet.Packet) {
			n.Services[0].Spec.ExternalTrafficPolicy, n.Pods = v1.ServiceExternalTrafficPolicyLocal, nil
		}},
		{"shop/web on node", func(n *packet.Network, _ *packet.Packet) {
			n.Balancers[0].Pools[0].Monitor, member(n).MonitorPort = &simulator.MonitorState{}, 30000
		}},
		{"down", func(n *packet.Network, _ *packet.Packet) {
			n.Balancers[0].Pools[0].Monitor, member(n).MonitorPort, n.Pods = &simulator.MonitorState{}, 30000, nil
		}},
		{"shop/web on node pod", func(n *packet.Network, _ *packet.Packet) { toPod(n) }},
		{"the router has no route", func(n *packet.Network, _ *packet.Packet) { toPod(n); n.Routers[0].Routes = nil }},
		{"the next hop has no address pair", func(n *packet.Network, _ *packet.Packet) { toPod(n); n.Ports[0].AllowedAddressPairs = nil }},
		{"the node has no pod with the address", func(n *packet.Network, _ *packet.Packet) { toPod(n); n.Pods = nil }},
	} {
		n, p := network(), packet.Packet{From: client, To: public, Protocol: v1.ProtocolTCP, Port: 80}
		c.change(n, &p)
		if got := describe(n.Send(p)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

const client6, vip6, node6 = "2001:db8:a::7", "2001:db8:7::9", "2001:db8:7::5"

// variant is a change of the network, and the fate of a packet afterwards.
type variant struct {
	name, want string
	change     func(n *packet.Network)
}

// sendAfterEach makes the changes one on top of the other.
func sendAfterEach(t *testing.T, from, to string, variants []variant) {
	t.Helper()
	n := network()
	for _, v := range variants {
		v.change(n)
		if got := describe(n.Send(packet.Packet{From: from, To: to, Protocol: v1.ProtocolTCP, Port: 80})); got != v.want {
			t.Errorf("%s: got %q, want %q", v.name, got, v.want)
		}
	}
}

const arrives, filtered = "shop/web on node", "no security group of the node allows the packet"

func TestSend_IPv6(t *testing.T) {
	sendAfterEach(t, client6, vip6, []variant{
		{"HAProxy translates", arrives, func(n *packet.Network) { n.Balancers[0].AdditionalVIPs = []simulator.FixedIPState{{Address: vip6}} }},
		{"OVN does not", "the pool has no members", func(n *packet.Network) { n.Balancers[0].Provider = "ovn" }},
		{"a rule for all of IPv4", filtered, func(n *packet.Network) {
			member(n).Address = node6
			n.Ports[0].FixedIPs[0].Address = node6
			n.Routers[0].Interfaces[0].CIDR = "2001:db8:7::/64"
			n.Groups[0].Rules[0].RemotePrefix = ""
		}},
		{"a rule for IPv6", arrives, func(n *packet.Network) { n.Groups[0].Rules[0].EtherType = "IPv6" }},
		{"an IPv4 Service", "the Service lacks the IP family", func(n *packet.Network) { n.Services[0].Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol} }},
		{"an IPv4 range", "the listener does not allow the client", func(n *packet.Network) { n.Balancers[0].Listeners[0].AllowedCIDRs = []string{"0.0.0.0/0"} }},
	})
	sendAfterEach(t, client6, "fd00::9", []variant{
		{"a unique local address", "the address is not public", func(n *packet.Network) { n.Balancers[0].VIPAddress = "fd00::9" }},
	})
}

func TestSend_GroupsAddUp(t *testing.T) {
	sendAfterEach(t, client, public, []variant{
		{"an open group elsewhere", filtered, func(n *packet.Network) {
			n.Balancers[0].Provider = "ovn"
			n.Groups = append(n.Groups, simulator.SecurityGroupState{ID: "open", Rules: []simulator.SecurityRuleState{{Direction: "ingress", EtherType: "IPv4"}}})
		}},
		{"on the port", arrives, func(n *packet.Network) { n.Ports[0].SecurityGroups = []string{"group", "open"} }},
		{"for its members", filtered, func(n *packet.Network) { n.Groups[1].Rules[0].RemoteGroupID = "open" }},
		{"no port security", arrives, func(n *packet.Network) { n.Ports[0].PortSecurity = false }},
	})
}

func TestSend_AllowedCIDRsWithoutEffect(t *testing.T) {
	const refused = "the listener does not allow the client"
	sendAfterEach(t, client, public, []variant{
		{"another range", refused, func(n *packet.Network) { n.Balancers[0].Listeners[0].AllowedCIDRs = []string{"192.0.2.0/24"} }},
		{"the peer port of another listener", arrives, func(n *packet.Network) {
			n.Balancers[0].Listeners = append(n.Balancers[0].Listeners, simulator.ListenerState{Protocol: "UDP", Port: 53, PeerPort: 80})
		}},
		{"another peer port", refused, func(n *packet.Network) { n.Balancers[0].Listeners[1].PeerPort++ }},
		{"no security groups", arrives, func(n *packet.Network) { n.NoSecurityGroups = true }},
	})
}

func TestDeliver_FloatingIPOfNode(t *testing.T) {
	n, p := network(), packet.Packet{From: client, To: "203.0.113.5", Protocol: v1.ProtocolTCP, Port: 30080}
	n.FloatingIPs = append(n.FloatingIPs, simulator.FloatingIPState{Address: p.To, PortID: "node", FixedIP: "10.0.0.5"})
	if got := n.Deliver(p); got.Lost != filtered {
		t.Errorf("with a rule for the subnet: got %+v, want %q", got, filtered)
	}
	n.Groups[0].Rules[0].RemotePrefix = "0.0.0.0/0"
	if got := n.Deliver(p); !got.Arrives() || got.Service != "shop/web" {
		t.Errorf("with a rule for all clients: got %+v, want it to arrive", got)
	}
}

func TestSend_MemberInAnotherSubnet(t *testing.T) {
	sendAfterEach(t, client, public, []variant{
		{"no router", "no route leads from the amphora to the member", func(n *packet.Network) {
			n.Networks = []simulator.NetworkState{{ID: "second", Subnets: []simulator.SubnetState{{ID: "subnet", CIDR: "10.5.0.0/24", Gateway: "10.5.0.1"}}}}
			member(n).SubnetID = "subnet"
		}},
		{"a router", filtered, func(n *packet.Network) {
			n.Routers[0].Interfaces = append(n.Routers[0].Interfaces, simulator.InterfaceState{CIDR: "10.5.0.0/24"})
		}},
		{"a rule", arrives, func(n *packet.Network) { n.Groups[0].Rules[0].RemotePrefix = "" }},
		{"OVN", arrives, func(n *packet.Network) { n.Balancers[0].Provider = "ovn" }},
		{"OVN with a monitor", "down", func(n *packet.Network) { n.Balancers[0].Pools[0].Monitor = &simulator.MonitorState{} }},
	})
}

func TestBooted_DropsWhatBoots(t *testing.T) {
	sendAfterEach(t, client, public, []variant{
		{"active", arrives, func(n *packet.Network) { *n = *n.Booted() }},
		{"as it will be", arrives, func(n *packet.Network) { n.Balancers[0].ProvisioningStatus = "PENDING_CREATE" }},
		{"as it is", "no listener has the port", func(n *packet.Network) { *n = *n.Booted() }},
	})
}

func TestFinished_DropsWhatIsDeleted(t *testing.T) {
	n, p := network(), packet.Packet{From: client, To: public, Protocol: v1.ProtocolTCP, Port: 80}
	member(n).ProvisioningStatus = "PENDING_DELETE"
	if got, want := describe(n.Finished().Send(p)), "the pool has no members"; got != want {
		t.Errorf("afterwards: got %q, want %q", got, want)
	}
	if got, want := describe(n.Send(p)), "shop/web on node"; got != want {
		t.Errorf("meanwhile: got %q, want %q", got, want)
	}
}

func describe(fate packet.Fate) string {
	switch {
	case fate.Dropped != "":
		return fate.Dropped
	case fate.Paths[0].Down:
		return "down"
	case fate.Paths[0].Lost != "":
		return fate.Paths[0].Lost
	}
	return strings.TrimSpace(fmt.Sprintf("%s on %s %s", fate.Paths[0].Service, fate.Paths[0].Node, fate.Paths[0].Pod))
}
