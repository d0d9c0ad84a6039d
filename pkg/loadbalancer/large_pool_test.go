package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// podRange returns the addresses of the pods from first up to end.
func podRange(first, end int) (addresses []string) {
	for i := first; i < end; i++ {
		addresses = append(addresses, fmt.Sprintf("10.244.%d.%d", i/250, i%250+2))
	}
	return addresses
}

func (f *fixture) wantMemberAddresses(when string, want []string) {
	f.t.Helper()
	got := lists.Map(f.balancer("web").Pools[0].Members, func(m simulator.MemberState) string { return m.Address })
	if !slices.Equal(lists.Unique(got), lists.Unique(want)) {
		f.t.Fatalf("%s: got %d members, want these %d: %v\n%+v", when, len(got), len(want), lists.Abridged(want, 3), f.get("web").Status.Conditions)
	}
}

// acceptedWrites counts the writes since the last reset, without those that were too large.
func (f *fixture) acceptedWrites() int {
	tooLarge := lists.Filter(f.cloud.Calls(), func(c simulator.Call) bool { return c.Status == http.StatusRequestEntityTooLarge })
	return len(f.writes()) - len(tooLarge)
}

func TestLargePool_ChangesInFewWrites(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.pods("web", podRange(0, 2000)...)
		defer w.start().end()
		w.service("web", withoutNodePorts)
		pass(time.Minute)
		w.wantMemberAddresses("at first", podRange(0, 2000))
		for _, step := range []struct {
			name               string
			first, end, writes int
		}{
			{"one pod more", 0, 2001, 1}, {"one pod less", 1, 2001, 1}, {"a quarter is replaced", 501, 2501, 2}, {"all are replaced", 3000, 5000, 3},
		} {
			w.cloud.ResetCalls()
			w.pods("web", podRange(step.first, step.end)...)
			pass(30 * time.Second)
			w.wantMemberAddresses(step.name, podRange(step.first, step.end))
			if w.wantCondition("web", "True Served", ""); w.acceptedWrites() > step.writes {
				t.Errorf("%s: got %d writes, want %d", step.name, w.acceptedWrites(), step.writes)
			}
		}
	})
}

func TestLargePool_FollowsNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		conf, version string
		limit         int
		batches       bool
	}{
		"amphora":                   {limit: 2500, batches: true},
		"too many to list":          {limit: 1200, batches: true},
		"without additive batches":  {limit: 2500, version: "2.10"},
		"ovn writes single members": {limit: 2500, conf: "lb-provider=ovn"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 30, allNodesAsMembers, configured(tt.conf))
				w.cloud.SetOctaviaRequestLimit(tt.limit)
				if tt.version != "" {
					w.cloud.SetOctaviaVersion(tt.version)
				}
				defer w.start().end()
				want := func(when string) {
					t.Helper()
					pass(5 * time.Minute)
					w.wantMemberAddresses(when, lists.Map(w.nodes(), func(n v1.Node) string { return n.Status.Addresses[0].Address }))
					w.wantCondition("web", "True Served", "")
				}
				w.service("web", nil)
				want("at first")
				if singles := w.cloud.Count("POST /v2/lbaas/pools/*/members"); (singles == 0) != tt.batches {
					t.Errorf("got %d single members", singles)
				}
				for i := range 5 {
					w.leave(i)
					w.join(30 + i)
				}
				want("five nodes are replaced")
				old, address := w.balancer("web"), w.shows("web")
				w.change("web", annotate("replace", "1"))
				pass(10 * time.Minute)
				want("the load balancer is replaced")
				w.wantReplaced(old, address, "web")
			})
		})
	}
}

// The list that removes members omits most fields of those that stay.
func TestLargePool_RemovalKeepsSettings(t *testing.T) {
	for _, policy := range []func(*v1.Service){nil, local} { // a weight of 0, and a monitor port
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 30, allNodesAsMembers)
			w.cloud.SetOctaviaRequestLimit(2500)
			defer w.start().end()
			w.service("web", policy)
			pass(2 * time.Minute)
			w.setTaints(29, "ToBeDeletedByClusterAutoscaler")
			pass(time.Minute)
			before := w.balancer("web").Pools[0].Members
			w.cloud.ResetCalls()
			for i := range 3 {
				w.leave(i)
			}
			pass(time.Minute)
			settings := func(m simulator.MemberState) string { return fmt.Sprint(m.Name, m.SubnetID, m.Weight, m.MonitorPort) }
			want := lists.Map(lists.Filter(before, func(m simulator.MemberState) bool { return m.Name >= nodeName(3) }), settings)
			if got := lists.Map(w.balancer("web").Pools[0].Members, settings); !slices.Equal(got, want) || w.acceptedWrites() != 1 {
				t.Errorf("got %q after %q, want %q after one write", got, w.writes(), want)
			}
		})
	}
}

func TestLargePool_FullQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.SetOctaviaRequestLimit(2500)
		w.cloud.SetLoadBalancerQuota(w.cloud.ProjectID(), "member", 45)
		w.pods("web", podRange(0, 60)...)
		defer w.start().end()
		w.service("web", withoutNodePorts)
		pass(2 * time.Minute)
		w.wantCondition("web", "False Failed", "45 of 60 members")
		for _, first := range []int{100, 110} {
			w.pods("web", podRange(first, first+45)...)
			pass(time.Minute)
			w.wantMemberAddresses("the pods are replaced", podRange(first, first+45))
		}
	})
}

// Source ranges can only be written as a whole.
func TestLargeListener_ConditionNamesTheCause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.cloud.SetOctaviaRequestLimit(2500)
		defer w.start().end()
		w.service("web", withRanges(200))
		pass(2 * time.Minute)
		if w.wantCondition("web", "False Failed", "max_request_body_size"); len(w.balancer("web").Listeners) > 0 {
			t.Error("the port is served without its source ranges")
		}
		w.change("web", withRanges(20))
		pass(time.Minute)
		w.wantCondition("web", "True Served", "")
		w.change("web", withRanges(200))
		w.join(1)
		pass(time.Minute)
		if w.wantCondition("web", "False Failed", "max_request_body_size"); len(w.balancer("web").Pools[0].Members) != 2 {
			t.Error("the members do not follow the nodes")
		}
	})
}

func withRanges(n int) func(*v1.Service) {
	return func(s *v1.Service) {
		s.Spec.LoadBalancerSourceRanges = nil
		for i := range n {
			s.Spec.LoadBalancerSourceRanges = append(s.Spec.LoadBalancerSourceRanges, fmt.Sprintf("11.%d.%d.0/24", i/128, i%128*2))
		}
	}
}
