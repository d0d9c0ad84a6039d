package verify

import (
	"fmt"
	"strings"
	"testing"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
)

// The only ingress rule is for other machines, so no rule admits pods, and their requests are lost.
func TestGroups_RuleForOthers(t *testing.T) {
	for name, rule := range map[string]neutron.GroupRule{
		"the group of a bastion": {RuleMatch: neutron.RuleMatch{RemoteGroupID: "bastion"}},
		"an address group":       {RemoteAddressGroupID: "office"},
		"a prefix (control)":     {RuleMatch: neutron.RuleMatch{RemotePrefix: "198.51.100.0/24"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := rightFacts(3)
			f.routers["subnet"][0].kind = legacy
			rule.Direction, rule.EtherType = "ingress", "IPv4"
			f.groups["nodes"] = neutron.SecurityGroup{ID: "nodes", Rules: []neutron.GroupRule{rule}}
			got := diagnose((&network{noRule: []int{0, 1, 2}}).observe(3), f)[0]
			if got.Reason == RouteNotApplied || got.Reason == DroppedOnNode {
				t.Errorf("got %s: %s\n%q\nwant the security groups named", got.Reason, got.Cause, got.Fix)
			}
		})
	}
}

func TestGroups_SenderAndReplies(t *testing.T) {
	all := []int{0, 1, 2}
	for name, c := range map[string]struct {
		network   network
		stateless bool
		egress    string
		says      string
	}{
		"no egress rule":               {network{noRule: all}, false, "", "--egress --ethertype IPv4 --protocol any --remote-ip 10.0.0.0/8 nodes"},
		"no egress rule for the nodes": {network{kubeletSilent: all}, false, "10.0.0.0/8", "--egress --ethertype IPv4 --protocol any --remote-ip 192.168.0.0/16 nodes"},
		"no ingress rule for replies":  {network{kubeletSilent: all}, true, "0.0.0.0/0", "stateless, and have no ingress rule for the replies"},
	} {
		t.Run(name, func(t *testing.T) {
			f := rightFacts(3)
			group := neutron.SecurityGroup{ID: "nodes", Stateless: c.stateless, Rules: f.groups["nodes"].Rules[:1]}
			if c.egress != "" {
				group.Rules = append(group.Rules, neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "egress", EtherType: "IPv4", RemotePrefix: c.egress}})
			}
			f.groups["nodes"] = group
			seen := c.network.observe(3)
			seen.nodePaths = lists.Filter(seen.nodePaths, func(p *path) bool { return !p.sameNode() })
			if got := diagnose(seen, f); len(got) != 1 || got[0].Reason != NoRuleForPods || !strings.Contains(fmt.Sprint(got), c.says) {
				t.Errorf("got %+v, want only %q", got, c.says)
			}
		})
	}
}

// With two nodes, nothing but the API tells which of them has the fault.
func TestVisible_FaultAtTheOtherEnd(t *testing.T) {
	f := rightFacts(2)
	f.chains["n1"] = &explain.Chain{Hops: []explain.Hop{{Hop: "port", State: explain.Broken, Cause: "The port is disabled."}}}
	if got, want := summary(diagnose((&network{cut: [][2]int{{0, 1}}}).observe(2), f)), "pod to pod: VisibleInAPI n1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
