package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	simulator "underlay/sandbox/openstack"
)

const limitOfThree = "max-member-nodes=3"

// allNodesAsMembers lifts the limit of nodes in a pool.
var allNodesAsMembers = configured("max-member-nodes=0")

// nodesInPool returns the sorted numbers of the nodes that get connections from a pool.
func (f *fixture) nodesInPool(pool simulator.PoolState) (nodes []int) {
	for i := range len(f.servers) {
		if slices.ContainsFunc(pool.Members, func(m simulator.MemberState) bool {
			return m.Weight > 0 && m.Address == f.servers[nodeName(i)].Addresses[0]
		}) {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// wantMemberCount checks that all pools of the Service web use the same nodes, and how many. It returns these nodes.
func (f *fixture) wantMemberCount(when string, want int) []int {
	f.t.Helper()
	pools := f.inUse("web").Pools
	nodes := f.nodesInPool(pools[0])
	for _, pool := range pools {
		if got := f.nodesInPool(pool); len(got) != want || !slices.Equal(got, nodes) {
			f.t.Fatalf("%s: pool %s has the nodes %v, and the first pool %v; want the same %d", when, pool.Name, got, nodes, want)
		}
	}
	return nodes
}

func (f *fixture) otherNodes(members []int) (others []int) {
	for i := range len(f.servers) {
		if !slices.Contains(members, i) {
			others = append(others, i)
		}
	}
	return others
}

func (f *fixture) wantWrites(when string, want int) {
	f.t.Helper()
	if got := f.writes(); len(got) != want {
		f.t.Errorf("%s: got the writes %q, want %d", when, got, want)
	}
	f.cloud.ResetCalls()
}

func (f *fixture) setReadiness(status v1.ConditionStatus, nodes ...int) {
	for _, i := range nodes {
		f.changeNode(i, func(n *v1.Node) {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status, LastTransitionTime: metav1.Now()}}
		})
	}
}

// nodesWithGroup returns the sorted numbers of the nodes that have the managed security group of the Service web.
func (f *fixture) nodesWithGroup() []int {
	groups := lists.Map(f.groupsOfServices(), func(g simulator.SecurityGroupState) string { return g.ID })
	return lists.Filter(f.otherNodes(nil), func(i int) bool {
		return slices.ContainsFunc(f.cloud.Port(f.portOfNode(i)).SecurityGroups, func(id string) bool { return slices.Contains(groups, id) })
	})
}

func forEachProvider(t *testing.T, test func(t *testing.T, provider string)) {
	for _, provider := range []string{"amphora", "ovn"} {
		t.Run(provider, func(t *testing.T) { test(t, "lb-provider="+provider) })
	}
}

func TestMemberLimit_Settings(t *testing.T) {
	for name, tt := range map[string]struct {
		conf   []string
		change func(*v1.Service)
		want   int
	}{
		"the default":              {want: 25},
		"cloud.conf":               {conf: []string{limitOfThree}, want: 3},
		"lifted in cloud.conf":     {conf: []string{"max-member-nodes=0"}, want: 28},
		"the annotation":           {conf: []string{limitOfThree}, change: annotate("max-member-nodes", "5"), want: 5},
		"lifted by the annotation": {change: annotate("max-member-nodes", "0"), want: 28},
		"the policy Local":         {conf: []string{limitOfThree}, change: local, want: 28},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 28, tt.conf, tt.change, func(_ *testing.T, w *fixture, _ *process) {
				w.wantMemberCount("a new Service", tt.want)
			}, tcp(80), udp(53))
		})
	}
}

func TestMemberLimit_InvalidAnnotationKeepsSize(t *testing.T) {
	life(t, 28, nil, annotate("max-member-nodes", "3"), func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("max-member-nodes", "three"))
		w.setTaints(w.wantMemberCount("at first", 3)[0], "ToBeDeletedByClusterAutoscaler")
		pass(5 * time.Minute)
		w.wantMemberCount("a member is drained", 3)
	})
}

func TestMemberLimit_Substitutes(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 10, configured(provider, limitOfThree))
			p := w.start()
			w.service("web", nil, tcp(80), tcp(443))
			w.settle(time.Minute)
			w.cloud.ResetCalls()
			w.join(10)
			w.leave(w.otherNodes(w.wantMemberCount("a new Service", 3))[0])
			pass(time.Minute)
			p.end()
			p = w.start()
			defer p.end()
			pass(2 * time.Minute)
			w.wantWrites("other nodes change, and the controller restarts", 0)

			for what, change := range map[string]func(int){
				"is deleted":       w.leave,
				"is being removed": func(i int) { w.setTaints(i, "ToBeDeletedByClusterAutoscaler") },
				"is NotReady":      func(i int) { w.setReadiness(v1.ConditionFalse, i) },
			} {
				member := w.wantMemberCount("before", 3)[0]
				change(member)
				pass(45 * time.Second)
				if slices.Contains(w.wantMemberCount("a member "+what, 3), member) {
					t.Errorf("a member that %s still gets connections", what)
				}
				if strings.HasSuffix(provider, "amphora") {
					w.wantWrites("a member "+what, 2)
				}
			}
			if said := p.said(); len(said) > 0 {
				t.Errorf("got the events %q, want none", said)
			}
		})
	})
}

