package plan_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

var allEgress = neutron.RuleMatch{Direction: "egress", EtherType: "IPv4"}

// groupInput is a Service whose security group "web" has a rule for its NodePort, and the default rule "egress".
type groupInput struct {
	desired tree.Desired
	actual  tree.Actual
	group   *neutron.SecurityGroup
}

// newGroupInput takes the security groups of each port, separated by spaces. The ports are named a, b and so on.
func newGroupInput(ports ...string) *groupInput {
	service := owner.Service{Namespace: "shop", Name: "web", UID: "uid"}
	intent := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(service), Rules: []neutron.RuleMatch{ingress(30080)}}
	in := &groupInput{
		desired: tree.Desired{Cluster: blue, Service: service, SecurityGroup: intent},
		actual: tree.Actual{Owned: true, Balancer: &tree.Balancer{ID: "lb", Provisioning: tree.Active}, SecurityGroups: []neutron.SecurityGroup{{
			ID: "web", Name: intent.Name, Description: blue.SecurityGroupDescription(service),
			Rules: []neutron.GroupRule{{ID: "egress", RuleMatch: allEgress}, {ID: "port", RuleMatch: ingress(30080), Description: blue.Tag()}},
		}}},
	}
	in.group = &in.actual.SecurityGroups[0]
	for i, groups := range ports {
		id := string(rune('a' + i))
		intent.PortIDs = append(intent.PortIDs, id)
		in.actual.Ports = append(in.actual.Ports, neutron.Port{ID: id, PortSecurity: true, SecurityGroupIDs: strings.Fields(groups)})
	}
	return in
}

func (in *groupInput) check() plan.KeptDefaultRules {
	open := []neutron.GroupRule{{RuleMatch: allEgress}}
	return plan.CheckDefaultRules(&in.desired, in.actual, []*neutron.SecurityGroup{
		in.group, {ID: "open", Rules: open}, {ID: "closed"}, {ID: "nodeports", Rules: []neutron.GroupRule{{RuleMatch: ingress(30080)}}},
		{ID: "upstream", Name: "lb-sg-api", Rules: open}, {ID: "renamed", Description: blue.SecurityGroupDescription(api), Rules: open},
	})
}

// describeGroupSteps abbreviates the steps that change security groups.
func describeGroupSteps(steps []step.Step) string {
	var words []string
	for _, s := range steps {
		switch s := s.(type) {
		case plan.DeleteDefaultRule:
			words = append(words, map[bool]string{true: "redundant:", false: "delete:"}[s.Redundant]+s.ID)
		case plan.DeleteRule:
			words = append(words, "obsolete:"+s.ID)
		case plan.CreateRules:
			words = append(words, "create")
		case plan.SetPortGroups:
			words = append(words, "port:"+s.PortID)
		}
	}
	return strings.Join(words, " ")
}

func TestDefaultRules_DeletedOnlyIfNoPortDependsOnThem(t *testing.T) {
	for _, tc := range []struct{ ports, wantSteps, wantAffected string }{
		{"open web,open web", "redundant:egress", ""},
		{"open web,closed web", "", "b"},
		{"hidden web", "", "a"},
		{"upstream web", "", "a"},
		{"renamed web", "", "a"},
		{"open,closed", "delete:egress port:a port:b", ""},
		{"open", "delete:egress port:a", ""},
		{"open web,open", "port:b redundant:egress", ""},
		{"open web,closed", "delete:egress port:b", ""},
		{"closed web,closed", "port:b", "a b"},
		{"closed web,nodeports", "", "a"},
		{"closed web,nodeports open", "port:b", "a"},
	} {
		in := newGroupInput(strings.Split(tc.ports, ",")...)
		affected := strings.Join(in.check().PortIDs, " ")
		if got := describeGroupSteps(plan.Plan(in.desired, in.actual)); got != tc.wantSteps || affected != tc.wantAffected {
			t.Errorf("%s: got the steps %q and the ports %q, want %q and %q", tc.ports, got, affected, tc.wantSteps, tc.wantAffected)
		}
	}
}

func TestDefaultRules_KeptForPortThatIsNoMember(t *testing.T) {
	in := newGroupInput("open web", "closed web")
	in.desired.SecurityGroup.PortIDs = []string{"a"}
	if kept := in.check(); len(kept.Rules) != 1 {
		t.Errorf("got %+v, want the rule kept", kept)
	}
}

// A Service that exceeds a size limit has no desired rules, which does not mean that it needs none.
func TestDefaultRules_NewPortGetsGroupWhileRulesAreUnknown(t *testing.T) {
	in := newGroupInput("closed web", "closed")
	in.desired.SecurityGroup.Rules = nil
	if in.check(); len(in.desired.SecurityGroup.PortIDs) != 2 {
		t.Errorf("got the ports %v, want both", in.desired.SecurityGroup.PortIDs)
	}
}

