package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
)

// serving counts the members that are current nodes, and those that are not.
func (f *fixture) serving(name string) (live, dead int) {
	f.t.Helper()
	nodes := f.nodes()
	for _, m := range f.balancer(name).Pools[0].Members {
		if slices.ContainsFunc(nodes, func(n v1.Node) bool { return n.Name == m.Name }) {
			live++
		} else {
			dead++
		}
	}
	return live, dead
}

// All four nodes are replaced while the cloud allows four members: the load balancer ends with
// live nodes, as many as are allowed.
func TestMemberQuota_DeadMembersRemoved(t *testing.T) {
	skip.Slow(t)
	for name, c := range map[string]struct {
		after  int  // nodes that there are in the end
		surge  int  // how many more nodes there are meanwhile
		serial bool // provider-requires-serial-api-calls
	}{
		"five nodes, one by one":                 {after: 5, surge: 1},
		"nine nodes, all new ones first":         {after: 9, surge: 9},
		"four nodes, all new ones first":         {after: 4, surge: 4},
		"serial: four nodes, one by one":         {after: 4, surge: 1, serial: true},
		"serial: three nodes, one by one":        {after: 3, surge: 1, serial: true},
		"serial: four nodes, old one goes first": {after: 4, surge: 0, serial: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				conf := "provider-requires-serial-api-calls=false"
				if c.serial {
					conf = "provider-requires-serial-api-calls=true"
				}
				w := newFixture(t, 4, configured(conf))
				w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", 4)
				p := w.start()
				w.service("web", nil)
				pass(3 * time.Minute)
				left := 0
				for i := range c.after {
					if i >= c.surge && left < 4 {
						w.leave(left)
						left++
						pass(time.Minute)
					}
					w.join(4 + i)
					pass(time.Minute)
				}
				for ; left < 4; left++ {
					w.leave(left)
					pass(time.Minute)
				}
				pass(6 * time.Minute)
				if live, dead := w.serving("web"); live != min(c.after, 4) || dead > 0 {
					t.Errorf("%d members are live nodes and %d are gone, want %d and 0", live, dead, min(c.after, 4))
				}
				if refused := p.heard("LoadBalancerMembersRefused"); !refused && c.after > 4 {
					t.Error("no event says that nodes do not serve")
				}
				w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", -1)
				pass(7 * time.Minute)
				if live, _ := w.serving("web"); live != c.after {
					t.Errorf("%d nodes serve without the quota, want %d", live, c.after)
				}
				p.end()
			})
		})
	}
}

// A new Service is served by as many nodes as the quota allows; if it allows none, the Service is not served.
func TestMemberQuota_NewService(t *testing.T) {
	for quota, want := range map[int]int{2: 2, 0: 0} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 5)
			w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", quota)
			p := w.start()
			w.service("web", nil)
			pass(3 * time.Minute)
			if live, _ := w.serving("web"); live != want {
				t.Errorf("quota %d: %d nodes serve, want %d", quota, live, want)
			}
			if shown := len(w.get("web").Status.LoadBalancer.Ingress); shown != min(want, 1) {
				t.Errorf("quota %d: the Service shows %d addresses", quota, shown)
			}
			events := p.said()
			i := slices.IndexFunc(events, func(e string) bool { return strings.Contains(e, "LoadBalancerMembersRefused") })
			if want > 0 && (i < 0 || !strings.Contains(events[i], "2 of 5 members")) {
				t.Errorf("got events %q, want one with the numbers", events)
			}
			p.end()
		})
	}
}

// A node in a deleted subnet blocks neither adding the other nodes nor removing dead ones.
func TestMembers_SubnetGone(t *testing.T) {
	life(t, 3, nil, nil, func(t *testing.T, w *fixture, p *process) {
		const nowhere = "00000000-0000-4000-8000-000000000000"
		w.change("web", annotate("member-subnet-id", nowhere))
		pass(time.Minute)
		w.join(3)
		w.leave(0)
		pass(time.Minute)
		if _, dead := w.serving("web"); dead > 0 {
			t.Errorf("%d members are gone nodes", dead)
		}
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		pass(time.Minute)
		if live, dead := w.serving("web"); live != 3 || dead > 0 {
			t.Errorf("%d members are live nodes and %d are gone, want 3 and 0", live, dead)
		}
	})
}

func TestMemberQuota_OptionalMembersFailNoService(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 4, []string{provider, "max-member-nodes=4"}, nil, func(t *testing.T, w *fixture, p *process) {
			w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", 8)
			node := w.node(4)
			node.Labels = map[string]string{v1.LabelTopologyZone: "b"}
			kubetest.Create(t, w.kube.CoreV1().Nodes(), node)
			pass(30 * time.Minute)
			w.wantServingNodes("the quota has no room for the new zone", 0, 1, 2, 3)
			if writes := len(w.writes()); writes > 8 {
				t.Errorf("got %d refused writes in half an hour", writes)
			}

			w.setCordon(true, 0)
			pass(15 * time.Second)
			w.wantServingNodes("a member is cordoned", 1, 2, 3, 4)

			node = w.node(5)
			node.Labels = map[string]string{v1.LabelTopologyZone: "c"}
			kubetest.Create(t, w.kube.CoreV1().Nodes(), node)
			pass(time.Minute)
			w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", -1)
			pass(15 * time.Minute)
			w.wantServingNodes("the quota is lifted", 1, 2, 3, 4, 5)
			if said := p.said(); len(said) > 0 {
				t.Errorf("got the events %q, want none", said)
			}
		}, tcp(80), tcp(443))
	})
}
