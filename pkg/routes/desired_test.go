package routes

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/neutron"
	"underlay/internal/testing/identitytest"
)

// lookup is one node and what the network has, and which next hop follows.
type lookup struct {
	name  string
	node  func(n *v1.Node)
	ports []neutron.Port
	want  string   // next hops in the order of the pod CIDRs, with their ports
	says  []string // of the error, when a next hop is missing
}

const serverUUID = "6ce06bce-a359-4ec1-a0d0-1636d0721afb"

func portWith(id, device string, fixed ...string) neutron.Port {
	p := neutron.Port{ID: id, DeviceID: device, PortSecurity: true}
	for _, text := range fixed {
		subnet, address, _ := strings.Cut(text, "=")
		p.FixedIPs = append(p.FixedIPs, neutron.FixedIP{SubnetID: subnet, Address: address})
	}
	return p
}

func internal(addresses ...string) []v1.NodeAddress {
	var all []v1.NodeAddress
	for _, address := range addresses {
		all = append(all, v1.NodeAddress{Type: v1.NodeInternalIP, Address: address})
	}
	return all
}

var lookups = []lookup{
	{
		name:  "by the server of the provider ID",
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5"), portWith("q", "other", "s4=10.0.0.4")},
		want:  "10.0.0.5@p",
	},
	{
		name:  "by the server of a regional provider ID, whatever its case",
		node:  func(n *v1.Node) { n.Spec.ProviderID = "openstack://RegionOne/" + strings.ToUpper(serverUUID) },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		want:  "10.0.0.5@p",
	},
	{
		name: "by the system UUID, which some firmware spells in capitals",
		node: func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "", strings.ToUpper(serverUUID)
		},
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		want:  "10.0.0.5@p",
	},
	{
		name: "by the system UUID, when the provider ID's server has no port any more",
		node: func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///0b9e1c5e-27f5-4c0e-9d1c-5f0f1f6f2a11", serverUUID
		},
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		want:  "10.0.0.5@p",
	},
	{
		name: "by the system UUID, while the provider ID's server is kept for a while",
		node: func(n *v1.Node) { n.Status.NodeInfo.SystemUUID = "0b9e1c5e-27f5-4c0e-9d1c-5f0f1f6f2a11" },
		ports: []neutron.Port{
			portWith("old", serverUUID, "s4=10.0.0.4"), portWith("p", "0b9e1c5e-27f5-4c0e-9d1c-5f0f1f6f2a11", "s4=10.0.0.5"),
		},
		want: "10.0.0.5@p",
	},
	{
		name:  "by a provider ID without a scheme",
		node:  func(n *v1.Node) { n.Spec.ProviderID = "/" + serverUUID },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		want:  "10.0.0.5@p",
	},
	{
		name: "by an InternalIP on a subnet of the router",
		node: func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.Addresses = "metal://rack/7", internal("10.0.0.5")
		},
		ports: []neutron.Port{portWith("elsewhere", "x", "s9=10.0.0.5"), portWith("p", "y", "s4=10.0.0.5")},
		want:  "10.0.0.5@p",
	},
	{
		name:  "never by address when the provider ID names a server",
		node:  func(n *v1.Node) { n.Status.Addresses = internal("10.0.0.5") },
		ports: []neutron.Port{portWith("taken over", "another server", "s4=10.0.0.5")},
		says:  []string{"node n", "IPv4", "no Neutron port of the node is visible", "10.0.0.0/24 (s4)"},
	},
	{
		name:  "the first InternalIP in the order of status.addresses",
		node:  func(n *v1.Node) { n.Status.Addresses = internal("172.16.0.1", "10.0.0.9", "10.0.0.5") },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5"), portWith("q", serverUUID, "s4=10.0.0.9", "s4=10.0.0.2")},
		want:  "10.0.0.9@q",
	},
	{
		name:  "the lowest address when no InternalIP is one of them",
		node:  func(n *v1.Node) { n.Status.Addresses = internal("172.16.0.1") },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.20"), portWith("q", serverUUID, "s4=10.0.0.9")},
		want:  "10.0.0.9@q",
	},
	{
		name:  "only from subnets of the router",
		ports: []neutron.Port{portWith("mgmt", serverUUID, "s9=10.0.0.1"), portWith("p", serverUUID, "s4=10.0.0.20")},
		want:  "10.0.0.20@p",
	},
	{
		name:  "by family, which may be on different ports",
		node:  func(n *v1.Node) { n.Spec.PodCIDRs = []string{"fd00:244:0:1::/64", "10.244.1.0/24"} },
		ports: []neutron.Port{portWith("p4", serverUUID, "s4=10.0.0.20"), portWith("p6", serverUUID, "s6=fd00:10::20")},
		want:  "fd00:10::20@p6 10.0.0.20@p4",
	},
	{
		name: "IPv4-mapped spellings are IPv4",
		node: func(n *v1.Node) {
			n.Spec.PodCIDRs, n.Status.Addresses = []string{"::ffff:10.244.1.0/120"}, internal("::ffff:10.0.0.9")
		},
		ports: []neutron.Port{portWith("p", serverUUID, "s4=::ffff:10.0.0.9", "s4=10.0.0.3")},
		want:  "10.0.0.9@p",
	},
	{
		name:  "never the router's own address",
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.1")},
		says:  []string{"no IPv4 next hop", "10.0.0.1 (subnet s4)"},
	},
	{
		name:  "the address is on a subnet that the router does not have",
		ports: []neutron.Port{portWith("p", serverUUID, "s9=192.168.0.7")},
		says:  []string{"192.168.0.7 (subnet s9)", "the router is attached to 10.0.0.0/24 (s4), fd00:10::/64 (s6)"},
	},
	{
		name:  "the pod CIDR is outside the cluster CIDRs",
		node:  func(n *v1.Node) { n.Spec.PodCIDRs = []string{"10.9.0.0/24"} },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		says:  []string{"10.9.0.0/24", "outside the cluster CIDRs", "--cluster-cidr"},
	},
	{
		name:  "the pod CIDR is no CIDR",
		node:  func(n *v1.Node) { n.Spec.PodCIDRs = []string{"10.244.1.0"} },
		ports: []neutron.Port{portWith("p", serverUUID, "s4=10.0.0.5")},
		says:  []string{"node n", "10.244.1.0"},
	},
}

