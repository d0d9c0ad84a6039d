package loadbalancer_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"underlay/internal/owner"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// inZones runs a test with the zones az1 and az2. The Services are in az1, and afterwards Octavia takes its usual time.
func inZones(t *testing.T, services []string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.AddLoadBalancerZone("az1")
		w.cloud.AddLoadBalancerZone("az2")
		defer w.start().end()
		for _, name := range services {
			w.service(name, annotate("availability-zone", "az1"))
		}
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.ResetCalls()
		test(t, w)
	})
}

// inUse returns the load balancer that a Service names.
func (f *fixture) inUse(name string) simulator.LoadBalancerState {
	return f.cloud.LoadBalancer(f.get(name).Annotations[idKey])
}

// hangCreates keeps new load balancers in PENDING_CREATE while time goes by.
func (f *fixture) hangCreates(during time.Duration) {
	for began := time.Now(); time.Since(began) < during; pass(10 * time.Second) {
		for _, b := range f.cloud.LoadBalancers() {
			if b.ProvisioningStatus == "PENDING_CREATE" {
				f.cloud.SetLoadBalancerStatus(b.ID, "PENDING_CREATE")
			}
		}
	}
}

func TestBuilds_RequestLeavesBrokenZone(t *testing.T) {
	skip.Slow(t)
	for name, change := range map[string][]string{
		"another zone":     {"availability-zone", "az2"},
		"another provider": {"availability-zone", "", "lb-provider", "ovn"},
	} {
		t.Run(name, func(t *testing.T) {
			inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
				old := w.balancer("web").ID
				w.cloud.SetZoneBootFault("az1", simulator.BootWithoutAgent)
				w.failFailover(old)
				w.within(20*time.Minute, "a second attempt begins", func() bool { return w.creates() == 2 })
				w.change("web", annotate(append(change, "replace", "1")...))
				if pass(2 * time.Minute); w.inUse("web").ID == old {
					t.Errorf("the Service is still on its dead load balancer: %+v", w.get("web").Status.Conditions)
				}
			})
		})
	}
}

func TestBuilds_RepairOvertakesHangingRequest(t *testing.T) {
	skip.Slow(t)
	inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
		old, slow := w.balancer("web").ID, stockPace
		slow.Create = 4 * time.Minute // longer than the repair's turn
		w.cloud.SetLoadBalancerPace(slow)
		w.cloud.SetZoneBootFault("az2", simulator.BootWithoutAgent)
		w.change("web", annotate("availability-zone", "az2", "replace", "1"))
		w.failFailover(old)
		if pass(11 * time.Minute); w.inUse("web").ID == old {
			t.Errorf("the Service is still on its dead load balancer: %+v", w.get("web").Status.Conditions)
		}
		w.cloud.SetZoneBootFault("az2", simulator.NoBootFault)
		if pass(25 * time.Minute); w.inUse("web").AvailabilityZone != "az2" {
			t.Errorf("the request was not fulfilled: %+v", w.get("web").Status.Conditions)
		}
	})
}

// Both fail at first. The request must not be forgotten while the repair goes on failing.
func TestBuilds_RequestAndRepairAlternate(t *testing.T) {
	skip.Slow(t)
	inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
		w.cloud.SetZoneBootFault("az1", simulator.BootWithoutAgent)
		w.cloud.SetZoneBootFault("az2", simulator.BootWithoutHost)
		w.failFailover(w.balancer("web").ID)
		w.change("web", annotate("availability-zone", "az2", "replace", "1"))
		pass(15 * time.Minute)
		w.cloud.SetZoneBootFault("az2", simulator.NoBootFault)
		if pass(13 * time.Minute); w.inUse("web").AvailabilityZone != "az2" {
			t.Errorf("the request was not fulfilled: %+v", w.get("web").Status.Conditions)
		}
	})
}

func TestBuilds_RequestOvertakesStuckRepair(t *testing.T) {
	skip.Slow(t)
	inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
		w.failFailover(w.balancer("web").ID)
		w.hangCreates(30 * time.Minute)
		w.cloud.FailLoadBalancerCreates(1)
		w.change("web", annotate("availability-zone", "az2", "replace", "1"))
		if pass(5 * time.Minute); w.inUse("web").AvailabilityZone != "az2" {
			t.Errorf("the request was not repeated: %+v", w.get("web").Status.Conditions)
		}
	})
}

func TestBuilds_RejectedRequestIsReportedDuringRepair(t *testing.T) {
	life(t, 2, nil, annotate("proxy-protocol", "true"), func(t *testing.T, w *fixture, p *process) {
		w.cloud.FailLoadBalancerCreates(1000)
		w.failFailover(w.balancer("web").ID)
		pass(8 * time.Minute)
		w.change("web", annotate("lb-provider", "ovn", "replace", "1"))
		pass(time.Minute)
		if got := containing(containing(p.said(), "is postponed until it has been repaired"), "proxy-protocol"); len(got) == 0 {
			t.Error("no warning says why the request is not carried out")
		}
	})
}

