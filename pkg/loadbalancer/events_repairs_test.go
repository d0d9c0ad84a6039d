package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func TestRepeatedRepairs(t *testing.T) {
	for name, test := range map[string]struct {
		deletions int
		interval  time.Duration
		want      bool
	}{
		"every five minutes": {3, 5 * time.Minute, true},
		"every hour":         {3, time.Hour, true},
		"twice":              {2, 5 * time.Minute, false},
		"every two hours":    {3, 2 * time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				for range test.deletions {
					w.cloud.DeleteLoadBalancerPart(w.balancer("web").Listeners[0].ID)
					pass(test.interval)
				}
				w.wantServedAt(w.shows("web"), "web")
				got := containing(p.said(), "Warning LoadBalancerRepairedRepeatedly")
				if warned := len(containing(got, "add listener TCP/80")) == 1; warned != test.want {
					t.Errorf("got %q, want a warning: %t", got, test.want)
				}
			})
		})
	}
}

func TestRepeatedRepairs_DeletedMember(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		for range 3 {
			w.cloud.DeleteLoadBalancerPart(w.balancer("web").Pools[0].Members[0].ID)
			pass(5 * time.Minute)
		}
		if events := p.said(); len(containing(events, "Warning LoadBalancerRepairedRepeatedly")) != 1 {
			t.Errorf("got %q, want one warning about repeated repairs", events)
		}
	})
}

// A change of the managed security group gets one of two warnings, each of which raises an alert.
func TestRepeatedRepairs_SecurityGroup(t *testing.T) {
	type change func(w *fixture, group *simulator.SecurityGroupState) error
	deleteReplyRule := func(w *fixture, group *simulator.SecurityGroupState) error {
		client, _ := w.client()
		i := slices.IndexFunc(group.Rules, func(r simulator.SecurityRuleState) bool { return r.Direction == "egress" })
		return client.DeleteRule(w.t.Context(), group.Rules[i].ID)
	}
	addDefaultRule := func(w *fixture, group *simulator.SecurityGroupState) error {
		client, _ := w.client()
		return client.CreateRules(w.t.Context(), group.ID, "", []neutron.RuleMatch{{Direction: neutron.Egress, EtherType: "IPv4"}})
	}
	addToExcludedNode := func(w *fixture, group *simulator.SecurityGroupState) error {
		client, _ := w.client()
		port := w.cloud.Port(w.servers[nodeName(1)].PortIDs[0])
		return client.SetPortGroups(w.t.Context(), port.ID, port.Revision, append(port.SecurityGroups, group.ID))
	}
	for name, test := range map[string]struct {
		change    change
		stateless bool
		want      string
	}{
		"reply rule deleted":              {deleteReplyRule, true, "SecurityGroupRestored"},
		"default rule added":              {addDefaultRule, false, "LoadBalancerRepairedRepeatedly"},
		"group added to an excluded node": {addToExcludedNode, false, "LoadBalancerRepairedRepeatedly"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("manage-security-groups=true"))
				if test.stateless {
					w.carryStateless(0)
					w.carryStateless(1)
				}
				w.changeNode(1, func(n *v1.Node) { n.Labels = map[string]string{v1.LabelNodeExcludeBalancers: ""} })
				p := w.start()
				w.service("web", nil)
				pass(5 * time.Minute)
				p.said()
				for range 3 {
					group := lists.Find(lists.Pointers(w.cloud.SecurityGroups()), func(g *simulator.SecurityGroupState) bool {
						return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix)
					})
					if err := test.change(w, group); err != nil {
						t.Fatal(err)
					}
					pass(20 * time.Minute)
				}
				got := containing(p.said(), "Warning ")
				if len(got) == 0 || len(containing(got, test.want)) != len(got) {
					t.Errorf("got %q, want only warnings with the reason %s", got, test.want)
				}
			})
		})
	}
}

// A drift check can see a change of nodes before the reconcile that the watch event requests.
func TestRepeatedRepairs_NodeChangesAreNotCounted(t *testing.T) {
	duringDriftCheck := func(w *fixture) {
		w.awaitDriftCheck()
		reads := w.cloud.Count("GET *")
		for range 6000 {
			if w.cloud.Count("GET *") != reads {
				return
			}
			pass(10 * time.Millisecond)
		}
		w.t.Fatal("no drift check within a minute")
	}
	join := func(w *fixture, i int) {
		node := w.node(2 + i)
		pass(10 * time.Minute)
		duringDriftCheck(w)
		kubetest.Create(w.t, w.kube.CoreV1().Nodes(), node)
	}
	drain := func(w *fixture, i int) {
		kubetest.Create(w.t, w.kube.CoreV1().Nodes(), w.node(2+i))
		pass(10 * time.Minute)
		duringDriftCheck(w)
		w.changeNode(2+i, func(n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
		})
		pass(time.Minute)
	}
	// The port of such a node is not in the cached list yet, so a later drift check adds the security group.
	joinExcluded := func(w *fixture, i int) {
		node := w.node(2 + i)
		node.Labels = map[string]string{v1.LabelNodeExcludeBalancers: ""}
		kubetest.Create(w.t, w.kube.CoreV1().Nodes(), node)
		pass(5 * time.Minute)
	}
	for name, test := range map[string]struct {
		service func(*v1.Service)
		groups  bool
		change  func(w *fixture, i int)
	}{
		"node joins":                      {nil, false, join},
		"node is drained":                 {nil, false, drain},
		"node joins with pods as members": {withoutNodePorts, true, join},
		"excluded node joins":             {withoutNodePorts, true, joinExcluded},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured(fmt.Sprintf("manage-security-groups=%t", test.groups)))
				p := w.start()
				w.pods("web", "10.244.0.5")
				w.service("web", test.service)
				pass(5 * time.Minute)
				p.said()
				for i := range 6 {
					test.change(w, i)
				}
				pass(5 * time.Minute)
				if got := containing(p.said(), "Warning "); len(got) > 0 {
					t.Errorf("got %q, want no warning", got)
				}
			})
		})
	}
}
