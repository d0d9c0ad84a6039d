package verify

import (
	"testing"

	"underlay/internal/neutron"
)

// The ports have their pairs, but the tunnel is still on: the groups allow nothing else, and pods reach each other. A
// policy of the network plugin, which the run cannot read, keeps nodes away from pods.
func TestNodeToPod_GroupsAreNoCauseInsideTunnel(t *testing.T) {
	f := rightFacts(3)
	f.routesOff = true
	setRules(f, neutron.RuleMatch{RemoteGroupID: "nodes", Protocol: "udp", PortMin: 4789, PortMax: 4789})
	found := diagnose((&network{noRuleForNodes: []int{0, 1, 2}}).observe(3), f)
	if state := nodeToPodState(found, f); state != Warning {
		t.Errorf("got %s with %s, want a warning", state, summary(found))
	}
}
