package loadbalancer_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

func TestLocalMembers_AddedOneByOne(t *testing.T) {
	for _, c := range []struct {
		from, to []int
		// added limits the time until both pools have the new members, and done until they have no others.
		added, done time.Duration
	}{
		{[]int{1}, []int{2}, 5 * time.Second, 9 * time.Second},
		{[]int{1}, []int{1, 2}, 5 * time.Second, 5 * time.Second},
		{[]int{0, 1}, []int{0, 2}, 5 * time.Second, 9 * time.Second},
		{[]int{0, 1, 2}, []int{0, 1, 3}, 5 * time.Second, 9 * time.Second},
		{[]int{0, 1}, []int{2, 3}, 9 * time.Second, 17 * time.Second},
	} {
		t.Run(fmt.Sprint(c.from, " to ", c.to), func(t *testing.T) {
			withLocalService(t, func(t *testing.T, w *fixture, _ *process) {
				w.join(3)
				w.placePods("web", lists.Map(c.from, readyOn)...)
				pass(time.Minute)
				w.cloud.ResetCalls()
				w.placePods("web", lists.Map(c.to, readyOn)...)
				added := timeUntil(t, func() bool {
					return !slices.ContainsFunc(c.to, func(node int) bool { return w.poolsThatUse(node) < 2 })
				})
				hasObsolete := func(p simulator.PoolState) bool { return len(p.Members) > len(c.to) }
				done := added + timeUntil(t, func() bool { return !slices.ContainsFunc(w.balancer("web").Pools, hasObsolete) })
				t.Logf("added after %s, done after %s", added, done)
				if added > c.added || done > c.done {
					t.Errorf("got %s and %s, want at most %s and %s", added, done, c.added, c.done)
				}
				w.wantMemberNodes("after the move", "web", c.to...)
				if got := w.cloud.Count("PUT *"); got > 0 {
					t.Errorf("got %d batch updates, want none", got)
				}
			})
		})
	}
}

// The nodes that the pods have left drop their share of the connections, so they must not wait for all additions.
func TestLocalMembers_ObsoleteOnesLeaveAfterFirstAddition(t *testing.T) {
	withLocalService(t, func(t *testing.T, w *fixture, _ *process) {
		var to []int
		for i := 3; i < 23; i++ {
			w.join(i)
			to = append(to, i)
		}
		w.placePods("web", readyOn(0), readyOn(1))
		pass(time.Minute)
		w.cloud.ResetCalls()
		w.placePods("web", lists.Map(to, readyOn)...)
		if took := timeUntil(t, func() bool { return w.poolsThatUse(0)+w.poolsThatUse(1) == 0 }); took > 15*time.Second {
			t.Errorf("the obsolete members stayed for %s", took)
		}
		pass(2 * time.Minute)
		w.wantMemberNodes("after the move", "web", to...)
		if got := w.cloud.Count("POST /v2/lbaas/pools/*/members"); got != 2*len(to) {
			t.Errorf("%d members were added one by one, want all %d", got, 2*len(to))
		}
	})
}
