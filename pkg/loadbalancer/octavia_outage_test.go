package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// The amphora forwards, and the cloud can start no other: its management network is down, its certificates have expired,
// or it has no room.
func TestRepair_KeptWhileCreatesFail(t *testing.T) {
	skip.Slow(t)
	for name, fault := range map[string]func(w *fixture, id string){
		"heartbeats are lost, and the failover fails": func(w *fixture, id string) {
			w.cloud.SetLoadBalancerIdle(id, true) // the statistics come with the heartbeats
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
		},
		"a failover fails, and a node joins": func(w *fixture, id string) {
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			pass(10 * time.Minute)
			w.join(3)
		},
		"the agent is out of reach, and a node joins": func(w *fixture, id string) {
			w.cloud.StopAmphoraAgent(id)
			w.join(3)
		},
		"the same where no heartbeat has ever arrived": func(w *fixture, id string) {
			w.cloud.SetLoadBalancerOperatingStatus(id, "OFFLINE")
			w.cloud.StopAmphoraAgent(id)
			w.join(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 3, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				id := w.balancer("web").ID
				w.cloud.FailLoadBalancerCreates(1000)
				fault(w, id)
				pass(45 * time.Minute)
				if len(w.cloud.ServedLoadBalancer(id).Listeners) == 0 {
					t.Error("the load balancer served, and was deleted although no other can start")
				}
			})
		})
	}
}

func TestRepair_ResumesWithOctavia(t *testing.T) {
	skip.Slow(t)
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		address := w.shows("web")
		w.cloud.FailLoadBalancerCreates(1000)
		w.failFailover(w.balancer("web").ID)
		pass(95 * time.Minute)
		w.cloud.FailLoadBalancerCreates(0)
		pass(20 * time.Minute)
		w.wantServedAt(address, "web")
	})
}

// stockPace has Octavia's defaults: a write to an amphora that does not answer fails after ten minutes.
var stockPace = simulator.LoadBalancerPace{Create: 75 * time.Second, Update: 3 * time.Second, Delete: 10 * time.Second, Unreachable: 10 * time.Minute}

// A compute host takes a node and four amphorae with it.
func TestRepair_SeveralDeadAmphorae(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 3)
		w.cloud.SetLoadBalancerPace(stockPace)
		names := []string{"a", "b", "c", "d"}
		for _, name := range names {
			w.service(name, nil, tcp(80), tcp(443))
		}
		defer w.start().end()
		w.settle(5 * time.Minute)
		dead := map[string]string{}
		for _, name := range names {
			dead[name] = w.balancer(name).ID
			w.cloud.KillAmphora(dead[name])
		}
		w.leave(0)
		pass(15 * time.Minute)
		for _, name := range names {
			if w.exists(dead[name]) && meta.IsStatusConditionTrue(w.get(name).Status.Conditions, "LoadBalancerReady") {
				t.Errorf("%s is ready five minutes after the write of its members has failed", name)
			}
		}
		pass(time.Minute)
		for _, name := range names {
			if len(w.cloud.ServedLoadBalancer(w.get(name).Annotations[idKey]).Listeners) == 0 {
				t.Errorf("%s is still dead six minutes after the write has failed", name)
			}
		}
	})
}

// Octavia refuses a failover while a load balancer is PENDING_UPDATE.
func TestRepair_RetriesLeaveItUnlocked(t *testing.T) {
	skip.Slow(t)
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", internal, tcp(81))
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		id := w.balancer("web").ID
		w.cloud.StopAmphoraAgent(id)
		w.join(2)
		pass(time.Hour)
		locked := 0
		for range 120 {
			if pass(time.Minute); w.cloud.LoadBalancer(id).ProvisioningStatus == "PENDING_UPDATE" {
				locked++
			}
		}
		if locked == 0 || locked > 45 {
			t.Errorf("Underlay's own writes lock the load balancer for %d of 120 minutes", locked)
		}
	})
}

// The previous controller never repairs a load balancer in ERROR, so a cluster can bring one along.
func TestRepair_DeadBeforeAdoption(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, address := w.upstreamBalancer(true)
		w.failFailover(id)
		defer w.start().end()
		pass(30 * time.Minute)
		w.wantServedAt(address, "web")
	})
}

