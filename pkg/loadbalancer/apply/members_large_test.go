package apply_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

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
		"many join":    {"amphora", ports(1, 40), []string{http.MethodPut}},
		"provider ovn": {tree.OVN, ports(11, 50), []string{http.MethodPost, http.MethodDelete}},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.cloud.SetOctaviaRequestLimit(512)
			w.actual.Balancer.Provider = c.provider

			w.must(plan.SetMembers{Pool: w.pool, Members: members(c.members...)})

			writes := slices.Compact(w.acceptedWrites())
			w.observe()
			got := lists.Map(w.actual.Balancer.Listeners[0].Pool.Members, func(m tree.Member) int { return m.Port })
			if slices.Sort(got); !slices.Equal(got, c.members) || !slices.Equal(writes, c.writes) {
				t.Errorf("got the members %v after %v, want %v after %v", got, writes, c.members, c.writes)
			}
		})
	}
}

// acceptedWrites returns the methods of the writes since the last reset that Octavia accepted.
func (f *fixture) acceptedWrites() []string {
	accepted := lists.Filter(f.cloud.Calls(), func(call simulator.Call) bool {
		return call.Method != http.MethodGet && call.Status < http.StatusBadRequest
	})
	return lists.Map(accepted, func(call simulator.Call) string { return call.Method })
}

// named returns members with long names. Three of them are too large for a request of 512 bytes.
func named(weight int, numbers ...int) []tree.Member {
	all := members(numbers...)
	for _, m := range lists.Pointers(all) {
		m.Name, m.Weight = strings.Repeat("n", 120), &weight
	}
	return all
}

// servingPorts returns the ports of the members that get new connections.
func (f *fixture) servingPorts() []int {
	serving := lists.Filter(f.cloud.LoadBalancer(f.lb).Pools[0].Members, func(m simulator.MemberState) bool { return m.Weight > 0 })
	return lists.Unique(lists.Map(serving, func(m simulator.MemberState) int { return m.Port }))
}

func TestRun_LargePoolGetsSubstituteInOneWrite(t *testing.T) {
	for name, s := range map[string]plan.SetMembers{
		"for a removed member": {Members: named(1, 2, 3, 4, 5)},
		"for a drained member": {Members: append(named(0, 1), named(1, 2, 3, 4, 5)...), Changed: []tree.Target{members(1)[0].Target}},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: named(1, 1, 2, 3, 4)})
			w.cloud.SetOctaviaRequestLimit(512)
			w.cloud.ResetCalls()
			s.Pool = w.pool
			w.must(s)
			if got, writes := w.servingPorts(), w.acceptedWrites(); !slices.Equal(got, ports(2, 5)) || len(writes) != 1 {
				t.Errorf("the members %v serve after %v, want 2 to 5 after one write", got, writes)
			}
		})
	}
}

func TestRun_LargePoolAddsBeforeItDrainsAll(t *testing.T) {
	withFixture(t, "amphora", func(t *testing.T, w *fixture) {
		w.cloud.SetOctaviaRequestLimit(512)
		old := named(0, 1, 2)
		s := plan.SetMembers{Pool: w.pool, Members: append(old, named(1, 3, 4)...), Changed: []tree.Target{old[0].Target, old[1].Target}}
		result := w.Run(t.Context(), apply.Job{
			Actual: &w.actual, Steps: steps{s},
			Guard: func(_ context.Context, _ step.Step, call func() error) error {
				if len(w.servingPorts()) == 0 {
					t.Error("no member serves between two calls")
				}
				return call()
			},
		})
		if got := w.servingPorts(); result.Err != nil || !slices.Equal(got, ports(3, 4)) {
			t.Errorf("the members %v serve after the error %v, want 3 and 4", got, result.Err)
		}
	})
}