func TestMemberLimit_ExchangeDoesNotWaitForResync(t *testing.T) {
	life(t, 10, []string{limitOfThree}, nil, func(t *testing.T, w *fixture, _ *process) {
		for range 4 { // at different times between two resyncs
			failed := w.wantMemberCount("before", 3)[0]
			w.setReadiness(v1.ConditionFalse, failed)
			pass(35 * time.Second)
			if slices.Contains(w.wantMemberCount("after", 3), failed) {
				t.Error("the member has no substitute after 35 seconds")
			}
			pass(time.Minute)
		}
	})
}

func TestMemberLimit_InterruptedExchangeContinues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 10, configured(limitOfThree))
		p := w.start()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(time.Minute)
		failed := w.wantMemberCount("a new Service", 3)[0]
		w.cloud.ResetCalls()
		w.setReadiness(v1.ConditionFalse, failed)
		w.within(time.Minute, "the first write", func() bool { return len(w.writes()) > 0 })
		pass(200 * time.Millisecond)
		p.end()
		defer w.start().end()
		pass(time.Minute)
		w.wantMemberCount("after the restart", 3)
		w.wantWrites("in total", 2)
	})
}

func TestMemberLimit_APIServerOutage(t *testing.T) {
	life(t, 12, []string{limitOfThree}, nil, func(_ *testing.T, w *fixture, _ *process) {
		members := w.wantMemberCount("a new Service", 3)
		nodes := slices.Concat(members, w.otherNodes(members))
		for _, status := range []v1.ConditionStatus{v1.ConditionUnknown, v1.ConditionTrue} {
			for _, i := range nodes {
				w.setReadiness(status, i)
				pass(2 * time.Second)
			}
			pass(5 * time.Minute)
			slices.Reverse(nodes)
		}
		w.wantWrites("all nodes were unreachable", 0)
	})
}

func TestMemberLimit_LargerPoolShrinksWithItsNodes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 5, configured("lb-provider=ovn", limitOfThree))
		w.upstreamLocalService(false, func(*v1.Service) {})
		defer w.start().end()
		w.join(6) // not the first node of the Service's order
		pass(5 * time.Minute)
		w.wantMemberNodes("after the migration", "web", 0, 1, 2, 3, 4)
		w.leave(0)
		w.leave(1)
		pass(time.Minute)
		w.wantMemberNodes("two nodes have left", "web", 2, 3, 4)
		w.leave(2)
		pass(time.Minute)
		w.wantMemberNodes("a third has left", "web", 3, 4, 6)
	})
}

func TestMemberLimit_NewPortAndNewBalancerUseSameNodes(t *testing.T) {
	life(t, 12, []string{limitOfThree, "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		first := w.wantMemberCount("a new Service", 3)[0]
		w.setReadiness(v1.ConditionFalse, first) // so that a fresh choice would differ
		pass(2 * time.Minute)
		w.setReadiness(v1.ConditionTrue, first)
		pass(time.Minute)
		want := w.wantMemberCount("a member was NotReady", 4)
		w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(443)) })
		pass(time.Minute)
		w.wantMemberCount("a port was added", 4)
		w.change("web", annotate("lb-provider", "ovn"))
		w.replaceWeb()
		if got := w.wantMemberCount("after a replacement", 4); !slices.Equal(got, want) || w.inUse("web").Provider != "ovn" {
			t.Errorf("got the nodes %v with %s, want %v with ovn", got, w.inUse("web").Provider, want)
		}
	})
}

func TestMemberLimit_SubstituteDoesNotBlockFailover(t *testing.T) {
	life(t, 6, []string{limitOfThree}, nil, func(t *testing.T, w *fixture, _ *process) {
		stopped := w.wantMemberCount("a new Service", 3)[0]
		id := w.stopAmphora()
		pass(50 * time.Second)
		w.setTaints(stopped, v1.TaintNodeUnreachable, cloudproviderapi.TaintNodeShutdown)
		pass(130 * time.Second)
		if w.wantServedAt(w.shows("web"), "web"); !w.exists(id) || slices.Contains(w.wantMemberCount("after the failover", 3), stopped) {
			t.Errorf("want the node drained from the same load balancer, after:\n%s", strings.Join(w.writes(), "\n"))
		}
	})
}

