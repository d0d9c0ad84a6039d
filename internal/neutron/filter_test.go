package neutron_test

import (
	"net/netip"
	"slices"
	"testing"

	"underlay/internal/neutron"
)

var cidr = netip.MustParsePrefix

func ingress(protocol, from string, first, last int) neutron.Rule {
	return neutron.Rule{Direction: neutron.Ingress, Protocol: protocol, Remote: cidr(from), Ports: neutron.PortRange{From: first, To: last}}
}

func with(filter neutron.Filter, rules ...neutron.Rule) *neutron.Filter {
	for _, r := range rules {
		filter.Add(r)
	}
	return &filter
}

// The wanted clients of TCP/80 are 10.0.0.0/16.
func TestFilter_Verdicts(t *testing.T) {
	const no, partly, unseen, yes = neutron.Refused, neutron.Partly, neutron.Unseen, neutron.Admitted
	var plain neutron.Filter
	exact := ingress("tcp", "10.0.0.0/16", 80, 80)
	all := ingress("", "0.0.0.0/0", 1, 65535)
	byGroup, byAddresses, out := all, all, all
	byGroup.RemoteGroupID = "bastion"
	byAddresses.RemoteAddressGroupID = "office"
	out.Direction = neutron.Egress
	for name, c := range map[string]struct {
		filter           *neutron.Filter
		wanted, unwanted neutron.Verdict
	}{
		"no rule":               {with(plain), no, no},
		"no port security":      {with(neutron.Filter{Open: true}), yes, yes},
		"exact":                 {with(plain, exact), yes, no},
		"rules add up":          {with(plain, exact, all), yes, yes},
		"one half":              {with(plain, ingress("tcp", "10.0.0.0/17", 80, 80)), partly, no},
		"two halves":            {with(plain, ingress("tcp", "10.0.0.0/17", 80, 80), ingress("any", "10.0.128.0/17", 1, 90)), yes, no},
		"other traffic":         {with(plain, ingress("udp", "0.0.0.0/0", 80, 80), ingress("tcp", "0.0.0.0/0", 81, 90), ingress("tcp", "::/0", 80, 80), out), no, no},
		"a remote group":        {with(plain, byGroup), no, no},
		"an address group":      {with(plain, byAddresses), unseen, unseen},
		"protocol 0":            {with(plain, ingress("0", "0.0.0.0/0", 1, 65535)), unseen, unseen},
		"a hidden group":        {with(neutron.Filter{Hidden: true}, exact), yes, unseen},
		"hidden and open":       {with(neutron.Filter{Hidden: true}, byAddresses, all), yes, yes},
		"stateless":             {with(neutron.Filter{Stateless: true}, exact), no, no},
		"stateless with egress": {with(neutron.Filter{Stateless: true}, exact, out), yes, no},
	} {
		if got, flow := c.filter.Check(neutron.FlowTo("TCP", 80, exact.Remote)); got != c.wanted {
			t.Errorf("%s: got %d for the wanted clients at %s, want %d", name, got, flow, c.wanted)
		}
		wanted := func(r *neutron.Rule) bool { return neutron.Within(r.Remote, exact.Remote) }
		if got, _ := c.filter.Unwanted(neutron.FlowTo("TCP", 80, all.Remote), wanted); got != c.unwanted {
			t.Errorf("%s: got %d for other clients, want %d", name, got, c.unwanted)
		}
	}
	if got := with(plain, exact, byGroup).RemoteGroups(); !slices.Equal(got, []string{"bastion"}) {
		t.Errorf("got the remote groups %q", got)
	}
}

func TestFilter_AllPorts(t *testing.T) {
	flow := neutron.FlowTo("tcp", 80, cidr("0.0.0.0/0"))
	filter := with(neutron.Filter{}, ingress("tcp", "0.0.0.0/0", 1, 79), ingress("tcp", "0.0.0.0/0", 81, 65535))
	if v, _, some := filter.CheckAll(flow); v != neutron.Refused || some || filter.AdmitsPublic(flow) {
		t.Errorf("with a gap at %s: got %d, %t", flow, v, some)
	}
	filter.Add(ingress("tcp", "0.0.0.0/0", 80, 80))
	if _, failed, some := filter.CheckAll(flow); failed.String() != "UDP" || !some {
		t.Errorf("with all of TCP: %s fails, and some is %t", failed, some)
	}
	if !filter.AdmitsPublic(flow) || filter.MayTunnel(flow) {
		t.Error("all of TCP admits public clients, and no tunnel")
	}
}

func TestInside_Covers(t *testing.T) {
	nodes := []netip.Prefix{cidr("10.0.0.0/24")}
	inside := neutron.Inside{Subnets: nodes, CloudSubnets: nodes, Pods: []netip.Prefix{cidr("10.244.1.0/24")}}
	inside.AddPairs(&neutron.Port{AddressPairs: []neutron.AddressPair{{IPAddress: "192.168.0.0/16"}, {IPAddress: "0.0.0.0/0"}}})
	for remote, want := range map[string]bool{
		"10.0.0.0/25": true, "10.244.0.0/16": true, "192.168.0.0/16": true, "192.0.2.0/25": true, "fe80::/64": true,
		"10.0.0.0/8": false, "172.16.0.0/12": false, "192.0.2.0/23": false, "0.0.0.0/0": false,
	} {
		if got := inside.Covers(cidr(remote), []netip.Prefix{cidr("192.0.2.0/24")}); got != want {
			t.Errorf("%s: got %t, want %t", remote, got, want)
		}
	}
}

func TestInside_GuessesClusterCIDR(t *testing.T) {
	for _, c := range []struct {
		cluster, remote  string
		covers, mayCover bool
	}{
		{"", "10.244.0.0/16", true, true},
		{"", "10.0.0.0/8", false, true},
		{"fd00::/56", "10.0.0.0/8", false, true},
		{"10.244.0.0/20", "10.244.0.0/16", false, false},
		{"10.0.0.0/8", "10.0.0.0/8", true, true},
	} {
		inside := neutron.Inside{Pods: []netip.Prefix{cidr("10.244.1.0/24")}}
		if c.cluster != "" {
			inside.ClusterCIDRs = []netip.Prefix{cidr(c.cluster)}
		}
		if covers, may := inside.Covers(cidr(c.remote), nil), inside.MayCover(cidr(c.remote), nil); covers != c.covers || may != c.mayCover {
			t.Errorf("%+v: got %t and %t", c, covers, may)
		}
	}
}

func TestPortIndex_Finds(t *testing.T) {
	index := neutron.IndexPorts([]neutron.Port{
		{ID: "a", DeviceID: "server", DeviceOwner: "compute:nova", SecurityGroupIDs: []string{"g"}, FixedIPs: []neutron.FixedIP{{SubnetID: "nodes", Address: "10.0.0.1"}}},
		{ID: "b", FixedIPs: []neutron.FixedIP{{SubnetID: "front", Address: "10.0.0.1"}}},
	})
	for name, right := range map[string]bool{
		"ID":      index.Port("b") == &index.All[1] && index.Port("c") == nil,
		"address": len(index.WithAddress("10.0.0.1")) == 2,
		"group":   len(index.WithGroup("g")) == 1,
		"device":  index.HasDevice("server") && !index.HasDevice("other"),
		"subnet":  index.HasServersIn("nodes") && !index.HasServersIn("front"),
	} {
		if !right {
			t.Errorf("wrong by %s", name)
		}
	}
}
