package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

var monitored = []string{"create-monitor=true"}

// failChecks lets time go by, during which the members behind some ports fail on the load balancers that match.
func (f *fixture) failChecks(during time.Duration, on func(id string) bool, ports ...int) {
	for began := time.Now(); time.Since(began) < during; pass(2 * time.Second) {
		for _, b := range f.cloud.LoadBalancers() {
			for _, pool := range b.Pools {
				for _, m := range pool.Members {
					if on(b.ID) && pool.Monitor != nil && slices.Contains(ports, m.Port-30000) {
						f.cloud.SetMemberOperatingStatus(m.ID, "ERROR")
					}
				}
			}
		}
	}
}

func allBut(id string) func(string) bool { return func(other string) bool { return other != id } }

func loseHeartbeats(w *fixture, id string) {
	w.cloud.StopAmphoraHeartbeats(id)
	w.cloud.SetLoadBalancerStatus(id, "ERROR")
}

func requestReplacement(w *fixture, _ string) { w.change("web", annotate("replace", "1")) }

// The old load balancer forwards, and new amphorae start but reach no node.
func TestCandidateHealth_OldOneStaysUntilMembersPass(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		change func(*v1.Service)
		damage func(w *fixture, id string)
	}{
		"a request":                {damage: requestReplacement},
		"it accepts no change":     {damage: func(w *fixture, id string) { w.cloud.StopAmphoraAgent(id); w.join(2) }},
		"heartbeats are lost":      {damage: loseHeartbeats},
		"the same, internal":       {change: internal, damage: loseHeartbeats},
		"a request while in ERROR": {damage: func(w *fixture, id string) { loseHeartbeats(w, id); requestReplacement(w, id) }},
		"the status tree is denied": {damage: func(w *fixture, id string) {
			w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*/status", Kind: simulator.FailBefore, Status: http.StatusForbidden})
			requestReplacement(w, id)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, monitored, tt.change, func(t *testing.T, w *fixture, _ *process) {
				old, address := w.balancer("web"), w.shows("web")
				w.cloud.SetAmphoraBootFault(simulator.BootWithoutNodes)
				tt.damage(w, old.ID)
				if pass(16 * time.Minute); !w.exists(old.ID) || w.get("web").Annotations[idKey] != old.ID || w.creates() == 0 {
					t.Fatalf("want the old load balancer after %d attempts: %+v", w.creates(), w.get("web").Status.Conditions)
				}
				w.cloud.SetAmphoraBootFault(simulator.NoBootFault)
				pass(10 * time.Minute)
				w.wantReplaced(old, address, "web")
			})
		})
	}
}

func TestCandidateHealth_ComparedByPort(t *testing.T) {
	skip.Slow(t)
	every := func(string) bool { return true }
	replaceNodes := func(w *fixture, id string) { w.failFailover(id); w.join(2); w.leave(0); w.leave(1) }
	for name, tt := range map[string]struct {
		damage func(w *fixture, id string)
		// before and after are the ports that fail on the old and on a new load balancer. The guest has port 82.
		before, after []int
		replaced      bool
	}{
		"the same port fails on both":          {damage: requestReplacement, before: []int{80}, after: []int{80}, replaced: true},
		"a second port fails":                  {damage: requestReplacement, before: []int{80}, after: []int{80, 81}},
		"the guest's port fails":               {damage: requestReplacement, after: []int{82}},
		"without traffic, the guest's port":    {damage: (*fixture).failFailover, after: []int{82}, replaced: true},
		"without traffic, one of each Service": {damage: loseHeartbeats, after: []int{81, 82}},
		"without members, one of each Service": {damage: replaceNodes, after: []int{81, 82}, replaced: true},
		"without members, all ports":           {damage: replaceNodes, after: []int{80, 81, 82}},
		"without members, all ports on both":   {damage: replaceNodes, before: []int{80, 81, 82}, after: []int{80, 81, 82}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, monitored, nil, func(t *testing.T, w *fixture, _ *process) {
				w.share("api", nil, tcp(82))
				w.settle(time.Minute)
				old := w.balancer("web").ID
				w.failChecks(time.Second, every, tt.before...)
				tt.damage(w, old)
				if w.failChecks(10*time.Minute, allBut(old), tt.after...); w.exists(old) == tt.replaced {
					t.Errorf("replaced: %t, want %t: %+v", !w.exists(old), tt.replaced, w.get("web").Status.Conditions)
				}
			}, tcp(80), tcp(81))
		})
	}
}

// A member counts as healthy until its first checks have failed.
func TestCandidateHealth_NewMemberIsCheckedToo(t *testing.T) {
	life(t, 2, monitored, nil, func(t *testing.T, w *fixture, _ *process) {
		old := w.balancer("web").ID
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutNodes)
		requestReplacement(w, old)
		for i := range 8 {
			pass(12 * time.Second)
			w.join(2 + i)
		}
		pass(2 * time.Minute)
		if w.wantCondition("web", "False LoadBalancerNotReplaced", "port TCP/80 fail the health check"); !w.exists(old) {
			t.Error("the load balancer was replaced")
		}
	})
}

func TestCandidateHealth_ChangingPodsDoNotStopIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured(monitored...))
		w.pods("web", "10.244.0.2")
		w.service("web", withoutNodePorts)
		defer w.start().end()
		w.settle(time.Minute)
		old := w.balancer("web").ID
		requestReplacement(w, old)
		for i := 0; i < 40 && w.exists(old); i++ {
			w.pods("web", fmt.Sprint("10.244.1.", i+2))
			pass(20 * time.Second)
		}
		if w.exists(old) {
			t.Errorf("the load balancer is not replaced: %+v", w.get("web").Status.Conditions)
		}
	})
}

func TestCandidateHealth_UnreadableKeepsOldOne(t *testing.T) {
	life(t, 2, monitored, nil, func(t *testing.T, w *fixture, _ *process) {
		old, address := w.balancer("web"), w.shows("web")
		w.answerUnavailable("GET /v2/lbaas/loadbalancers/*/status")
		requestReplacement(w, old.ID)
		if pass(5 * time.Minute); !w.exists(old.ID) {
			t.Fatal("the load balancer was replaced")
		}
		w.cloud.ClearFaults()
		pass(5 * time.Minute)
		w.wantReplaced(old, address, "web")
	})
}

// The credentials may fail a load balancer over, which cannot be undone.
func TestCandidateHealth_FailoverWaitsForTest(t *testing.T) {
	for name, tt := range map[string]struct {
		fault     simulator.AmphoraBootFault
		quota     int
		failovers int
	}{
		"new amphorae reach no node":   {simulator.BootWithoutNodes, -1, 0},
		"new amphorae work":            {simulator.NoBootFault, -1, 1},
		"there is no quota for a test": {simulator.NoBootFault, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, asAdmin, configured(monitored...))
				w.service("web", internal)
				defer w.start().end()
				w.settle(time.Minute)
				id := w.balancer("web").ID
				w.cloud.SetAmphoraBootFault(tt.fault)
				w.cloud.SetLoadBalancerQuota("", "load_balancer", tt.quota)
				w.cloud.SetLoadBalancerStatus(id, "ERROR")
				w.join(2)
				pass(5 * time.Minute)
				if got := w.cloud.Count("PUT /v2/lbaas/loadbalancers/*/failover"); got != tt.failovers || !w.exists(id) {
					t.Errorf("got %d failovers, want %d: %+v", got, tt.failovers, w.get("web").Status.Conditions)
				}
			})
		})
	}
}