func TestMemberLimit_OnlyMemberIsReplacedAtOnce(t *testing.T) {
	life(t, 3, []string{"max-member-nodes=1"}, nil, func(t *testing.T, w *fixture, _ *process) {
		stopped := w.wantMemberCount("a new Service", 1)[0]
		w.setTaints(stopped, cloudproviderapi.TaintNodeShutdown)
		if pass(5 * time.Second); w.wantMemberCount("the member is shut off", 1)[0] == stopped {
			t.Error("the member has no substitute")
		}
	})
}

func TestMemberLimit_NodesWithSecurityGroup(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 8, managedGroups, configured(provider, limitOfThree))
			serving := false
			w.afterEachWrite(func(r *http.Request) {
				if !serving {
					return
				}
				for _, i := range w.nodesInPool(w.balancer("web").Pools[0]) {
					if !slices.Contains(w.nodesWithGroup(), i) {
						t.Errorf("after %s %s: %s is a member without the security group", r.Method, r.URL.Path, nodeName(i))
					}
				}
			})
			defer w.start().end()
			w.service("web", nil)
			w.settle(time.Minute)
			serving = true
			wantGroupOn := func(when string, want []int) {
				t.Helper()
				if got := w.nodesWithGroup(); !slices.Equal(got, lists.Unique(want)) {
					t.Errorf("%s: the nodes %v have the security group, want %v", when, got, want)
				}
			}
			first := w.wantMemberCount("a new Service", 3)
			wantGroupOn("a new Service", first)
			w.setCordon(true, first...)
			pass(3 * time.Minute)
			second := w.wantMemberCount("the members are cordoned", 3)
			if provider == "lb-provider=ovn" {
				wantGroupOn("the members are cordoned", second)
				return
			}
			w.setCordon(false, first...)
			pass(3 * time.Minute)
			if got := len(w.balancer("web").Pools[0].Members); got != 4 {
				t.Errorf("after the uncordon: got %d members, want 4", got)
			}
			wantGroupOn("two nodes are former members", slices.Concat(first, second))
			for _, i := range first {
				w.changeNode(i, func(n *v1.Node) { n.Labels = map[string]string{v1.LabelNodeExcludeBalancers: "true"} })
			}
			pass(3 * time.Minute)
			wantGroupOn("they are excluded", second)
		})
	})
}

func TestMemberLimit_GroupThatNodesNeedStaysOnAll(t *testing.T) {
	for name, tt := range map[string]struct {
		rule        neutron.RuleMatch
		description string
		ownRules    []neutron.RuleMatch
		want        int
	}{
		"a user's rule":                {rule: neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", Protocol: "icmp"}, description: "monitoring", want: 6},
		"egress that the nodes need":   {rule: neutron.RuleMatch{Direction: neutron.Egress, EtherType: "IPv4"}, ownRules: []neutron.RuleMatch{privateEgress}, want: 6},
		"egress that they have anyway": {rule: neutron.RuleMatch{Direction: neutron.Egress, EtherType: "IPv4"}, want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 6, managedGroups, configured(limitOfThree))
				for i := range 6 {
					if tt.ownRules != nil {
						w.setOwnGroup(w.portOfNode(i), false, tt.ownRules...)
					}
				}
				defer w.start().end()
				w.service("web", nil)
				w.settle(time.Minute)
				client, _ := w.client()
				w.noError(client.CreateRules(t.Context(), w.securityGroup("web").ID, tt.description, []neutron.RuleMatch{tt.rule}))
				w.cloud.ResetCalls()
				pass(3 * time.Minute)
				if got := w.nodesWithGroup(); len(got) != tt.want || w.cloud.Count("PUT /v2.0/ports/*") != tt.want-3 {
					t.Errorf("the nodes %v have the security group, want %d, after %q", got, tt.want, w.writes())
				}
			})
		})
	}
}

