package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// ovnPace is about that of the provider's release 8.0.0.
var ovnPace = simulator.LoadBalancerPace{Create: time.Second, Update: time.Second, Delete: 5 * time.Second, Parts: 2 * time.Second, Member: 1500 * time.Millisecond}

// withOVNService runs a test on the Service web, which has two ports and is at rest.
func withOVNService(t *testing.T, nodes int, test func(*testing.T, *fixture), options ...fixtureOption) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, nodes, append(options, allNodesAsMembers, configured("lb-provider=ovn"))...)
		w.cloud.SetLoadBalancerPace(ovnPace)
		p := w.start()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(15 * time.Minute)
		pass(2 * time.Minute)
		w.cloud.ResetCalls()
		p.said()
		test(t, w)
		for _, event := range p.said() {
			if strings.HasPrefix(event, v1.EventTypeWarning) {
				t.Errorf("got the event %s", event)
			}
		}
		p.end()
	})
}

// timeUntil returns how long it takes until a condition holds.
func timeUntil(t *testing.T, holds func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !holds() {
		if time.Since(began) > 15*time.Minute {
			t.Fatal("timed out")
		}
		pass(100 * time.Millisecond)
	}
	return time.Since(began)
}

// poolsThatUse counts the pools of the Service web that send new connections to a node.
func (f *fixture) poolsThatUse(node int) (count int) {
	for _, pool := range f.balancer("web").Pools {
		if slices.ContainsFunc(pool.Members, func(m simulator.MemberState) bool { return m.Name == nodeName(node) && m.Weight > 0 }) {
			count++
		}
	}
	return count
}

// setTaints replaces the taints of a node.
func (f *fixture) setTaints(node int, keys ...string) {
	f.changeNode(node, func(n *v1.Node) {
		n.Spec.Taints = nil
		for _, key := range keys {
			n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: v1.TaintEffectNoSchedule})
		}
	})
}

func TestOVNMembers_OneNode(t *testing.T) {
	const newNode = 200
	for name, c := range map[string]struct {
		change         func(*fixture)
		written, calls int
	}{
		"leaves":                     {func(w *fixture) { w.leave(1) }, 2, 13},
		"is drained":                 {func(w *fixture) { w.setTaints(1, "ToBeDeletedByClusterAutoscaler") }, 2, 13},
		"is replaced":                {func(w *fixture) { w.join(newNode); w.leave(1) }, 4, 21},
		"is replaced at its address": {func(w *fixture) { w.replaceNode(1, func(n *v1.Node) { n.Name = "successor" }) }, 2, 21},
	} {
		for _, nodes := range []int{4, 24} {
			t.Run(fmt.Sprintf("%s among %d", name, nodes), func(t *testing.T) {
				withOVNService(t, nodes, func(t *testing.T, w *fixture) {
					c.change(w)
					if took := timeUntil(t, func() bool { return w.poolsThatUse(1) == 0 }); took > 5*time.Second {
						t.Errorf("the node was a member for %s, want at most 5s", took)
					}
					pass(15 * time.Second)
					w.wroteMembers(c.written)
					if got := w.calls(); len(got) > c.calls+resync {
						t.Errorf("got %d calls, want at most %d and a resync:\n%s", len(got), c.calls, strings.Join(got, "\n"))
					}
				})
			})
		}
	}
}

