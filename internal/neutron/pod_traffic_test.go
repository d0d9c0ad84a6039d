package neutron_test

import (
	"net/netip"
	"testing"

	"underlay/internal/neutron"
)

func TestCheckPods_RemoteGroupDependsOnBackend(t *testing.T) {
	filter := func(rule neutron.RuleMatch) *neutron.Filter {
		rule.Direction, rule.EtherType = neutron.Ingress, "IPv4"
		return neutron.FilterOf(&neutron.SecurityGroup{ID: "nodes", Rules: []neutron.GroupRule{{RuleMatch: rule}}})
	}
	byGroup := neutron.RuleMatch{RemoteGroupID: "nodes"}
	for name, tt := range map[string]struct {
		rule            neutron.RuleMatch
		backend         neutron.Backend
		want            neutron.Verdict
		remoteGroupOnly bool
	}{
		"a prefix":                         {neutron.RuleMatch{RemotePrefix: "10.244.0.0/16"}, neutron.OVN, neutron.Admitted, false},
		"a group with agents":              {byGroup, neutron.Agents, neutron.Admitted, false},
		"a group with OVN":                 {byGroup, neutron.OVN, neutron.Refused, true},
		"a group with an unknown backend":  {byGroup, neutron.UnknownBackend, neutron.Refused, true},
		"a group that the node is outside": {neutron.RuleMatch{RemoteGroupID: "other"}, neutron.Agents, neutron.Refused, false},
	} {
		for _, protocol := range []string{"", "tcp"} {
			flow := neutron.Flow{Direction: neutron.Ingress, Protocol: protocol, Ports: neutron.AllPorts, Remote: netip.MustParsePrefix("10.244.1.0/24")}
			if got := filter(tt.rule).CheckPods(flow, &neutron.Port{SecurityGroupIDs: []string{"nodes"}}, tt.backend); got.Verdict != tt.want || got.RemoteGroupOnly != tt.remoteGroupOnly {
				t.Errorf("%s, protocol %q: got %+v", name, protocol, got)
			}
		}
	}
}