func TestMemberLimit_SubstituteWaitsForGroupButRemovalDoesNot(t *testing.T) {
	const updatePort = "PUT /v2.0/ports/*"
	slow := func(d time.Duration) func(*fixture) {
		return func(w *fixture) {
			w.cloud.SetLatency(simulator.LatencyProfile{Calls: map[string]time.Duration{updatePort: d}})
		}
	}
	for name, tt := range map[string]struct {
		trouble func(*fixture)
		want    int
	}{
		"Neutron is slow":   {slow(20 * time.Second), 12},
		"it does not reply": {slow(time.Hour), 7},
		"it is unavailable": {func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: updatePort, Status: http.StatusServiceUnavailable})
		}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 20, []string{"max-member-nodes=12", "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
				pass(time.Minute)
				tt.trouble(w)
				for _, i := range w.wantMemberCount("a new Service", 12)[:5] {
					w.leave(i)
				}
				pass(10 * time.Second)
				w.wantMemberCount("five members are gone", 7)
				pass(5 * time.Minute)
				for _, i := range w.wantMemberCount("later", tt.want) {
					if !slices.Contains(w.nodesWithGroup(), i) {
						t.Errorf("%s is a member without the security group", nodeName(i))
					}
				}
			})
		})
	}
}

func TestMemberLimit_SubstituteWithReusedAddressGetsGroup(t *testing.T) {
	life(t, 4, []string{"max-member-nodes=2", "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		members := w.wantMemberCount("a new Service", 2)
		for _, i := range w.otherNodes(members) {
			w.leave(i)
			w.cloud.DeleteServer(w.servers[nodeName(i)].ID)
			w.join(i)
		}
		w.leave(members[0])
		pass(5 * time.Second)
		for _, i := range w.wantMemberCount("a member is gone", 2) {
			if !slices.Contains(w.nodesWithGroup(), i) {
				t.Errorf("%s is a member without the security group", nodeName(i))
			}
		}
	})
}

func TestMemberLimit_ChangeToLocalAddsPodsFirst(t *testing.T) {
	for name, conf := range map[string][]string{
		"amphora":            {"create-monitor=true"},
		"ovn":                {"lb-provider=ovn"},
		"ovn with a monitor": {"lb-provider=ovn", "create-monitor=true"},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 100, append(conf, limitOfThree, "manage-security-groups=true"), nil, func(t *testing.T, w *fixture, _ *process) {
				w.cloud.SetLatency(simulator.LatencyProfile{Calls: map[string]time.Duration{"PUT /v2.0/ports/*": time.Second}})
				for _, change := range []func(){func() { w.change("web", local) }, func() {}} { // then the pod moves
					others := w.otherNodes(w.nodesInPool(w.balancer("web").Pools[0]))
					withPod := slices.Max(append(others, 0))
					w.placePods("web", readyOn(withPod))
					change()
					w.within(12*time.Second, "the node with the pod is a member", func() bool {
						return slices.Contains(w.nodesInPool(w.balancer("web").Pools[0]), withPod)
					})
					pass(10 * time.Minute)
				}
				if got := w.cloud.Count("PUT /v2.0/ports/*"); got != 97 || len(w.nodesWithGroup()) != 100 {
					t.Errorf("%d nodes have the security group after %d updates, want 100 after 97", len(w.nodesWithGroup()), got)
				}
			})
		})
	}
}

func TestMemberLimit_RefusedNodesGiveWay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 8, configured(limitOfThree))
		var refused []string
		w.through = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/members") {
					if body := bodyOf(r); slices.ContainsFunc(refused, func(address string) bool { return strings.Contains(body, `"`+address+`"`) }) {
						return answer(r, http.StatusBadRequest, `{"faultcode": "Client", "faultstring": "Subnet 1 not found."}`), nil
					}
				}
				return next.RoundTrip(r)
			})
		}
		p := w.start()
		w.service("web", nil)
		w.settle(time.Minute)
		p.end()
		for i := 8; i < 16; i++ {
			w.join(i)
			refused = append(refused, w.servers[nodeName(i)].Addresses[0])
		}
		w.leave(w.wantMemberCount("a new Service", 3)[0])
		defer w.start().end()
		pass(2 * time.Minute)
		w.wantMemberCount("Octavia refuses the newest nodes", 3)
	})
}

// A host fails with the amphora and a member, and Octavia has other failovers to do first.
func TestMemberLimit_ExchangeDoesNotBlockLateFailover(t *testing.T) {
	life(t, 6, []string{limitOfThree}, nil, func(t *testing.T, w *fixture, _ *process) {
		id, failed := w.balancer("web").ID, w.wantMemberCount("a new Service", 3)[0]
		w.cloud.SetLoadBalancerOpenConnections(id, 7)
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.KillAmphora(id)
		pass(50 * time.Second)
		w.setReadiness(v1.ConditionUnknown, failed)
		pass(4 * time.Minute)
		w.wantWrites("before the failover", 0)
		w.cloud.StartHealthManager()
		pass(10 * time.Minute)
		if slices.Contains(w.wantMemberCount("after the failover", 3), failed) || !w.exists(id) {
			t.Errorf("want a substitute on the same load balancer, after %q", w.writes())
		}
	})
}