// Octavia has lost its management network: the amphorae forward as before and take no change, and no new one starts.
func TestRepair_JoiningNodeDeletesNothing(t *testing.T) {
	skip.Slow(t)
	const watched = 20 * time.Minute
	for _, joins := range []bool{false, true} {
		t.Run(fmt.Sprint("a node joins=", joins), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				for i := range 4 {
					w.service(fmt.Sprint("web-", i), nil)
				}
				defer w.start().end()
				w.settle(3 * time.Minute)
				serving := w.cloud.LoadBalancers()
				for _, b := range serving {
					w.cloud.StopAmphoraAgent(b.ID)
				}
				w.cloud.FailLoadBalancerCreates(1000)
				if joins {
					w.join(2)
				}
				for began := time.Now(); time.Since(began) < watched; pass(time.Minute) {
					before := len(serving)
					serving = slices.DeleteFunc(serving, func(b simulator.LoadBalancerState) bool { return !w.exists(b.ID) })
					if len(serving) < before {
						t.Errorf("after %s only %d of 4 load balancers are left; their statistics were read %d times",
							time.Since(began), len(serving), w.cloud.Count("GET /v2/lbaas/loadbalancers/*/stats"))
					}
				}
			})
		})
	}
}

// The load balancer is in ERROR, and has traffic. What its warning forbids the operator, the controller does not do either.
func TestRepair_KeepsManualListeners(t *testing.T) {
	for name, arrange := range map[string]func(*fixture, simulator.LoadBalancerState){
		"a listener was added by hand": func(w *fixture, b simulator.LoadBalancerState) {
			w.cloud.AddListener(b.ID, simulator.Attributes{"protocol": "TCP", "protocol_port": 6443})
		},
		"a listener is disabled": func(w *fixture, b simulator.LoadBalancerState) {
			w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
		},
	} {
		t.Run(name, func(t *testing.T) {
			adoptedLife(t, arrange, func(t *testing.T, w *fixture, p *process) {
				enabled := func() (ports []int) {
					for _, l := range w.balancer("web").Listeners {
						if l.AdminStateUp {
							ports = append(ports, l.Port)
						}
					}
					return slices.Sorted(slices.Values(ports))
				}
				want := enabled()
				w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "ERROR")
				pass(8 * time.Minute)
				if events := strings.Join(slices.Concat(p.said(), w.told()), "\n"); !strings.Contains(events, "Do not delete it") {
					t.Fatalf("no warning in:\n%s", events)
				}
				w.join(2)
				pass(15 * time.Minute)
				if got := enabled(); !slices.Equal(got, want) {
					t.Errorf("the open ports are %v, and were %v", got, want)
				}
			})
		})
	}
}

// The adoption's tag fails on an amphora with a stopped agent. The amphora has traffic for an hour, and then dies.
func TestRepair_DeathAfterFailedUpdate(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		w.cloud.StopAmphoraAgent(id)
		defer w.start().end()
		pass(time.Hour)
		w.wantAmphoraKept(id)
		w.cloud.KillAmphora(id)
		pass(3 * time.Hour)
		if conditions := w.get("web").Status.Conditions; w.exists(id) && meta.IsStatusConditionTrue(conditions, "LoadBalancerReady") {
			t.Errorf("three hours dead, after %d reads of its statistics: %+v", w.cloud.Count("GET /v2/lbaas/loadbalancers/*/stats"), conditions)
		}
	})
}

// The credential has the access rules of 0.3.0. The load balancer is in ERROR and has clients, as when one amphora of a
// pair could not be replaced. 0.3.0 kept it.
func TestRepair_OldAccessRules(t *testing.T) {
	skip.Slow(t)
	for name, failingCreates := range map[string]int{"the cloud can build another": 0, "the cloud still starts no amphora": 100} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, withoutStatisticsRule)
				id, _ := w.upstreamBalancer(true)
				w.cloud.AddListener(id, simulator.Attributes{"name": "ssh", "protocol": "TCP", "protocol_port": 2222})
				defer w.start().end()
				pass(3 * time.Minute)
				w.cloud.FailLoadBalancerCreates(failingCreates)
				w.cloud.SetLoadBalancerStatus(id, "ERROR")
				pass(time.Hour)
				if b := w.balancer("web"); !w.exists(id) {
					t.Errorf("a load balancer with clients was deleted; the next is %s, with %d of 3 listeners", b.ProvisioningStatus, len(b.Listeners))
				}
			})
		})
	}
}

func TestSharing_AllDeletedWithDeadAmphora(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.KillAmphora(w.balancer("web").ID)
		w.delete("api")
		w.delete("web")
		if w.settle(13 * time.Minute); len(w.cloud.LoadBalancers())+len(w.cloud.FloatingIPs()) > 0 {
			t.Error("the load balancer or its floating IP is left")
		}
	})
}
