package neutron_test

import (
	"net/netip"
	"testing"

	"underlay/internal/neutron"
)

func TestCheckPeer(t *testing.T) {
	byGroup, nodes := neutron.RuleMatch{RemoteGroupID: "nodes"}, neutron.RuleMatch{RemotePrefix: "10.0.0.0/24"}
	type passages struct{ node, pods neutron.Passage }
	for name, tt := range map[string]struct {
		rule            neutron.RuleMatch
		backend         neutron.Backend
		want            passages
		remoteGroupOnly bool
	}{
		"all addresses":                    {neutron.RuleMatch{RemotePrefix: "10.0.0.0/8"}, neutron.OVN, passages{}, false},
		"only the nodes":                   {nodes, neutron.UnknownBackend, passages{pods: neutron.Blocked}, false},
		"a group with agents":              {byGroup, neutron.Agents, passages{}, false},
		"a group with OVN":                 {byGroup, neutron.OVN, passages{pods: neutron.Blocked}, true},
		"a group with an unknown backend":  {byGroup, neutron.UnknownBackend, passages{pods: neutron.Unknown}, true},
		"a group that the node is outside": {neutron.RuleMatch{RemoteGroupID: "other"}, neutron.Agents, passages{neutron.Blocked, neutron.Blocked}, false},
		"a rule with protocol 0":           {neutron.RuleMatch{Protocol: "0"}, neutron.OVN, passages{neutron.Unknown, neutron.Unknown}, false},
	} {
		tt.rule.Direction, tt.rule.EtherType = neutron.Ingress, "IPv4"
		egress := neutron.RuleMatch{Direction: neutron.Egress, EtherType: "IPv4"}
		filter := neutron.FilterOf(&neutron.SecurityGroup{ID: "nodes", Rules: []neutron.GroupRule{{RuleMatch: tt.rule}, {RuleMatch: egress}}})
		peer := neutron.Peer{
			Address: netip.MustParsePrefix("10.0.0.5/32"), Pods: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/24")},
			Groups: []string{"nodes"}, Backend: tt.backend,
		}
		var got passages
		for _, f := range filter.CheckPeer(peer) {
			if !f.OfPods {
				got.node = f.Passage
			} else if got.pods = f.Passage; f.RemoteGroupOnly != tt.remoteGroupOnly {
				t.Errorf("%s: got %+v", name, f)
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
		if got := filter.CheckPackets(neutron.FlowTo("tcp", 80, peer.Pods[0]), peer).Passage; got != tt.want.pods {
			t.Errorf("%s: got %v for one port of the pods, want %v", name, got, tt.want.pods)
		}
	}
}