func TestRun_LargePoolDrainsBeforeItDeletes(t *testing.T) {
	withFixture(t, "amphora", func(t *testing.T, w *fixture) {
		w.must(plan.SetMembers{Pool: w.pool, Members: named(7, ports(1, 40)...)})
		w.cloud.SetOctaviaRequestLimit(512)
		s := plan.SetMembers{Pool: w.pool, Members: named(7, ports(1, 20)...)}

		result := w.run(s)
		w.observe()
		all := w.actual.Balancer.Listeners[0].Pool.Members
		if got := w.servingPorts(); !slices.Equal(got, ports(1, 20)) || len(all) != 40 || len(result.Unfinished) != 1 {
			t.Fatalf("of %d members, %v serve after %+v; want 20 of 40, and an unfinished step", len(all), got, result)
		}
		if got := all[39].DrainedFrom; got != 7 {
			t.Errorf("a drained member has stored the weight %d, want 7", got)
		}
		for runs := 0; len(result.Unfinished) > 0 && runs < 20; runs++ {
			began := time.Now()
			if result = w.run(s); result.Err != nil || time.Since(began) > 15*time.Second {
				t.Fatalf("got %v after %s, want the job to end within 15s", result.Err, time.Since(began))
			}
		}
		if got := w.memberPorts(); !slices.Equal(got, ports(1, 20)) {
			t.Errorf("got the members %v, want 1 to 20", got)
		}
	})
}

func TestRun_LargePoolStaysWithinHeartbeat(t *testing.T) {
	for name, c := range map[string]struct{ first, last, most int }{
		"some are replaced": {21, 80, 60},
		"all are replaced":  {101, 160, 120},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			w.must(plan.SetMembers{Pool: w.pool, Members: members(ports(1, 60)...)})
			w.cloud.SetOctaviaRequestLimit(1024)
			w.actual.Balancer.Pools = []tree.Pool{{ID: "full", Members: make([]tree.Member, tree.HeartbeatCapacity(0))}}
			job := apply.Job{
				Actual: &w.actual, Steps: steps{plan.SetMembers{Pool: w.pool, Members: members(ports(c.first, c.last)...)}},
				Guard: func(_ context.Context, _ step.Step, call func() error) error {
					if got := len(w.memberPorts()); got > c.most || len(w.servingPorts()) == 0 {
						t.Errorf("the pool has %d members, of which %d serve; want at most %d", got, len(w.servingPorts()), c.most)
					}
					return call()
				},
			}
			for range 20 {
				if result := w.Run(t.Context(), job); len(result.Unfinished) == 0 {
					break
				}
			}
			if got := w.memberPorts(); !slices.Equal(got, ports(c.first, c.last)) {
				t.Errorf("got the members %v, want %d to %d", got, c.first, c.last)
			}
		})
	}
}

func TestRun_LargeCreateKeepsWhatFits(t *testing.T) {
	for name, c := range map[string]struct{ limit, listeners, members int }{
		"one pool without members": {3000, 4, 30},
		"no members":               {1000, 4, 0},
		"fewer listeners":          {500, 3, 0},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			create := w.create()
			create.Desired.Listeners, w.actual.Balancer = nil, nil
			for _, port := range ports(80, 83) {
				pool := newPool()
				pool.Name, pool.Members = fmt.Sprint("pool-", port), members(ports(1, 10)...)
				for _, m := range lists.Pointers(pool.Members) {
					m.Name = "a-node-with-a-name"
				}
				create.Desired.Listeners = append(create.Desired.Listeners, tree.Listener{Protocol: tree.TCP, Port: port, Pool: &pool})
			}
			w.cloud.SetOctaviaRequestLimit(c.limit)

			result := w.run(create, w.floatingIP())

			created := *lists.First(w.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.ID != w.lb })
			count := 0
			for _, pool := range created.Pools {
				count += len(pool.Members)
			}
			if len(created.Listeners) != c.listeners || count != c.members || len(result.Done) != 1 {
				t.Errorf("got %d listeners and %d members after %d steps, want %d and %d after the first",
					len(created.Listeners), count, len(result.Done), c.listeners, c.members)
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