func TestBuilds_FailingRequestLetsOthersRepair(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		quota int
		limit time.Duration
	}{
		"with enough quota":       {-1, 8 * time.Minute},
		"with quota for one more": {3, 16 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inZones(t, []string{"web", "test"}, func(t *testing.T, w *fixture) {
				w.cloud.SetLoadBalancerQuota("", "load_balancer", tt.quota)
				w.cloud.SetZoneBootFault("az2", simulator.BootWithoutAgent)
				w.change("test", annotate("availability-zone", "az2", "replace", "1"))
				pass(time.Minute)
				old := w.balancer("web").ID
				w.failFailover(old)
				if pass(tt.limit); w.inUse("web").ID == old {
					t.Errorf("the load balancer is still dead: %+v", w.get("web").Status.Conditions)
				}
			})
		})
	}
}

func TestBuilds_OtherZoneDoesNotWait(t *testing.T) {
	inZones(t, []string{"web", "test"}, func(t *testing.T, w *fixture) {
		old := w.balancer("web").ID
		w.cloud.SetZoneBootFault("az2", simulator.BootWithoutAgent)
		w.change("test", annotate("availability-zone", "az2", "replace", "1"))
		pass(time.Second)
		w.change("web", annotate("replace", "1"))
		if pass(100 * time.Second); w.inUse("web").ID == old {
			t.Errorf("the request waits: %+v", w.get("web").Status.Conditions)
		}
	})
}

func TestBuilds_SlowCreateDoesNotHoldOthers(t *testing.T) {
	inZones(t, []string{"web", "test"}, func(t *testing.T, w *fixture) {
		old := w.balancer("web").ID
		w.change("test", annotate("replace", "1"))
		w.hangCreates(2 * time.Minute)
		w.change("web", annotate("replace", "1"))
		if pass(4 * time.Minute); w.inUse("web").ID == old {
			t.Errorf("the request waits: %+v", w.get("web").Status.Conditions)
		}
	})
}

func TestBuilds_ServicesTakeTurns(t *testing.T) {
	skip.Slow(t)
	names := []string{"a", "b", "c", "d"}
	inZones(t, names, func(t *testing.T, w *fixture) {
		w.cloud.FailLoadBalancerCreates(1000)
		for _, b := range w.cloud.LoadBalancers() {
			w.failFailover(b.ID)
		}
		var ids, order []string
		for began := time.Now(); time.Since(began) < 20*time.Minute; pass(10 * time.Second) {
			for _, b := range w.cloud.LoadBalancers() {
				if b.ProvisioningStatus == "PENDING_CREATE" && !slices.Contains(ids, b.ID) {
					ids, order = append(ids, b.ID), append(order, b.Name)
				}
			}
		}
		if len(order) < 2*len(names) {
			t.Fatalf("got only the attempts %v", order)
		}
		for turn := range slices.Chunk(order, len(names)) {
			if len(slices.Compact(slices.Sorted(slices.Values(turn)))) != len(turn) {
				t.Errorf("one Service has two attempts before another has one: %v", order)
			}
		}
	})
}

// Octavia loses every request, so the load balancers stay in PENDING_CREATE and cannot be deleted.
func TestBuilds_UnusedAreLimited(t *testing.T) {
	skip.Slow(t)
	inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
		w.cloud.AddLoadBalancerZone("az3")
		for i, step := range []struct {
			zone    string
			during  time.Duration
			creates int
		}{{"az1", 45 * time.Minute, 3}, {"az2", 25 * time.Minute, 6}, {"az3", 2 * time.Minute, 6}} {
			w.change("web", annotate("availability-zone", step.zone, "replace", step.zone))
			if w.hangCreates(step.during); w.creates() != step.creates {
				t.Errorf("step %d: got %d creates, want %d", i, w.creates(), step.creates)
			}
			w.wantCondition("web", "False LoadBalancerNotReplaced", "neither started nor deleted")
		}
	})
}

// downtimeAt returns for how much of a period no ACTIVE load balancer had the address.
func (f *fixture) downtimeAt(address string, during time.Duration) (down time.Duration) {
	for began := time.Now(); time.Since(began) < during; pass(time.Second) {
		if !slices.ContainsFunc(f.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool {
			return b.VIPAddress == address && b.ProvisioningStatus == "ACTIVE"
		}) {
			down += time.Second
		}
	}
	return down
}

