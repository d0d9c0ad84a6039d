package apply_test

import (
	"net/http"
	"slices"
	"testing"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// ports returns the numbers from first to last.
func ports(first, last int) (all []int) {
	for port := first; port <= last; port++ {
		all = append(all, port)
	}
	return all
}

func TestRun_LargePool(t *testing.T) {
	for name, c := range map[string]struct {
		provider string
		members  []int
		// writes are the kinds of accepted writes, in order.
		writes []string
	}{
		"many join":        {"amphora", ports(1, 40), []string{http.MethodPut}},
		"all are replaced": {"amphora", ports(11, 50), []string{http.MethodPut, http.MethodDelete}},
		"provider ovn":     {tree.OVN, ports(11, 50), []string{http.MethodPost, http.MethodDelete}},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.cloud.SetOctaviaRequestLimit(512)
			w.actual.Balancer.Provider = c.provider

			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.members...)})

			accepted := lists.Filter(w.cloud.Calls(), func(call simulator.Call) bool {
				return call.Method != http.MethodGet && call.Status != http.StatusRequestEntityTooLarge
			})
			writes := slices.Compact(lists.Map(accepted, func(call simulator.Call) string { return call.Method }))
			w.observe()
			got := lists.Map(w.actual.Balancer.Listeners[0].Pool.Members, func(m tree.Member) int { return m.Port })
			if slices.Sort(got); !slices.Equal(got, c.members) || !slices.Equal(writes, c.writes) {
				t.Errorf("got the members %v after %v, want %v after %v", got, writes, c.members, c.writes)
			}
		})
	}
}
