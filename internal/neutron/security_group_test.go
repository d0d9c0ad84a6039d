package neutron_test

import (
	"testing"

	"underlay/internal/neutron"
)

func TestFilters_OfPort(t *testing.T) {
	rule := neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "ingress", EtherType: "IPv6", Protocol: "tcp", PortMin: 80, PortMax: 80}}
	filters := neutron.NewFilters([]*neutron.SecurityGroup{{ID: "web", Rules: []neutron.GroupRule{rule}}, {ID: "empty"}})
	of := func(id, group string) *neutron.Filter {
		return filters.OfPort(&neutron.Port{ID: id, PortSecurity: group != "", SecurityGroupIDs: []string{group}})
	}
	for group, want := range map[string]neutron.Verdict{"web": neutron.Admitted, "empty": neutron.Refused, "foreign": neutron.Unseen, "": neutron.Admitted} {
		if got := of(group, group).OneWay(neutron.FlowTo("tcp", 80, neutron.ParseRange("2001:db8::1"))); got != want {
			t.Errorf("group %q: got %d, want %d", group, got, want)
		}
	}
	if of("a", "web") != of("b", "web") {
		t.Error("ports with the same groups do not share their filter")
	}
}

func TestSecurityGroup_AllowsOnlyWhatItCovers(t *testing.T) {
	rule := func(protocol string, from, to int, prefix string) neutron.GroupRule {
		return neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "egress", EtherType: "IPv4", Protocol: protocol, PortMin: from, PortMax: to, RemotePrefix: prefix}}
	}
	all, ssh := rule("", 0, 0, ""), rule("tcp", 22, 22, "10.0.0.0/8")
	ingress, ipv6, toGroup, toAddresses := all, all, all, all
	ingress.Direction, ipv6.EtherType, toGroup.RemoteGroupID, toAddresses.RemoteAddressGroupID = "ingress", "IPv6", "nodes", "office"
	type rules = []neutron.GroupRule
	for name, tc := range map[string]struct {
		group rules
		rule  neutron.GroupRule
		want  bool
	}{
		"the same rule":         {rules{all}, all, true},
		"explicit prefix":       {rules{rule("", 0, 0, "0.0.0.0/0")}, all, true},
		"two halves":            {rules{rule("", 0, 0, "0.0.0.0/1"), rule("", 0, 0, "128.0.0.0/1")}, all, true},
		"narrower prefix":       {rules{rule("", 0, 0, "10.0.0.0/8")}, all, false},
		"only TCP and UDP":      {rules{rule("tcp", 0, 0, ""), rule("udp", 0, 0, "")}, all, false},
		"other direction":       {rules{ingress}, all, false},
		"other family":          {rules{ipv6}, all, false},
		"remote group":          {rules{toGroup}, all, false},
		"the same remote group": {rules{toGroup}, toGroup, true},
		"address group":         {rules{toAddresses}, all, false},
		"all ports":             {rules{rule("tcp", 0, 0, "")}, ssh, true},
		"wider range":           {rules{rule("tcp", 1, 1023, "")}, ssh, true},
		"other ranges":          {rules{rule("tcp", 1, 21, ""), rule("tcp", 23, 80, "")}, ssh, false},
		"some of all ports":     {rules{rule("tcp", 1, 1023, "")}, rule("tcp", 0, 0, ""), false},
		"the same ICMP type":    {rules{rule("icmp", 8, 0, "")}, rule("icmp", 8, 0, ""), true},
		"other ICMP type":       {rules{rule("icmp", 3, 4, "")}, rule("icmp", 8, 0, ""), false},
	} {
		if got := (&neutron.SecurityGroup{Rules: tc.group}).Allows(&tc.rule); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