func TestNextHop(t *testing.T) {
	attached := newRouterSubnets([]Interface{
		{SubnetID: "s4", CIDR: "10.0.0.0/24", Address: "10.0.0.1"},
		{SubnetID: "s6", CIDR: "fd00:10::/64", Address: "fd00:10::1"},
	})
	for _, l := range lookups {
		t.Run(l.name, func(t *testing.T) {
			node := &v1.Node{
				ObjectMeta: metav1.ObjectMeta{Name: "n"},
				Spec:       v1.NodeSpec{ProviderID: "openstack:///" + serverUUID, PodCIDRs: []string{"10.244.1.0/24"}},
			}
			if l.node != nil {
				l.node(node)
			}
			desired := buildDesired([]*v1.Node{node}, newModel().cluster, "", neutron.IndexPorts(l.ports), attached)
			var hops []string
			for _, route := range desired.Wants {
				hops = append(hops, route.NextHop.String()+"@"+route.PortID)
			}
			if got := strings.Join(hops, " "); got != l.want {
				t.Errorf("got next hops %q, want %q", got, l.want)
			}
			if len(desired.Problems) != len(node.Spec.PodCIDRs)-len(desired.Wants) {
				t.Errorf("%d pod CIDRs, %d wants, %d problems", len(node.Spec.PodCIDRs), len(desired.Wants), len(desired.Problems))
			}
			for _, part := range l.says {
				if !strings.Contains(desired.Problems[0].Err.Error(), part) {
					t.Errorf("the error does not say %q: %v", part, desired.Problems[0].Err)
				}
			}
		})
	}
}

