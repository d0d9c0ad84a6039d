package plan_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

var port80, port81 = tree.Key{Transport: tree.TCP, Port: 80}, tree.Key{Transport: tree.TCP, Port: 81}

// movingService has listener l80 with pool p80 on lb, and still has lOld with pOld on the load balancer old.
func movingService() *tree.Actual {
	return &tree.Actual{
		Balancer: &tree.Balancer{ID: "lb", Listeners: []tree.Listener{{ID: "l80", Port: 80, Pool: &tree.Pool{ID: "p80"}, Settings: tree.ListenerSettings{AllowedCIDRs: []string{}}}}},
		Former:   []tree.Balancer{{ID: "old", Listeners: []tree.Listener{{ID: "lOld", Port: 80, Pool: &tree.Pool{ID: "pOld"}}}}},
	}
}

func TestRunnable(t *testing.T) {
	steps := map[string]step.Step{
		"lb": plan.UpdateLoadBalancer{ID: "lb"}, "-old": plan.DeleteListener{ID: "lOld", Key: port80},
		"+pool81": plan.CreatePool{Key: port81}, "members81": plan.SetMembers{Pool: plan.PoolRef{Key: port81}},
		"+listener81": plan.CreateListener{Desired: tree.Listener{Port: 81}}, "+listener80": plan.CreateListener{Desired: tree.Listener{Port: 80}},
		"members80": plan.SetMembers{Pool: plan.PoolRef{ID: "p80", Key: port80}}, "switch80": plan.UpdateListener{ID: "l80", Key: port80, Pool: &plan.PoolRef{Key: port80}},
		"ranges80":    plan.UpdateListener{ID: "l80", Key: port80, Settings: tree.ListenerSettings{AllowedCIDRs: []string{"10.0.0.0/8"}}},
		"name80":      plan.UpdateListener{ID: "l80", Key: port80, Name: new("name")},
		"-listener80": plan.DeleteListener{ID: "l80", Key: port80}, "-pool80": plan.DeletePool{ID: "p80"}, "-certificate": plan.DeleteCertificate{},
		"+ip": plan.CreateFloatingIP{}, "detach": plan.DetachFloatingIP{},
		"+group": plan.CreateSecurityGroup{}, "+rules": plan.CreateRules{}, "-rule": plan.DeleteRule{}, "-group": plan.DeleteSecurityGroup{},
		"-default": plan.DeleteDefaultRule{}, "-redundant": plan.DeleteDefaultRule{Redundant: true},
		"-reply": plan.DeleteRule{Rule: neutron.RuleMatch{Direction: "egress", PortMin: 1024, PortMax: 65535}},
		"join":   plan.SetPortGroups{Add: &plan.GroupRef{}}, "leave": plan.SetPortGroups{Remove: []string{"group"}},
	}
	// The first step of each plan fails.
	for _, c := range []struct {
		err        error
		plan, want string
	}{
		{cloud.ErrInvalid, "lb members80 +ip", ""},
		{cloud.ErrInvalid, "detach members80", ""},
		{cloud.ErrInvalid, "-old members80", ""},
		{cloud.ErrInvalid, "+pool81 members81 +listener81 members80 -listener80 -pool80 -certificate", "members80"},
		{cloud.ErrInvalid, "+pool81 -listener80 +listener80", "-listener80 +listener80"},
		{cloud.ErrQuota, "+listener81 -listener80", "-listener80"},
		{cloud.ErrInvalid, "members80 switch80 ranges80 leave -rule", "ranges80"},
		{cloud.ErrInvalid, "ranges80 +ip", ""},
		{cloud.ErrInvalid, "-rule +ip", ""},
		{cloud.ErrInvalid, "name80 +ip -old", "+ip"},
		{cloud.ErrQuota, "+ip members80 detach -group", "members80"},
		{cloud.ErrQuota, "+group +rules join members80", "members80"},
		{cloud.ErrInvalid, "+rules join -rule leave", "join"},
		{cloud.ErrQuota, "+rules -rule", "-rule"},
		{cloud.ErrInvalid, "-default +rules join members80", "members80"},
		{cloud.ErrInvalid, "-redundant +rules join", "+rules join"},
		{cloud.ErrInvalid, "-reply +ip", "+ip"},
		{plan.ErrPartial, "members81 +listener81", "+listener81"},
		{plan.ErrPostponed, "leave -group +ip", "+ip"},
	} {
		pick := func(names string) (picked []step.Step) {
			for name := range strings.FieldsSeq(names) {
				picked = append(picked, steps[name])
			}
			return picked
		}
		errs := make([]error, len(steps))
		errs[0] = c.err
		run, failures := plan.Runnable(pick(c.plan), movingService(), func(step.Step) (err error) {
			err, errs = errs[0], errs[1:]
			return err
		})
		if !reflect.DeepEqual(run, pick(c.want)) || (len(failures) == 0) != errors.Is(c.err, plan.ErrPostponed) {
			t.Errorf("%s (%v): got %q and the failures %v, want %s", c.plan, c.err, lines(run), failures, c.want)
		}
	}
}

