package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// wantCondition checks "status reason", or "" for no condition, and a part of the message.
func (f *fixture) wantCondition(name, want, message string) {
	f.t.Helper()
	got := meta.FindStatusCondition(f.get(name).Status.Conditions, "LoadBalancerReady")
	if got == nil && want == "" {
		return
	}
	if got == nil || string(got.Status)+" "+got.Reason != want || !strings.Contains(got.Message, message) {
		f.t.Errorf("got condition %+v, want %q with %q", got, want, message)
	}
}

// wantNotReady checks the reasons of a Service in the gauge.
func (f *fixture) wantNotReady(name string, want ...string) {
	f.t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		f.t.Fatal(err)
	}
	var got []string
	for _, family := range families {
		for _, series := range family.GetMetric() {
			labels := series.GetLabel() // namespace, reason, service
			if family.GetName() == "underlay_service_not_ready" && labels[2].GetValue() == name {
				got = append(got, labels[1].GetValue())
			}
		}
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("got reasons %q in the gauge, want %q", got, want)
	}
}

func TestCondition_FollowsTheService(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		const name = "watched"
		w.service(name, nil)
		pass(time.Second)
		w.wantCondition(name, "False Provisioning", "being created")
		w.wantNotReady(name, "Provisioning")
		pass(time.Minute)
		w.wantCondition(name, "True Served", w.balancer(name).ID)
		w.wantNotReady(name)

		version := w.get(name).ResourceVersion
		w.join(2)
		pass(5 * time.Minute)
		if w.get(name).ResourceVersion != version {
			t.Error("the Service was written for a node, or at rest")
		}

		w.cloud.SetLoadBalancerQuota("", "listener", 2)
		w.change(name, func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(81)) })
		pass(time.Second)
		w.wantCondition(name, "False Provisioning", "being updated")
		pass(time.Minute)
		w.wantCondition(name, "False Failed", "Quota")
		w.wantNotReady(name, "Failed")

		s := w.get(name)
		meta.SetStatusCondition(&s.Status.Conditions, metav1.Condition{Type: "Other", Status: metav1.ConditionTrue, Reason: "Other"})
		if _, err := w.kube.CoreV1().Services("shop").UpdateStatus(t.Context(), s, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		w.change(name, func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		pass(time.Minute)
		w.wantCondition(name, "", "")
		w.wantNotReady(name)
		if got := w.get(name).Status.Conditions; len(got) != 1 {
			t.Errorf("got %v, want the condition of the other controller", got)
		}
	})
}

func TestCondition_Reasons(t *testing.T) {
	fail := func(w *fixture, match string) {
		w.cloud.AddFault(simulator.Fault{Match: match, Kind: simulator.FailBefore, Status: http.StatusForbidden})
	}
	for _, c := range []struct {
		want, message string
		spoil         func(*fixture)
	}{
		{"False Invalid", "nowhere", func(w *fixture) { w.change("web", annotate("class", "nowhere")) }},
		{"False Failed", "still being changed", func(w *fixture) { w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "PENDING_UPDATE") }},
		{"False Refused", "cannot be shared", func(w *fixture) {
			w.service("other", nil)
			w.settle(time.Minute)
			w.change("web", annotate("load-balancer-id", w.balancer("other").ID))
		}},
		{"False DeletionFailed", "denied", func(w *fixture) {
			fail(w, "DELETE /v2/lbaas/loadbalancers/*")
			w.delete("web")
		}},
		{"Unknown NotChecked", "denied", func(w *fixture) {
			fail(w, "GET /v2/lbaas/loadbalancers")
			pass(time.Minute)
			w.wantCondition("web", "True Served", "")
			w.join(2)
		}},
	} {
		t.Run(c.want, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				c.spoil(w)
				pass(25 * time.Minute)
				w.wantCondition("web", c.want, c.message)
			})
		})
	}
}

func TestCondition_FirstNodesAreNoFault(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		pass(5 * time.Minute)
		w.wantCondition("web", "False WaitingForNodes", "node")
		// The framework warns by itself if a cluster has no node at all.
		if got := append(p.said(), containing(w.told(), "Error")...); len(got) > 0 {
			t.Errorf("got events %q", got)
		}
		w.join(0)
		pass(30 * time.Second)
		w.wantCondition("web", "True Served", "")
	})
}

func TestEvents_FrameworkReportsAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.service("web", annotate("floating-network-id", "7e8adc77-0000-4000-8000-000000000001"))
		pass(10 * time.Minute)
		w.join(2)
		pass(2 * time.Hour)
		if got := append(p.said(), w.told()...); len(got) != 1 {
			t.Errorf("one failure, %d events: %q", len(got), got)
		}
	})
}

func TestRemoval_WithoutOctavia(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		p.end()
		w.cloud.SetInCatalog("load-balancer", false)
		defer w.start().end()
		w.service("never-served", nil)
		pass(time.Minute)
		w.delete("never-served")
		w.delete("web")
		pass(10 * time.Second)
		if w.get("never-served") != nil {
			t.Errorf("still terminating: %q", w.told())
		}
		w.wantCondition("web", "False DeletionFailed", "load-balancer")
	})
}

