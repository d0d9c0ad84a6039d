package plan_test

import (
	"slices"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

func TestExtendGroupToAllNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		// ownGroup is the other group of all ports.
		ownGroup string
		added    []neutron.GroupRule
		want     []string
	}{
		"the default rule is redundant": {ownGroup: "open", want: []string{"a"}},
		"the nodes depend on it":        {ownGroup: "closed", want: []string{"a", "b"}},
		"a user has added a rule":       {ownGroup: "open", added: []neutron.GroupRule{{ID: "ssh", RuleMatch: ingress(22), Description: "mine"}}, want: []string{"a", "b"}},
	} {
		in := newGroupInput("web "+tt.ownGroup, "web "+tt.ownGroup)
		in.group.Rules = append(in.group.Rules, tt.added...)
		intent := in.desired.SecurityGroup
		intent.PortIDs, intent.OtherPortIDs = []string{"a"}, []string{"b"}
		plan.ExtendGroupToAllNodes(&in.desired, in.actual, []*neutron.SecurityGroup{in.group, {ID: "open", Rules: []neutron.GroupRule{{RuleMatch: allEgress}}}, {ID: "closed"}})
		if !slices.Equal(intent.PortIDs, tt.want) {
			t.Errorf("%s: got the ports %v, want %v", name, intent.PortIDs, tt.want)
		}
	}
}

func TestRunnable_SubstituteWaitsForGroup(t *testing.T) {
	member := func(address string) tree.Member {
		return tree.Member{Target: tree.Target{Address: address, Port: 30080}}
	}
	substitute, other := member("10.0.0.9"), member("10.0.0.2")
	actual := &tree.Actual{Ports: []neutron.Port{{ID: "port", FixedIPs: []neutron.FixedIP{{Address: substitute.Address}}}}}
	removed := []tree.Target{member("10.0.0.1").Target}
	for name, tt := range map[string]struct {
		limited bool
		members []tree.Member
		removed []tree.Target
		// want has the number of members in each step that runs.
		want []int
	}{
		"a member leaves":       {true, []tree.Member{other, substitute}, removed, []int{1}},
		"it has left":           {true, []tree.Member{other, substitute}, nil, nil},
		"there is no other":     {true, []tree.Member{substitute}, removed, []int{1}},
		"the pool has no limit": {false, []tree.Member{other, substitute}, removed, []int{2}},
	} {
		run, _ := plan.Runnable([]step.Step{
			plan.SetPortGroups{PortID: "port", Add: &plan.GroupRef{ID: "web"}, BeforeJoining: tt.limited},
			plan.SetMembers{Members: tt.members, Added: []tree.Target{substitute.Target}, Removed: tt.removed},
		}, actual, func(s step.Step) error {
			if step.Is[plan.SetPortGroups](s) {
				return plan.ErrPostponed
			}
			return nil
		})
		got := lists.Map(run, func(s step.Step) int { set, _ := s.(plan.SetMembers); return len(set.Members) })
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got steps with %v members, want %v", name, got, tt.want)
		}
	}
}