func TestTargets(t *testing.T) {
	targets := plan.NewTargets(movingService())
	for want, steps := range map[string][]step.Step{
		"old": {
			plan.DeleteLoadBalancer{ID: "old"}, plan.FailoverLoadBalancer{ID: "old"}, plan.UpdateListener{ID: "lOld"}, plan.DeletePool{ID: "pOld"},
			plan.UpdatePool{Pool: plan.PoolRef{ID: "pOld"}}, plan.DeleteMonitor{Pool: plan.PoolRef{ID: "pOld"}},
		},
		"lb": {plan.CreatePool{}, plan.CreateMonitor{Pool: plan.PoolRef{Key: port81}}, plan.UpdateMonitor{Pool: plan.PoolRef{ID: "p80"}}},
	} {
		for _, s := range steps {
			if id, octavia := targets.Of(s); id != want || !octavia || targets.Former(s) != (want == "old") {
				t.Errorf("%T: got %q, %t; want %s", s, id, octavia, want)
			}
		}
	}
	if id, octavia := targets.Of(plan.CreateFloatingIP{}); id != "lb" || octavia {
		t.Errorf("a step of Neutron: got %q, %t", id, octavia)
	}
}

func TestUndo(t *testing.T) {
	with := func(id, ref string, status tree.Provisioning) *tree.Balancer {
		return &tree.Balancer{Listeners: []tree.Listener{{ID: id, Port: 80, Provisioning: status, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &ref}}}}
	}
	s, broken := plan.UpdateListener{Key: port80}, with("l", "new", tree.Failed)
	if undo, failed := plan.Undo(s, nil, with("l", "new", tree.Active)); undo != nil || failed {
		t.Errorf("it works: got %v, %t", undo, failed)
	}
	if undo, failed := plan.Undo(s, broken, broken); undo != nil || !failed {
		t.Errorf("the settings were there before: got %v, %t", undo, failed)
	}
	if undo, failed := plan.Undo(s, with("l", "old", tree.Active), broken); !failed || !plan.WritesTLS(undo) || !slices.Equal(plan.Refs(undo), []string{"old"}) {
		t.Errorf("a new certificate: got %v, %t; want the old one back", undo, failed)
	}
	undo, _ := plan.Undo(s, with("replaced", "old", tree.Active), broken)
	if drop, _ := undo.(plan.DeleteListener); drop.ID != "l" {
		t.Errorf("a new listener: got %v, want it deleted", undo)
	}
}

func TestProbe(t *testing.T) {
	w, s := shop(t)
	actual := w.observe(s.desired())
	l := actual.Balancer.Listeners[0]
	if got := plan.Probe(s.desired(), actual); !reflect.DeepEqual(got, plan.UpdateListener{ID: l.ID, Key: port80, Name: &l.Name, Why: plan.WhyProbe}) {
		t.Errorf("got %v, want the listener's name written again", got)
	}
	s.service, actual.Owned = api, false
	if got := plan.Probe(s.desired(), actual); got != nil || plan.Serves(s.desired(), actual) {
		t.Errorf("a Service without a listener: got %v", got)
	}
}

func TestEssentials(t *testing.T) {
	all := plan.Certain{Members: true, Ranges: true}
	fewerNodes, ranges := func(s *intent) { s.nodes = nodes[1:] }, func(s *intent) { s.ports[0].cidrs = []string{"192.0.2.0/24"} }
	for name, c := range map[string]struct {
		change  func(*intent)
		certain plan.Certain
		want    string
	}{
		"a node leaves":     {fewerNodes, all, "SetMembers SetPortGroups"},
		"members uncertain": {fewerNodes, plan.Certain{Ranges: true}, ""},
		"no node is left":   {func(s *intent) { s.nodes = nil }, all, ""},
		"source ranges":     {ranges, all, "UpdateListener"},
		"ranges uncertain":  {ranges, plan.Certain{Members: true}, ""},
		"internal":          {func(s *intent) { s.external = false }, plan.Certain{}, "DeleteFloatingIP"},
		"other settings":    {func(s *intent) { s.groups, s.ports[0].sticky, s.ports[0].monitor = false, true, "TCP" }, all, ""},
		"port renumbered":   {func(s *intent) { s.ports[0].port = 81 }, all, ""},
		"NodePort given up": {func(s *intent) { s.ports[0].port, s.ports[0].nodePort = 81, 30081 }, all, "DeleteListener CreateRules"},
		"deleted":           {func(s *intent) { s.gone = true }, all, ""},
	} {
		w, s := shop(t)
		s.groups = true
		w.reach(t, s.desired())
		c.change(s)
		var got []string
		for _, s := range slices.Concat(plan.Essentials(s.desired(), w.observe(s.desired()), c.certain)) {
			got = append(got, reflect.TypeOf(s).Name())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMatchGroups(t *testing.T) {
	all := []*neutron.SecurityGroup{{ID: "ours"}, {ID: "stateful"}, {ID: "stateless", Stateless: true}}
	// The groups of the ports a, b and c.
	for groups, want := range map[string]string{
		"stateless stateless stateless": "true [a b c] []",
		"stateless stateful stateless":  "true [a c] [b]",
		"stateless stateful unknown":    "false [b c] [a]",
		"unknown unknown unknown":       "any [a b c] []",
		"ours ours ours":                "any [a b c] []",
	} {
		group, actual := tree.DesiredSecurityGroup{PortIDs: []string{"a", "b", "c"}}, tree.Actual{SecurityGroups: []neutron.SecurityGroup{*all[0]}}
		for i, id := range strings.Fields(groups) {
			actual.Ports = append(actual.Ports, neutron.Port{ID: group.PortIDs[i], PortSecurity: true, SecurityGroupIDs: []string{id}})
		}
		leftOut, stateless := plan.MatchGroups(&group, &actual, all), "any"
		if group.Stateless != nil {
			stateless = fmt.Sprint(*group.Stateless)
		}
		if got := fmt.Sprintf("%s %v %v", stateless, group.PortIDs, leftOut); got != want {
			t.Errorf("%s: got %s, want %s", groups, got, want)
		}
	}
}
