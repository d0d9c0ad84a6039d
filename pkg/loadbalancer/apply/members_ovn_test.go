package apply_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestRun_OVNMembers(t *testing.T) {
	for name, c := range map[string]struct {
		members  []int
		addFirst bool
		writes   []string
	}{
		"one leaves":                       {[]int{1, 2, 3}, false, []string{http.MethodDelete}},
		"one is replaced":                  {[]int{1, 2, 3, 5}, false, []string{http.MethodDelete, http.MethodPost}},
		"one is replaced, and added first": {[]int{1, 2, 3, 5}, true, []string{http.MethodPost, http.MethodDelete}},
		"most are replaced":                {[]int{1, 5, 6, 7}, false, []string{http.MethodDelete, http.MethodDelete, http.MethodDelete, http.MethodPut}},
		"most leave":                       {[]int{1}, false, []string{http.MethodPut}},
		"all are replaced":                 {[]int{5, 6, 7, 8}, false, []string{http.MethodPut}},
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

func TestRun_OVNPoolThatFollowsPods(t *testing.T) {
	failFirst := func(w *fixture) { w.actual.Balancer.Listeners[0].Pool.Members[0].Provisioning = tree.Failed }
	denyCreation := func(w *fixture) {
		w.cloud.AddFault(simulator.Fault{Match: "POST *", Kind: simulator.FailBefore, Status: http.StatusForbidden})
	}
	fillQuota := func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "member", 1) }
	for name, c := range map[string]struct {
		from, to []int
		prepare  func(*fixture)
		writes   string
	}{
		"the only pod moves":        {[]int{1}, []int{2}, nil, "POST DELETE"},
		"one of two pods moves":     {[]int{1, 2}, []int{1, 3}, nil, "POST DELETE"},
		"all pods move":             {[]int{1, 2}, []int{3, 4}, nil, "POST POST DELETE DELETE"},
		"many pods are added":       {[]int{1}, []int{1, 2, 3, 4}, nil, "POST POST POST"},
		"most pods stop":            {[]int{1, 2, 3, 4}, []int{1}, nil, "PUT"},
		"one pod replaces many":     {[]int{1, 2, 3, 4}, []int{5}, nil, "POST PUT"},
		"a member is in ERROR":      {[]int{1, 2}, []int{1, 2, 3}, failFirst, "POST PUT"},
		"only batches are allowed":  {[]int{1}, []int{2}, denyCreation, "PUT"},
		"the quota of members is 1": {[]int{1}, []int{2}, fillQuota, "PUT"},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.from...)})
			w.observe()
			w.actual.Balancer.Provider = tree.OVN
			if c.prepare != nil {
				c.prepare(w)
			}
			w.cloud.ResetCalls()

			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.to...), AddFirst: true})

			writes := strings.Join(w.acceptedWrites(), " ")
			if got := w.memberPorts(); !slices.Equal(got, c.to) || writes != c.writes {
				t.Errorf("got the members %v after %s, want %v after %s", got, writes, c.to, c.writes)
			}
		})
	}
}

func TestRun_OVNPoolThatFollowsPodsAfterEarlierStep(t *testing.T) {
	withFixture(t, "the pool is new", func(t *testing.T, w *fixture) {
		w.actual.Balancer.Provider = tree.OVN
		w.cloud.ResetCalls()
		w.must(plan.CreatePool{Desired: newPool()}, plan.SetMembers{Members: members(5, 6), AddFirst: true})
		if got, want := strings.Join(w.acceptedWrites(), " "), "POST POST POST"; got != want {
			t.Errorf("got the writes %s, want %s", got, want)
		}
	})
	withFixture(t, "a member is recreated in another subnet", func(t *testing.T, w *fixture) {
		w.actual.Balancer.Provider = tree.OVN
		w.cloud.ResetCalls()
		both := members(1, 2)
		w.must(plan.SetMembers{Pool: w.pool, Members: both[:1]},
			plan.SetMembers{Pool: w.pool, Members: both, Changed: []tree.Target{both[1].Target}, AddFirst: true})
		if got, want := strings.Join(w.acceptedWrites(), " "), "DELETE POST"; got != want {
			t.Errorf("got the writes %s, want %s", got, want)
		}
	})
}

func TestRun_OVNPoolThatFollowsPodsSkipsInvalidMember(t *testing.T) {
	withFixture(t, "invalid port", func(t *testing.T, w *fixture) {
		w.actual.Balancer.Provider = tree.OVN
		w.cloud.ResetCalls()
		result := w.run(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 70000, 3, 4), AddFirst: true})
		writes := strings.Join(w.acceptedWrites(), " ")
		if !errors.Is(result.Err, plan.ErrPartial) || writes != "POST POST" {
			t.Errorf("got %v after %s, want a partial result after POST POST", result.Err, writes)
		}
	})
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