// The trial starts, the old load balancer is deleted, and the next creates fail.
func TestBuilds_PromptAfterDeletion(t *testing.T) {
	skip.Slow(t)
	refuse := func(status int) func(*fixture) {
		return func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Times: 3, Kind: simulator.FailBefore, Status: status})
		}
	}
	for name, tt := range map[string]struct {
		fault func(*fixture)
		limit time.Duration
	}{
		"none fails":        {func(*fixture) {}, 105 * time.Second},
		"three go to ERROR": {func(w *fixture) { w.cloud.FailLoadBalancerCreates(3) }, 410 * time.Second},
		"three are denied":  {refuse(http.StatusForbidden), 210 * time.Second},
		"three get a 500":   {refuse(http.StatusInternalServerError), 150 * time.Second},
		"the quota is gone": {func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "load_balancer", 1) }, 120 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
				old := w.balancer("web")
				w.cloud.SetLoadBalancerPace(stockPace)
				w.change("web", annotate("replace", "1"))
				pass(20 * time.Second)
				tt.fault(w)
				down := w.downtimeAt(old.VIPAddress, 10*time.Minute)
				if down > tt.limit {
					t.Errorf("the Service was down for %s, want at most %s", down, tt.limit)
				}
				w.wantReplaced(old, old.VIPAddress, "web")
			})
		})
	}
}

// After a restart, only the trial tells which settings and address the load balancer had.
func TestBuilds_TrialStaysIfQuotaIsNotTheCause(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("replace", "1"))
		pass(10 * time.Second)
		w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Kind: simulator.FailBefore, Status: http.StatusForbidden})
		pass(3 * time.Minute)
		if all := w.cloud.LoadBalancers(); len(all) != 1 || !owner.IsTrialName(all[0].Name) {
			t.Errorf("got %+v, want the trial", all)
		}
	})
}

// The only other build of this kind hangs.
func TestBuilds_DeletedDoesNotWaitForOthers(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
		w.service("test", nil)
		w.settle(time.Minute)
		old := w.balancer("web")
		w.cloud.SetLoadBalancerPace(stockPace)
		w.change("web", annotate("replace", "1"))
		pass(20 * time.Second)
		w.cloud.FailLoadBalancerCreates(1)
		pass(100 * time.Second)
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutAgent)
		w.change("test", annotate("replace", "1"))
		pass(10 * time.Second)
		w.cloud.SetAmphoraBootFault(simulator.NoBootFault)
		if down := w.downtimeAt(old.VIPAddress, 6*time.Minute); down > 170*time.Second {
			t.Errorf("the Service was down for another %s", down)
		}
	})
}

func TestBuilds_PaceFollowsUrgency(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		damage      func(w *fixture, id string)
		least, most int
	}{
		"the load balancer is dead": {(*fixture).failFailover, 18, 21},
		"the load balancer serves":  {requestReplacement, 3, 5},
		"a repair waits for quota": {func(w *fixture, id string) {
			w.cloud.SetLoadBalancerQuota("", "load_balancer", 1)
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.join(2)
		}, 18, 21},
		"the Service is new": {func(w *fixture, _ string) { w.service("new", nil) }, 3, 5},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				w.cloud.FailLoadBalancerCreates(1000)
				tt.damage(w, w.balancer("web").ID)
				pass(12 * time.Minute)
				w.cloud.ResetCalls()
				if pass(20 * time.Minute); w.creates() < tt.least || w.creates() > tt.most {
					t.Errorf("got %d creates in 20 minutes, want %d to %d", w.creates(), tt.least, tt.most)
				}
			})
		})
	}
}

// No load balancer starts, as with a flavor that fits no host. Each attempt makes Octavia boot an amphora.
func TestBuilds_FailingAttemptsAreFewAndLeakNothing(t *testing.T) {
	skip.Slow(t)
	for name, begin := range map[string]func(w *fixture){
		"a request":     func(w *fixture) { requestReplacement(w, w.balancer("web").ID) },
		"a new Service": func(w *fixture) { w.service("new", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				ports := len(w.cloud.Ports())
				w.cloud.FailLoadBalancerCreates(1000)
				w.cloud.ResetCalls()
				begin(w)
				if pass(time.Hour); w.creates() < 12 || w.creates() > 15 {
					t.Errorf("got %d creates in the first hour, want 12 to 15", w.creates())
				}
				if balancers, added := len(w.cloud.LoadBalancers()), len(w.cloud.Ports())-ports; balancers > 2 || added > 2 {
					t.Errorf("got %d load balancers and %d new ports, want only those of one attempt", balancers, added)
				}
			})
		})
	}
}

// Both repairs are urgent, there is quota for one of them, and the one that has it can never succeed.
func TestBuilds_FailingRepairLeavesQuotaToOthers(t *testing.T) {
	skip.Slow(t)
	inZones(t, []string{"web"}, func(t *testing.T, w *fixture) {
		w.service("test", annotate("availability-zone", "az2"))
		w.settle(5 * time.Minute)
		w.cloud.SetLoadBalancerQuota("", "load_balancer", 3)
		w.cloud.SetZoneBootFault("az2", simulator.BootWithoutAgent)
		w.cloud.ResetCalls()
		w.failFailover(w.balancer("test").ID)
		w.within(20*time.Minute, "the first attempt begins", func() bool { return w.creates() == 1 })
		old := w.balancer("web").ID
		w.failFailover(old)
		w.within(16*time.Minute, "the other load balancer is replaced", func() bool { return w.inUse("web").ID != old })
	})
}
