package plan_test

import (
	"fmt"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

func TestCreateRules_FirstSourcesComeFirst(t *testing.T) {
	match := func(port int, from string) neutron.RuleMatch {
		return neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", Protocol: "tcp", PortMin: port, PortMax: port, RemotePrefix: from}
	}
	for first, want := range map[string]string{
		"192.168.0.0/16": "[1 192.168.0.0/16 2 192.168.0.0/16 1 10.0.0.0/8 2 10.0.0.0/8] true [open]",
		"":               "[1 10.0.0.0/8 1 192.168.0.0/16 2 10.0.0.0/8 2 192.168.0.0/16] false []",
	} {
		in := newPlanInput(func(*planInput) {})
		name, tag := owner.SecurityGroupName(in.desired.Service), in.desired.Cluster.Tag()
		in.desired.SecurityGroup = &tree.DesiredSecurityGroup{
			Name: name, FirstSources: lists.Filter([]string{first}, func(source string) bool { return source != "" }),
			Rules: []neutron.RuleMatch{match(1, "10.0.0.0/8"), match(1, "192.168.0.0/16"), match(2, "10.0.0.0/8"), match(2, "192.168.0.0/16")},
		}
		in.actual.SecurityGroups = []neutron.SecurityGroup{{ID: "group", Name: name, Rules: []neutron.GroupRule{
			{ID: "open", RuleMatch: match(1, "0.0.0.0/0"), Description: tag},
			{ID: "of a user", RuleMatch: match(2, "0.0.0.0/0"), Description: "monitoring"},
			{ID: "of a former port", RuleMatch: match(3, "0.0.0.0/0"), Description: tag},
		}}}
		got := ""
		for _, s := range plan.Plan(in.desired, in.actual) {
			if create, ok := s.(plan.CreateRules); ok {
				rules := lists.Map(create.Rules, func(r neutron.RuleMatch) string { return fmt.Sprint(r.PortMin, " ", r.RemotePrefix) })
				got = fmt.Sprint(rules, create.AsManyAsFit, create.Replaces)
			}
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