func TestDefaultRules_DistinguishedFromUserRules(t *testing.T) {
	ssh := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 22, PortMax: 23}
	adopted := func(in *groupInput) { in.group.Description = "" }
	interrupted := func(in *groupInput) { in.group.Rules = nil }
	for name, tc := range map[string]struct {
		rule neutron.GroupRule
		port string
		edit func(*groupInput)
		want bool
	}{
		"all egress":                     {neutron.GroupRule{RuleMatch: allEgress}, "web", nil, true},
		"all egress, adopted group":      {neutron.GroupRule{RuleMatch: allEgress}, "web", adopted, true},
		"all egress, with a description": {neutron.GroupRule{RuleMatch: allEgress, Description: "mine"}, "web", nil, false},
		"egress to an address group":     {neutron.GroupRule{RuleMatch: allEgress, RemoteAddressGroupID: "office"}, "web", nil, false},
		"created with the group":         {neutron.GroupRule{RuleMatch: ssh, CreatedWithGroup: true}, "web", nil, true},
		"created with an adopted group":  {neutron.GroupRule{RuleMatch: ssh, CreatedWithGroup: true}, "web", adopted, false},
		"needed by the Service":          {neutron.GroupRule{RuleMatch: ingress(30080), CreatedWithGroup: true}, "web", nil, false},
		"created later":                  {neutron.GroupRule{RuleMatch: ssh}, "web", nil, false},
		"no port":                        {neutron.GroupRule{RuleMatch: ssh}, "", nil, false},
		"no rule of the controller":      {neutron.GroupRule{RuleMatch: ssh}, "web", interrupted, false},
		"interrupted creation":           {neutron.GroupRule{RuleMatch: ssh}, "", interrupted, true},
		"nothing to create": {neutron.GroupRule{RuleMatch: ssh}, "", func(in *groupInput) {
			in.group.Rules, in.desired.SecurityGroup.Rules = nil, nil
		}, false},
	} {
		in := newGroupInput(tc.port)
		in.group.Rules = in.group.Rules[1:]
		if tc.edit != nil {
			tc.edit(in)
		}
		in.group.Rules = append(in.group.Rules, tc.rule)
		if kept := in.check(); (len(kept.Rules)+len(in.desired.SecurityGroup.DefaultRulesToDelete) > 0) != tc.want {
			t.Errorf("%s: want a default rule: %t", name, tc.want)
		}
	}
}

func TestDefaultRules_DeletedFirstInEveryPlan(t *testing.T) {
	in := newGroupInput("closed")
	in.group.Rules = in.group.Rules[:1]
	in.check()
	_, members := plan.Essentials(in.desired, in.actual, plan.Certain{Members: true})
	for name, steps := range map[string][]step.Step{
		"full": plan.Plan(in.desired, in.actual), "invalid Service": members, "replacement": plan.Prepare(in.desired, in.actual),
	} {
		if got := describeGroupSteps(steps); !strings.HasPrefix(got, "delete:egress ") || !strings.HasSuffix(got, "port:a") {
			t.Errorf("%s: got %q, want the deletion first", name, got)
		}
	}
}

func TestStatelessGroup_GetsReplyRules(t *testing.T) {
	dns := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "udp", PortMin: 30053, PortMax: 30053, RemotePrefix: "0.0.0.0/0"}
	tcpReplies := neutron.RuleMatch{Direction: "egress", EtherType: "IPv4", Protocol: "tcp", PortMin: 1024, PortMax: 65535, RemotePrefix: ingress(1).RemotePrefix}
	udpReplies := neutron.RuleMatch{Direction: "egress", EtherType: "IPv4", Protocol: "udp", RemotePrefix: "0.0.0.0/0"}
	replies := func(in *groupInput) (rules []neutron.RuleMatch) {
		in.desired.SecurityGroup.Rules = []neutron.RuleMatch{ingress(30080), ingress(30443), dns}
		for _, s := range plan.Plan(in.desired, in.actual) {
			// Release 0.8.0 deletes the rules with the cluster's tag that it does not know.
			if create, ok := s.(plan.CreateRules); ok && !blue.IsTag(create.Description) {
				rules = append(rules, create.Rules...)
			}
		}
		return rules
	}
	for name, tc := range map[string]struct {
		edit func(*groupInput)
		want []neutron.RuleMatch
	}{
		"stateful":  {func(*groupInput) {}, nil},
		"stateless": {func(in *groupInput) { in.group.Stateless = true }, []neutron.RuleMatch{tcpReplies, udpReplies}},
		"new": {func(in *groupInput) {
			in.actual.SecurityGroups, in.desired.SecurityGroup.Stateless = nil, new(true)
		}, []neutron.RuleMatch{tcpReplies, udpReplies}},
		"a user's rule would be a duplicate": {func(in *groupInput) {
			in.group.Stateless, in.group.Rules[0].Protocol = true, "udp"
		}, []neutron.RuleMatch{tcpReplies}},
	} {
		in := newGroupInput("web")
		if tc.edit(in); !slices.Equal(replies(in), tc.want) {
			t.Errorf("%s: got %v, want %v", name, replies(in), tc.want)
		}
	}

	in := newGroupInput("web")
	in.group.Stateless = true
	in.group.Rules = append(in.group.Rules, lists.Map([]neutron.RuleMatch{tcpReplies, udpReplies}, func(r neutron.RuleMatch) neutron.GroupRule {
		return neutron.GroupRule{ID: fmt.Sprint(r.Protocol, "-replies"), RuleMatch: r, Description: tree.ReplyRuleDescription(blue)}
	})...)
	if got := describeGroupSteps(plan.Plan(in.desired, in.actual)); got != "obsolete:udp-replies" {
		t.Errorf("without a UDP port: got %q, want only its reply rule deleted", got)
	}
}
