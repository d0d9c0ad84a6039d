package access_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/tree"
)

// port is a listener on TCP/80 with one member, whose node has a group that opens the NodePort to 192.0.2.0/24.
type port struct {
	b      tree.Balancer
	l      tree.Listener
	group  neutron.SecurityGroup
	groups access.Groups
}

func newPort() *port {
	p := &port{
		b: tree.Balancer{Provider: "amphora", VIP: tree.VIP{Address: "10.0.0.9"}},
		l: tree.Listener{Protocol: tree.HTTP, Port: 80, Pool: &tree.Pool{Members: []tree.Member{{Target: tree.Target{Address: "10.0.0.5", Port: 30080}}}}},
		group: neutron.SecurityGroup{ID: "group", Rules: []neutron.GroupRule{
			{RuleMatch: rule(30080, "192.0.2.0/24")}, {RuleMatch: rule(80, "198.51.100.0/24")},
		}},
	}
	p.groups.Filters = neutron.NewFilters([]*neutron.SecurityGroup{&p.group})
	p.groups.Ports = []neutron.Port{{
		ID: "port", DeviceOwner: "compute:nova", DeviceID: "server", PortSecurity: true, SecurityGroupIDs: []string{"group"}, FixedIPs: []neutron.FixedIP{{Address: "10.0.0.5"}},
	}}
	return p
}

func rule(port int, from string) neutron.RuleMatch {
	return neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", Protocol: "tcp", PortMin: port, PortMax: port, RemotePrefix: from}
}

func TestAdmitted(t *testing.T) {
	ovn := func(edit func(*port)) func(*port) { return func(p *port) { p.b.Provider = tree.OVN; edit(p) } }
	office := []string{"203.0.113.0/24"}
	for name, c := range map[string]struct {
		edit            func(*port)
		by              access.Mechanism
		atLeast, atMost string
	}{
		"no allowed CIDRs":   {func(*port) {}, access.AllowedCIDRs, "0.0.0.0/0", "0.0.0.0/0"},
		"no address yet":     {func(p *port) { p.b.VIP.Address = "" }, access.AllowedCIDRs, "0.0.0.0/0, ::/0", "0.0.0.0/0, ::/0"},
		"allowed CIDRs":      {func(p *port) { p.l.Settings.AllowedCIDRs = office }, access.AllowedCIDRs, office[0], office[0]},
		"another IP family":  {func(p *port) { p.l.Settings.AllowedCIDRs = []string{"::/0"} }, access.AllowedCIDRs, "", ""},
		"disabled listener":  {func(p *port) { p.l.Settings.AdminUp = new(false) }, access.AllowedCIDRs, "", "0.0.0.0/0"},
		"disabled balancer":  {func(p *port) { p.b.AdminUp = new(false) }, access.AllowedCIDRs, "", "0.0.0.0/0"},
		"no security groups": {func(p *port) { p.l.Settings.AllowedCIDRs, p.groups.Filters = office, neutron.NoFilters() }, access.Unfiltered, "0.0.0.0/0", "0.0.0.0/0"},
		"VIP groups":         {func(p *port) { p.b.VIPSecurityGroupIDs = []string{"group"} }, access.VIPGroups, "198.51.100.0/24", "198.51.100.0/24"},
		"unknown VIP groups": {func(p *port) { p.b.VIPSecurityGroupIDs, p.groups = []string{"group"}, access.Groups{} }, access.VIPGroups, "", "0.0.0.0/0, ::/0"},
		"ovn":                {ovn(func(*port) {}), access.MemberGroups, "192.0.2.0/24", "192.0.2.0/24"},
		"no port security":   {ovn(func(p *port) { p.groups.Ports[0].PortSecurity = false }), access.MemberGroups, "0.0.0.0/0", "0.0.0.0/0"},
		"a remote group":     {ovn(func(p *port) { p.group.Rules[0].RemoteGroupID = "group" }), access.MemberGroups, "", ""},
		"an address group":   {ovn(func(p *port) { p.group.Rules[0].RemoteAddressGroupID = "office" }), access.MemberGroups, "", "0.0.0.0/0, ::/0"},
		"a hidden group":     {ovn(func(p *port) { p.groups.Ports[0].SecurityGroupIDs = []string{"group", "hidden"} }), access.MemberGroups, "192.0.2.0/24", "0.0.0.0/0, ::/0"},
		"unknown members":    {ovn(func(p *port) { p.groups.Ports = nil }), access.MemberGroups, "", "0.0.0.0/0, ::/0"},
		"a managed group":    {ovn(func(p *port) { p.groups = access.ManagedGroups(p.group) }), access.MemberGroups, "192.0.2.0/24", "192.0.2.0/24"},
		"a desired group": {ovn(func(p *port) {
			p.l.Pool, p.groups = nil, access.DesiredGroup(&tree.DesiredSecurityGroup{Rules: []neutron.RuleMatch{rule(30080, office[0])}})
		}), access.MemberGroups, office[0], office[0]},
	} {
		p := newPort()
		c.edit(p)
		got := access.Admitted(&p.b, &p.l, p.groups)
		if got.By != c.by || got.AtLeast().String() != c.atLeast || got.AtMost().String() != c.atMost {
			t.Errorf("%s: got %q to %q by %d, want %q to %q by %d", name, got.AtLeast(), got.AtMost(), got.By, c.atLeast, c.atMost, c.by)
		}
	}
}

func TestClients_Beyond(t *testing.T) {
	for _, c := range []struct{ after, before, want string }{
		{"10.0.0.0/24", "10.0.0.0/8", ""},
		{"10.0.0.0/8 192.0.2.0/24", "10.0.0.0/24 192.0.2.0/24", "10.0.0.0/8"},
		{"0.0.0.0/0", "128.0.0.0/1 0.0.0.0/1", ""},
		{"", "0.0.0.0/0", "::/0"},
		{"192.0.2.7/24", "192.0.2.0/24", ""},
		{"192.0.2.0/24", "invalid", "192.0.2.0/24"},
	} {
		if got := access.Listed(strings.Fields(c.after)).Beyond(access.Listed(strings.Fields(c.before))); got.String() != c.want {
			t.Errorf("%q beyond %q: got %q, want %q", c.after, c.before, got, c.want)
		}
	}
}

func TestClients_Intersect(t *testing.T) {
	a, b := access.Listed([]string{"10.0.0.0/8", "192.0.2.0/25", "fc00::/7"}), access.Listed([]string{"10.1.0.0/16", "192.0.2.0/24"})
	if got, want := a.Intersect(b).String(), "10.1.0.0/16, 192.0.2.0/25"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSourceRanges(t *testing.T) {
	for _, c := range []struct{ field, annotation, want string }{
		{"", " ", "0.0.0.0/0, ::/0"},
		{"", "192.0.2.0/24, 10.0.0.0/8", "10.0.0.0/8, 192.0.2.0/24"},
		{"192.0.2.0/24", "10.0.0.0/8", "192.0.2.0/24"},
	} {
		service := &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1.AnnotationLoadBalancerSourceRangesKey: c.annotation}},
			Spec:       v1.ServiceSpec{LoadBalancerSourceRanges: strings.Fields(c.field)},
		}
		if got := fmt.Sprint(access.Listed(access.SourceRanges(service))); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
