package loadbalancer_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	simulator "underlay/sandbox/openstack"
)

const (
	listBalancers    = "GET /v2/lbaas/loadbalancers"
	listFloatingIPs  = "GET /v2.0/floatingips"
	listGroups       = "GET /v2.0/security-groups"
	deleteBalancer   = "DELETE /v2/lbaas/loadbalancers/{id}"
	deleteFloatingIP = "DELETE /v2.0/floatingips/{id}"
)

// passResync returns shortly after the next check for drift, so that the next 45 seconds have none.
func (f *fixture) passResync() {
	f.t.Helper()
	f.cloud.ResetCalls()
	f.within(time.Minute, "a check for drift begins", func() bool { return f.cloud.Count(listFloatingIPs) > 0 })
	pass(3 * time.Second)
}

// callsBesidesPolls returns the patterns of the calls since the last reset.
func (f *fixture) callsBesidesPolls() (patterns []string) {
	for _, call := range f.cloud.Calls() {
		if call.Service != "identity" && !isPoll(call.Method+" "+call.Path+"?"+call.Query.Encode()) {
			patterns = append(patterns, call.Pattern)
		}
	}
	return patterns
}

func TestBudget_DeleteNewService(t *testing.T) {
	life(t, 3, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 2 * time.Second, Delete: 2 * time.Second})
		for _, want := range [][]string{
			{listBalancers, listFloatingIPs, listGroups, deleteBalancer, listFloatingIPs, deleteFloatingIP},
			{listBalancers, listFloatingIPs, deleteBalancer, listFloatingIPs, deleteFloatingIP},
		} {
			w.passResync()
			w.service("new", nil, ports(3)...)
			w.settle(10 * time.Second)
			pass(10 * time.Second)
			w.cloud.ResetCalls()
			w.delete("new")
			pass(10 * time.Second)
			if diff := cmp.Diff(want, w.callsBesidesPolls()); diff != "" {
				t.Errorf("calls (-want +got):\n%s", diff)
			}
		}
	})
}

func TestBudget_DeleteFiveServices(t *testing.T) {
	life(t, 3, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond})
		for i := range 5 {
			w.service(fmt.Sprint("web-", i), nil, ports(2)...)
		}
		w.settle(2 * time.Minute)
		w.passResync()
		w.cloud.ResetCalls()
		for i := range 5 {
			w.delete(fmt.Sprint("web-", i))
		}
		pass(30 * time.Second)
		want := slices.Concat(
			[]string{listBalancers, listFloatingIPs, listGroups}, slices.Repeat([]string{deleteBalancer}, 5),
			[]string{listFloatingIPs}, slices.Repeat([]string{deleteFloatingIP}, 5))
		if diff := cmp.Diff(want, w.callsBesidesPolls()); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

// The second deletion finds its group in the list that the first one has read, and must not act on that old list.
func TestDelete_GroupsAfterSettingIsTurnedOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		process := w.start()
		names := []string{"web", "api"}
		for _, name := range names {
			w.service(name, nil)
		}
		w.settle(2 * time.Minute)
		process.end()
		w.conf = ""
		defer w.start().end()
		for _, name := range names {
			pass(time.Minute)
			w.cloud.ResetCalls()
			w.delete(name)
			w.settle(time.Minute)
			calls := w.callsBesidesPolls()
			if before := calls[:slices.Index(calls, deleteBalancer)]; !slices.Contains(before, listGroups) {
				t.Errorf("Service %s: got the calls %v before the deletion, want a list of security groups", name, before)
			}
		}
		w.projectIsEmpty()
	})
}