func TestOVNMembers_LeavesDuringScaleUp(t *testing.T) {
	withOVNService(t, 24, func(t *testing.T, w *fixture) {
		for i := range 12 {
			w.join(24 + i)
		}
		pass(5 * time.Second)
		w.leave(1)
		if took := timeUntil(t, func() bool { return w.poolsThatUse(1) == 0 }); took > 7*time.Second {
			t.Errorf("the node was a member for %s, want at most 7s", took)
		}
		pass(time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		w.wroteMembers(2 * 13)
	})
}

// During such a batch, the members that wait for their deletion are ACTIVE.
func TestOVNMembers_LargeChange(t *testing.T) {
	withOVNService(t, 12, func(t *testing.T, w *fixture) {
		w.join(12)
		w.join(13)
		for i := range 9 {
			w.leave(i)
		}
		pass(3 * time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		if got := w.writes(); len(got) != 2 {
			t.Errorf("got these writes, want one batch for each pool:\n%s", strings.Join(got, "\n"))
		}
		w.wroteMembers(2 * 14)
	})
}

// Only a batch adds a member to OVN that is in Octavia's database already.
func TestOVNMembers_InError(t *testing.T) {
	withOVNService(t, 4, func(t *testing.T, w *fixture) {
		w.cloud.SetLoadBalancerStatus(w.balancer("web").Pools[0].Members[0].ID, "ERROR")
		pass(2 * time.Minute)
		w.wroteMembers(4)
		if got := pendingParts(w.balancer("web")); got > 0 {
			t.Errorf("%d parts are not ACTIVE", got)
		}
	})
}

func TestOVNMembers_OnlyBatchesAllowed(t *testing.T) {
	onlyBatches := func(w *fixture, o *simulator.Options) {
		withoutStatisticsRule(w, o)
		w.rules = slices.DeleteFunc(w.rules, func(r simulator.AccessRule) bool {
			createsMember := r.Method == http.MethodPost && strings.HasSuffix(r.Path, "/members")
			return createsMember || strings.HasSuffix(r.Path, "/members/*") || strings.HasSuffix(r.Path, "/status")
		})
	}
	withOVNService(t, 6, func(t *testing.T, w *fixture) {
		for _, change := range []func(){func() { w.join(6) }, func() { w.leave(0) }, func() { w.join(7); w.leave(1) }} {
			w.cloud.ResetCalls()
			change()
			pass(40 * time.Second)
			if wrong := w.flaw("web"); wrong != "" {
				t.Error(wrong)
			}
			w.wroteMembers(2 * 7)
		}
	}, onlyBatches)
}

func TestOVNMembers_Create(t *testing.T) {
	skip.Slow(t)
	for _, c := range []struct{ nodes, calls int }{{3, 25}, {12, 30}, {120, 65}} {
		t.Run(fmt.Sprintf("%d nodes", c.nodes), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, c.nodes, allNodesAsMembers, configured("lb-provider=ovn"))
				w.cloud.SetLoadBalancerPace(ovnPace)
				p := w.start()
				w.cloud.ResetCalls()
				w.service("web", nil, tcp(80), tcp(443))
				timeUntil(t, func() bool { return len(w.cloud.LoadBalancers()) > 0 && pendingParts(w.balancer("web")) == 0 })
				delay := timeUntil(t, func() bool { return len(w.get("web").Status.LoadBalancer.Ingress) > 0 })
				pass(10 * time.Second)
				t.Logf("%d calls; the address came %s after the last member", len(w.calls()), delay)
				if delay == 0 || delay > 3*time.Second {
					t.Errorf("got a delay of %s, want the address within 3s after the last member", delay)
				}
				if got := w.calls(); len(got) > c.calls {
					t.Errorf("got %d calls, want at most %d:\n%s", len(got), c.calls, strings.Join(got, "\n"))
				}
				w.wroteMembers(2 * c.nodes)
				p.end()
			})
		})
	}
}

// A batch would remove the members last, and only from one pool at a time.
func TestOVNMembers_ManyAreReplaced(t *testing.T) {
	for _, c := range []struct{ nodes, replaced int }{{2, 1}, {24, 9}, {24, 16}} {
		t.Run(fmt.Sprintf("%d of %d", c.replaced, c.nodes), func(t *testing.T) {
			withOVNService(t, c.nodes, func(t *testing.T, w *fixture) {
				for i := range c.replaced {
					w.leave(i)
					w.join(c.nodes + i)
				}
				took := timeUntil(t, func() bool {
					if slices.ContainsFunc(w.balancer("web").Pools, func(p simulator.PoolState) bool { return len(p.Members) == 0 }) {
						t.Fatal("a pool is empty")
					}
					return w.connectedNodes(0, c.replaced) == 0
				})
				t.Logf("%d of %d nodes left after %s", c.replaced, c.nodes, took)
				if most := time.Duration(2*c.replaced) * 2500 * time.Millisecond; took > most {
					t.Errorf("the nodes were members for %s, want at most %s", took, most)
				}
				pass(3 * time.Minute)
				if wrong := w.flaw("web"); wrong != "" {
					t.Error(wrong)
				}
			})
		})
	}
}
