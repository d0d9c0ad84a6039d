package apply_test

import (
	"net/http"
	"slices"
	"testing"

	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

func TestRun_OVNMembers(t *testing.T) {
	for name, c := range map[string]struct {
		members  []int
		addFirst bool
		writes   []string
	}{
		"one leaves":                         {[]int{1, 2, 3}, false, []string{http.MethodDelete}},
		"one is replaced":                    {[]int{1, 2, 3, 5}, false, []string{http.MethodDelete, http.MethodPost}},
		"one is replaced, and added first":   {[]int{1, 2, 3, 5}, true, []string{http.MethodPost, http.MethodDelete}},
		"most are replaced":                  {[]int{1, 5, 6, 7}, false, []string{http.MethodDelete, http.MethodDelete, http.MethodDelete, http.MethodPut}},
		"most are replaced, and added first": {[]int{1, 5, 6, 7}, true, []string{http.MethodPut}},
		"most leave":                         {[]int{1}, false, []string{http.MethodPut}},
		"all are replaced":                   {[]int{5, 6, 7, 8}, false, []string{http.MethodPut}},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 3, 4)})
			w.observe()
			w.actual.Balancer.Provider = tree.OVN
			w.cloud.ResetCalls()

			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.members...), AddFirst: c.addFirst})

			var writes []string
			for _, call := range w.cloud.Calls() {
				if call.Method != http.MethodGet {
					writes = append(writes, call.Method)
				}
			}
			w.observe()
			var got []int
			for _, m := range w.actual.Balancer.Listeners[0].Pool.Members {
				got = append(got, m.Port)
			}
			if slices.Sort(got); !slices.Equal(got, c.members) || !slices.Equal(writes, c.writes) {
				t.Errorf("got the members %v after %v, want %v after %v", got, writes, c.members, c.writes)
			}
		})
	}
}

func TestRun_OVNAddsFirstIfNoOtherMemberServes(t *testing.T) {
	for name, fail := range map[string]func(*tree.Member){
		"unhealthy": func(m *tree.Member) { m.Operating = tree.Unhealthy },
		"disabled":  func(m *tree.Member) { m.Disabled = true },
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 3)})
			w.observe()
			w.actual.Balancer.Provider = tree.OVN
			for i := range 2 {
				fail(&w.actual.Balancer.Listeners[0].Pool.Members[i])
			}
			w.cloud.ResetCalls()
			w.must(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 4)})
			if got, want := w.acceptedWrites(), []string{http.MethodPost, http.MethodDelete}; !slices.Equal(got, want) {
				t.Errorf("got the writes %v, want %v", got, want)
			}
		})
	}
}

func TestRun_MembersAreNotRemovedEarly(t *testing.T) {
	withFixture(t, "amphora", func(t *testing.T, w *fixture) {
		w.must(plan.SetMembers{Pool: w.pool, Members: members(1)})
		if n := w.cloud.Count("DELETE *"); n > 0 {
			t.Errorf("got %d deletions, want only a batch update", n)
		}
	})
	withFixture(t, "later step for the same ovn pool", func(t *testing.T, w *fixture) {
		w.actual.Balancer.Provider = tree.OVN
		w.cloud.SetLoadBalancerQuota("", "member", 0)
		w.run(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 3)}, plan.SetMembers{Pool: w.pool, Members: members(1)})
		if got := w.memberPorts(); !slices.Equal(got, []int{1, 2}) {
			t.Errorf("got the members %v, want 1 and 2", got)
		}
	})
	withFixture(t, "all members of another ovn pool change", func(t *testing.T, w *fixture) {
		w.must(plan.CreatePool{Desired: newPool()}, plan.SetMembers{Members: members(5, 6)})
		w.observe()
		w.actual.Balancer.Provider = tree.OVN
		second := plan.PoolRef{ID: w.actual.Balancer.Pools[0].ID}
		w.run(plan.SetMembers{Pool: second, Members: members(5)}, plan.SetMembers{Pool: w.pool, Members: members(70000)})
		if got := w.memberPorts(); !slices.Equal(got, []int{1, 2}) {
			t.Errorf("got the members %v, want 1 and 2", got)
		}
	})
}
