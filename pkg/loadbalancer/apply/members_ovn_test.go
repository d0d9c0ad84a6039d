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
		members []int
		writes  []string
	}{
		"one leaves":        {[]int{1, 2, 3}, []string{http.MethodDelete}},
		"one is replaced":   {[]int{1, 2, 3, 5}, []string{http.MethodDelete, http.MethodPost}},
		"most are replaced": {[]int{1, 5, 6, 7}, []string{http.MethodPut}},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: members(1, 2, 3, 4)})
			w.observe()
			w.actual.Balancer.Provider = tree.OVN
			w.cloud.ResetCalls()

			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.members...)})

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