func TestEvents_CauseReturns(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		for i := range 2 {
			w.cloud.SetLoadBalancerQuota("", "listener", 0)
			w.cloud.DeleteLoadBalancerPart(w.balancer("web").Listeners[0].ID)
			pass(2 * time.Minute)
			if !p.heard("SyncLoadBalancerFailed") {
				t.Errorf("failure %d has no event", i+1)
			}
			w.cloud.SetLoadBalancerQuota("", "listener", -1)
			pass(5 * time.Minute)
		}
	})
}

// Each Service works as it did with the other controller, and has all that it demands.
func TestCondition_AdviceLeavesItTrue(t *testing.T) {
	dualStack := func(policy v1.IPFamilyPolicy) func(*fixture, string) {
		return func(w *fixture, _ string) {
			w.change("web", fourAndSix)
			w.change("web", func(s *v1.Service) { s.Spec.IPFamilyPolicy = &policy })
		}
	}
	for name, c := range map[string]struct {
		prepare      func(w *fixture, id string)
		reason, want string
	}{
		"session affinity": {func(w *fixture, id string) {
			w.change("web", func(s *v1.Service) { s.Spec.SessionAffinity = v1.ServiceAffinityClientIP })
			for _, pool := range w.cloud.LoadBalancer(id).Pools {
				w.cloud.EditLoadBalancer(pool.ID, simulator.Attributes{"session_persistence": map[string]any{"type": "SOURCE_IP"}})
			}
		}, "SettingNotSupported", "True Served"},
		"PreferDualStack":  {dualStack(v1.IPFamilyPolicyPreferDualStack), "SingleStack", "True Served"},
		"RequireDualStack": {dualStack(v1.IPFamilyPolicyRequireDualStack), "SingleStack", "False SingleStack"},
		"a later default flavor": {func(w *fixture, _ string) {
			w.conf = "flavor-id=" + w.cloud.AddLoadBalancerFlavor("large", "amphora") + "\n"
		}, "SettingIsFixed", "True Served"},
		"a flavor of its own": {func(w *fixture, _ string) {
			w.change("web", annotate("flavor-id", w.cloud.AddLoadBalancerFlavor("large", "amphora")))
		}, "SettingIsFixed", "False SettingIsFixed"},
		"a later default provider": {func(w *fixture, _ string) { w.conf = "lb-provider=ovn\n" }, "SettingIsFixed", "True Served"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				id, _ := w.upstreamBalancer(true)
				c.prepare(w, id)
				p := w.start()
				defer p.end()
				pass(3 * time.Minute)
				w.wantCondition("web", c.want, "")
				if !p.heard(c.reason) {
					t.Errorf("no warning %s", c.reason)
				}
			})
		})
	}
}

func TestCondition_TuningWithoutEffect(t *testing.T) {
	life(t, 1, []string{"lb-provider=ovn"}, annotate("timeout-client-data", "7"), func(t *testing.T, w *fixture, _ *process) {
		w.wantCondition("web", "True Served", "")
	})
}

// The warning about a changed provider advises a replacement, which is refused unless it serves the same clients.
func TestEvents_AdviceToReplace(t *testing.T) {
	skip.Slow(t)
	for name, c := range map[string]struct {
		prepare func(w *fixture, id string)
		want    bool
	}{
		"plain":         {func(*fixture, string) {}, true},
		"PROXY":         {func(w *fixture, _ string) { w.change("web", annotate("proxy-protocol", "true")) }, false},
		"source ranges": {func(w *fixture, _ string) { w.change("web", fromOffice) }, true}, // the managed group enforces them
		"source ranges, open nodes": {func(w *fixture, _ string) {
			w.change("web", fromOffice)
			w.openNodePorts("0.0.0.0/0")
		}, false},
		"manual ranges": {func(w *fixture, id string) { w.allowClients(w.cloud.LoadBalancer(id), "192.0.2.0/24") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured(ovnWithGroups...))
				id, _ := w.upstreamBalancer(true)
				c.prepare(w, id)
				p := w.start()
				defer p.end()
				pass(3 * time.Minute)
				warnings := containing(p.said(), "SettingIsFixed")
				if len(containing(warnings, "loadbalancer.openstack.org/replace")) == 0 {
					t.Errorf("got %q, want a warning that names the annotation", warnings)
				}
				w.change("web", annotate("replace", "1"))
				pass(15 * time.Minute)
				if got := w.balancer("web").ID != id; got != c.want || p.heard("LoadBalancerNotReplaced") == c.want {
					t.Errorf("replaced: got %v, want %v; events: %q", got, c.want, p.said())
				}
			})
		})
	}
}

func TestCondition_KeptInError(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		id := w.balancer("web").ID
		w.cloud.SetLoadBalancerStatus(id, "ERROR")
		pass(5 * time.Minute)
		w.wantCondition("web", "True Served", id)
	})
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		id := w.balancer("web").ID
		w.cloud.KillAmphora(id)
		w.cloud.SetLoadBalancerStatus(id, "ERROR")
		pass(3 * time.Minute)
		w.wantCondition("web", "False Failed", "ERROR")
	})
}
