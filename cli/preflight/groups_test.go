package preflight

import (
	"net/netip"
	"testing"

	"underlay/internal/neutron"
)

// want is what the evaluator of package explain answers for the same group.
func TestGroups_AgreeWithExplain(t *testing.T) {
	from := func(prefix string) neutron.GroupRule {
		return neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", RemotePrefix: prefix}}
	}
	nodePorts := traffic{protocol: "tcp", remote: netip.MustParsePrefix("10.0.0.0/16")}
	for name, c := range map[string]struct {
		group neutron.SecurityGroup
		want  bool
	}{
		"two halves of the subnet":       {neutron.SecurityGroup{Rules: []neutron.GroupRule{from("10.0.0.0/17"), from("10.0.128.0/17")}}, true},
		"stateless, no rule for replies": {neutron.SecurityGroup{Stateless: true, Rules: []neutron.GroupRule{from("10.0.0.0/16")}}, false},
	} {
		if got := nodePorts.passage([]neutron.SecurityGroup{c.group}) == neutron.Open; got != c.want {
			t.Errorf("%s: passes is %t, want %t", name, got, c.want)
		}
	}
}
