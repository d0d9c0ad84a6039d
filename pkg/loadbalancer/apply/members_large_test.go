package apply_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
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

func (f *fixture) memberPorts() []int {
	all := lists.Map(f.cloud.LoadBalancer(f.lb).Pools[0].Members, func(m simulator.MemberState) int { return m.Port })
	slices.Sort(all)
	return all
}

func TestRun_LargePoolIsNeverEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		quota         int
		members, want []int
		err           error
	}{
		"all members are rejected": {-1, ports(70001, 70020), []int{1, 2}, cloud.ErrInvalid},
		"quota is full":            {2, ports(11, 30), []int{11, 12}, plan.ErrPartial},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.cloud.SetOctaviaRequestLimit(512)
			w.cloud.SetLoadBalancerQuota("", "member", c.quota)
			result := w.Run(t.Context(), apply.Job{
				Actual: &w.actual, Steps: steps{plan.SetMembers{Pool: w.pool, Members: members(c.members...)}},
				Guard: func(_ context.Context, _ step.Step, call func() error) error {
					if len(w.memberPorts()) == 0 {
						t.Error("the pool is empty between two calls")
					}
					return call()
				},
			})
			if got := w.memberPorts(); !errors.Is(result.Err, c.err) || !slices.Equal(got, c.want) {
				t.Errorf("got the members %v and %v, want %v and %v", got, result.Err, c.want, c.err)
			}
		})
	}
}

func TestRun_LargePoolReplacesMembers(t *testing.T) {
	for _, version := range []string{"2.10", "2.11"} { // 2.11 introduced additive_only
		withFixture(t, version, func(t *testing.T, w *fixture) {
			w.cloud.SetOctaviaVersion(version)
			w.cloud.SetOctaviaRequestLimit(512)
			desired := members(3, 4, 5)
			for _, m := range lists.Pointers(desired) { // all members fit into one request only without their names
				m.Name, m.Weight, m.MonitorPort = strings.Repeat("n", 200), new(0), new(32000)
			}
			w.must(plan.SetMembers{Pool: w.pool, Members: desired})
			got := w.cloud.LoadBalancer(w.lb).Pools[0].Members
			if len(got) != 3 || slices.ContainsFunc(got, func(m simulator.MemberState) bool { return m.Weight != 0 || m.MonitorPort != 32000 }) {
				t.Errorf("got %+v, want 3 members with weight 0 and monitor port 32000", got)
			}
		})
	}
}