// Nodes and load balancers find the same servers for the same Nodes.
func TestWhichServer(t *testing.T) {
	var all []neutron.Port
	want := map[string]string{}
	for _, s := range identitytest.Servers {
		all = append(all, portWith(s.Port, s.ID, "s4="+s.Address))
		want[s.ID] = s.Port
	}
	ports, attached := neutron.IndexPorts(all), newRouterSubnets([]Interface{{SubnetID: "s4", CIDR: identitytest.Subnet, Address: "10.0.0.1"}})
	for _, c := range identitytest.Cases {
		got := ""
		for _, port := range NodePorts(c.Node, ports, attached.isOnRouter) {
			got += port.ID
		}
		if got != want[c.Want] {
			t.Errorf("%s: got port %q, want %q", c.Name, got, want[c.Want])
		}
	}
}

func TestSpec_OlderNodeWins(t *testing.T) {
	m := newModel()
	m.attach("10.0.0.0/24")
	for i, name := range []string{"young", "old"} {
		address := fmt.Sprintf("10.0.0.%d", 10+i)
		node := m.node(name, []string{address}, []string{"10.244.1.0/24"})
		node.CreationTimestamp = metav1.NewTime(time.Unix(int64(1000-i), 0))
		m.port("port-"+name, "server-"+name, address)
	}
	desired := m.desired()
	if len(desired.Wants) != 1 || desired.Wants[0].Node != "old" {
		t.Errorf("got wants %v, want the old node's", desired.Wants)
	}
	if len(desired.Problems) != 1 || !strings.Contains(desired.Problems[0].Err.Error(), "older node old") {
		t.Errorf("got problems %v, want one that names the older node", desired.Problems)
	}
	m.reconcile()
	if diff := cmp.Diff([]neutron.Route{{Destination: "10.244.1.0/24", NextHop: "10.0.0.11"}}, m.router.Routes); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}

// TestSpec_NoSubnetShadowed: a newly attached subnet overlaps the node's pod CIDR. Neutron accepts such a route, and
// the subnet does not get its own back.
func TestSpec_NoSubnetShadowed(t *testing.T) {
	m := newModel()
	m.attach("10.0.0.0/24")
	m.attach("10.244.1.128/25")
	m.node("n", []string{"10.0.0.5"}, []string{"10.244.1.0/24"})
	m.port("port-n", "server-n", "10.0.0.5")
	m.reconcile()
	if len(m.router.Routes) > 0 {
		t.Errorf("got routes %v", m.router.Routes)
	}
	problems := m.desired().Problems
	if len(problems) != 1 || !strings.Contains(problems[0].Err.Error(), "subnet subnet-10.244.1.128/25") {
		t.Errorf("got problems %v, want one that names the subnet", problems)
	}
}

// TestSpec_CIDRInsideSubnet gets its route while nobody has an address there.
func TestSpec_CIDRInsideSubnet(t *testing.T) {
	m := newModel()
	m.attach("10.0.0.0/24")
	m.attach("10.244.0.0/16")
	m.node("n", []string{"10.0.0.5"}, []string{"10.244.1.0/24"})
	m.port("port-n", "server-n", "10.0.0.5")
	m.port("near", "other", "10.244.2.7")
	if desired := m.desired(); len(desired.Wants) != 1 {
		t.Errorf("got problems %v, want a route", desired.Problems)
	}
	m.port("within", "other", "10.244.1.7")
	problems := m.desired().Problems
	if len(problems) != 1 || !strings.Contains(problems[0].Err.Error(), "port within") {
		t.Errorf("got problems %v, want one that names the port", problems)
	}
}

func TestCanonicalSpelling(t *testing.T) {
	for text, want := range map[string]string{
		"10.244.1.0/24":         "10.244.1.0/24",
		"10.244.1.7/24":         "10.244.1.0/24",
		"010.244.001.0/24":      "10.244.1.0/24",
		"::ffff:10.244.1.0/120": "10.244.1.0/24",
		"FD00:0244:0::1:0/64":   "fd00:244::/64",
	} {
		got, err := neutron.ParsePrefix(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got != netip.MustParsePrefix(want) {
			t.Errorf("%s: got %v, want %s", text, got, want)
		}
	}
	for _, bad := range []string{"", "10.244.1.0", "10.244.1.0/33", "a.b.c.d/8"} {
		if got, err := neutron.ParsePrefix(bad); err == nil {
			t.Errorf("%q: got %v, want an error", bad, got)
		}
	}
}
