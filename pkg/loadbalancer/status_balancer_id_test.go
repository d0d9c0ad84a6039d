package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

func (f *fixture) replaceWeb() {
	f.change("web", annotate("replace", f.balancer("web").ID))
	pass(4 * time.Minute)
}

func (f *fixture) recreateWeb() {
	f.cloud.DeleteLoadBalancer(f.balancer("web").ID)
	pass(6 * time.Minute)
}

func (f *fixture) wantAnnotatedID(name, want string) {
	f.t.Helper()
	if got := f.get(name).Annotations[idKey]; got != want {
		f.t.Errorf("%s has the ID %s in its annotation, want %s", name, got, want)
	}
}

func onlyID(id string) func(*v1.Service) {
	return func(s *v1.Service) { s.Annotations = map[string]string{idKey: id} }
}

// appliedByHelm records an annotation as server-side apply does.
func appliedByHelm(key string) func(*v1.Service) {
	return func(s *v1.Service) {
		s.ManagedFields = []metav1.ManagedFieldsEntry{{
			Manager: "helm", Operation: metav1.ManagedFieldsOperationApply, APIVersion: "v1", FieldsType: "FieldsV1",
			FieldsV1: metav1.NewFieldsV1(fmt.Sprintf(`{"f:metadata":{"f:annotations":{"f:%s":{}}}}`, key)),
		}}
	}
}

func TestBalancerID_GuestKeepsIt(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first, address := w.balancer("web").ID, w.shows("api")
		for _, change := range []func(){w.replaceWeb, w.recreateWeb} {
			change()
			w.wantServedAt(address, "web", "api")
			w.wantAnnotatedID("api", first)
			w.wantAnnotatedID("web", w.balancer("web").ID)
		}
		w.delete("api")
		pass(time.Minute)
		w.service("api", onlyID(first), tcp(81))
		pass(time.Minute)
		w.wantServedAt(address, "web", "api")

		w.change("api", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		pass(time.Minute)
		if got := w.get("api").Status.Conditions; len(got) > 0 {
			t.Errorf("a Service without a load balancer has the conditions %+v", got)
		}
	})
}

func TestBalancerID_StaysInTagsWhileInUse(t *testing.T) {
	skip.Slow(t)
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.replaceWeb()
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		declared := w.balancer("web").ID
		for range 14 { // each creates two load balancers
			w.replaceWeb()
		}
		w.wantAnnotatedID("api", declared)
		if tags := w.balancer("web").Tags; !strings.Contains(strings.Join(tags, " "), declared) {
			t.Errorf("got the tags %v, want %s in them", tags, declared)
		}
	})
}

// Release 0.6.0 has recreated the load balancer without naming the deleted one, and has rewritten the guest's ID.
func TestBalancerID_GuestFollowsOwnerByName(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		const deleted = "00000000-0000-4000-8000-000000000000"
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.change("api", annotate("load-balancer-id", deleted))
		pass(2 * time.Minute)
		w.wantServedAt(w.shows("web"), "web", "api")
		w.wantAnnotatedID("api", deleted)
	})
}

func TestRecreation_OwnerWithoutAnnotations(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first, address := w.balancer("web").ID, w.shows("api")
		p.end()
		w.cloud.DeleteLoadBalancer(first)
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		pass(time.Minute)
		defer w.start().end()
		pass(3 * time.Minute)
		w.delete("api")
		pass(time.Minute)
		w.service("api", onlyID(first), tcp(81))
		pass(time.Minute)
		w.wantServedAt(address, "web", "api")
	})
}

// The guest has inherited the floating IP meanwhile.
func TestRecreation_OwnerWasReinstalled(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		address := w.shows("api")
		w.delete("web")
		pass(2 * time.Minute)
		w.service("web", nil)
		pass(2 * time.Minute)
		w.recreateWeb()
		w.wantServedAt(address, "web", "api")
	})
}

func TestBalancerID_GuestRecreates(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first, address := w.balancer("web").ID, w.shows("api")
		w.delete("web")
		pass(time.Minute)
		w.recreateWeb()
		w.wantServedAt(address, "api")
		w.wantAnnotatedID("api", first)
	})
}

func TestBalancerID_OwnerDeclaresIt(t *testing.T) {
	for _, serverSide := range []bool{true, false} {
		life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
			first, address := w.balancer("web").ID, w.shows("web")
			if serverSide {
				w.change("web", appliedByHelm(idKey))
			} else {
				w.replaceWeb()
				w.change("web", onlyID(first))
			}
			w.replaceWeb()
			w.wantServedAt(address, "web")
			w.wantAnnotatedID("web", first)
		})
	}
}

func TestBalancerID_CopyInheritsNothing(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		original := w.get("web")
		w.delete("web")
		pass(time.Minute)
		w.service("copy", func(s *v1.Service) { s.Annotations = original.Annotations; appliedByHelm(idKey)(s) })
		w.settle(time.Minute)
		b := w.balancer("copy")
		if slices.ContainsFunc(b.Tags, func(tag string) bool { return strings.Contains(tag, original.Annotations[idKey]) }) {
			t.Errorf("the load balancer of the copy has the tags %v", b.Tags)
		}
		w.wantAnnotatedID("copy", b.ID)
		p.wantEventWith("AnnotationOverwritten", idKey, "helm")
	})
}

func TestBalancerID_CorrectionAppliesPromptly(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.service("api", onlyID("00000000-0000-4000-8000-000000000000"), tcp(81))
		pass(20 * time.Minute)
		w.change("api", onlyID(w.balancer("web").ID))
		pass(20 * time.Second)
		w.wantServedAt(w.shows("web"), "web", "api")
	})
}

// An operator keeps removing the controller's annotations. The load balancer fails while a request names a broken zone.
func TestBalancerID_RemovalKeepsBackoff(t *testing.T) {
	for _, period := range []time.Duration{time.Second, 5 * time.Second} {
		life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
			failed := w.balancer("web").ID
			w.cloud.SetLoadBalancerPace(stockPace)
			w.cloud.AddLoadBalancerZone("az2")
			w.cloud.SetZoneBootFault("az2", simulator.BootWithoutHost)
			w.failFailover(failed)
			for range 10 * time.Minute / period {
				w.change("web", func(s *v1.Service) {
					s.Annotations = map[string]string{prefix + "availability-zone": "az2", prefix + "replace": "1"}
				})
				pass(period)
			}
			if w.exists(failed) || w.creates() > 10 {
				t.Errorf("every %s: got %d creates, want at most 10; the failed load balancer exists: %t", period, w.creates(), w.exists(failed))
			}
		})
	}
}

func TestRecreation_StaysAdopted(t *testing.T) {
	adoptedLife(t, tuneByHand, func(_ *testing.T, w *fixture, p *process) {
		w.recreateWeb()
		p.end()
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		defer w.start().end()
		pass(3 * time.Minute)
		w.checkAllowed(80, staffCIDR)
	})
}

// The guest has no stored settings, as after a migration from upstream.
func TestRecreation_GuestWithoutSettings(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first, address := w.balancer("web").ID, w.shows("web")
		p.end()
		w.cloud.DeleteLoadBalancer(first)
		w.change("api", func(s *v1.Service) { delete(s.Annotations, prefix+"load-balancer-settings") })
		pass(time.Minute)
		defer w.start().end()
		pass(2 * time.Minute)
		w.wantServedAt(address, "web", "api")
	})
}

func (f *fixture) wantNoSuccessor(name, id string) {
	f.t.Helper()
	for _, b := range f.cloud.LoadBalancers() {
		if strings.HasSuffix(b.Name, "_"+name) && strings.Contains(strings.Join(b.Tags, " "), id) {
			f.t.Fatalf("the load balancer of %s has the tags %v", name, b.Tags)
		}
	}
}

// The guest has no stored settings, and does not wait for an invalid owner. That keeps its address.
func TestRecreation_InvalidOwner(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first, address := w.balancer("web").ID, w.shows("web")
		p.end()
		w.cloud.DeleteLoadBalancer(first)
		w.change("web", annotate("class", "unknown"))
		w.change("api", func(s *v1.Service) { delete(s.Annotations, prefix+"load-balancer-settings") })
		pass(time.Minute)
		defer w.start().end()
		pass(3 * time.Minute)
		w.wantServedAt(w.shows("api"), "api")
		w.wantNoSuccessor("api", first)
		w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"class") })
		pass(3 * time.Minute)
		w.wantServedAt(address, "web")
	})
}

func TestRecreation_OwnerReturnsMeanwhile(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		first := w.balancer("web").ID
		w.delete("web")
		pass(time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.DeleteLoadBalancer(first)
		w.within(5*time.Minute, "the guest creates a load balancer", func() bool { return w.creates() > 0 })
		w.service("web", nil)
		pass(5 * time.Minute)
		w.wantNoSuccessor("web", first)
		w.wantCondition("api", "True Served", "")
	})
}

func TestRecreation_GuestMovesMeanwhile(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.service("other", nil)
		w.settle(time.Minute)
		other := w.balancer("other").ID
		p.end()
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		w.change("api", annotate("load-balancer-id", other))
		pass(time.Minute)
		defer w.start().end()
		pass(3 * time.Minute)
		w.wantNoSuccessor("web", other)
		w.wantServedAt(w.shows("other"), "other", "api")
	})
}

// Each guest recreates a load balancer for its own address, so the deleted one has two successors.
func TestRecreation_GuestsOfDifferentIPFamilies(t *testing.T) {
	onGlobalIPv6(t, []string{"max-shared-lb=3"}, func(_ *testing.T, w *fixture, _ *process) {
		w.service("web", fourAndSix)
		w.settle(2 * time.Minute)
		w.share("api", nil, tcp(81))
		w.share("admin", onlySix, tcp(82))
		pass(time.Minute)
		first, ipv4, ipv6 := w.balancer("web").ID, w.shows("api"), w.shows("admin")
		w.delete("web")
		pass(2 * time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.DeleteLoadBalancer(first)
		pass(6 * time.Minute)
		w.wantServedAt(ipv4, "api")
		w.wantServedAt(ipv6, "admin")
	})
}

func TestBalancerID_GuestReturnsFromNodePort(t *testing.T) {
	// The load balancer of a reinstalled owner does not list the ID that the guest has in its annotation.
	for _, reinstalled := range []bool{true, false} {
		life(t, 2, nil, nil, func(_ *testing.T, w *fixture, p *process) {
			w.share("api", nil, tcp(81))
			w.settle(time.Minute)
			first := w.balancer("web").ID
			p.end()
			w.cloud.DeleteLoadBalancer(first)
			if reinstalled {
				w.lose("web")
				w.service("web", nil)
			}
			defer w.start().end()
			pass(3 * time.Minute)
			for _, serviceType := range []v1.ServiceType{v1.ServiceTypeNodePort, v1.ServiceTypeLoadBalancer} {
				w.change("api", func(s *v1.Service) { s.Spec.Type = serviceType })
				pass(time.Minute)
			}
			w.wantServedAt(w.shows("web"), "web", "api")
			if !reinstalled {
				w.wantAnnotatedID("api", first)
			}
		})
	}
}

// deleteFailedRecreation deletes the load balancer of web and api. Its recreation fails, so web starts to delete the new
// one, which takes 2 minutes. deleteFailedRecreation returns the ID of the new one.
func (f *fixture) deleteFailedRecreation() string {
	slow := stockPace
	slow.Delete = 2 * time.Minute
	f.cloud.SetLoadBalancerPace(slow)
	f.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
	f.cloud.DeleteLoadBalancer(f.balancer("web").ID)
	f.within(10*time.Minute, "the owner deletes the new load balancer", func() bool {
		all := f.cloud.LoadBalancers()
		return f.creates() > 0 && len(all) == 1 && all[0].ProvisioningStatus == "PENDING_DELETE"
	})
	f.cloud.SetAmphoraBootFault(simulator.NoBootFault)
	id := f.cloud.LoadBalancers()[0].ID
	// The owner has this ID if the controller wrote its status during the attempt.
	f.change("web", annotate("load-balancer-id", id))
	return id
}

func TestRecreation_GuestWaitsDuringSlowDeletion(t *testing.T) {
	life(t, 2, nil, internal, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", internal, tcp(81))
		w.settle(time.Minute)
		address := w.shows("web")
		w.deleteFailedRecreation()
		pass(10 * time.Second)
		w.change("api", annotate("timeout-client-data", "60000"))
		pass(8 * time.Minute)
		w.wantServedAt(address, "web", "api")
	})
}

func TestRecreation_GuestStopsWaitingForStuckDeletion(t *testing.T) {
	life(t, 2, nil, internal, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", internal, tcp(81))
		w.settle(time.Minute)
		address := w.shows("api")
		w.cloud.SetLoadBalancerStatus(w.deleteFailedRecreation(), "PENDING_DELETE")
		w.within(12*time.Minute, "the guest is served again", func() bool {
			return slices.ContainsFunc(w.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool {
				return b.ProvisioningStatus == "ACTIVE" && b.VIPAddress == address && len(b.Listeners) == 1 && b.Listeners[0].Port == 81
			})
		})
	})
}

// Only the guest's status records that its ID stands for the owner's load balancer, and a restore drops the status.
func TestBalancerID_GuestIsRestoredWithoutStatus(t *testing.T) {
	for name, test := range map[string]struct {
		remove        func(*fixture, string)
		restoredName  string
		wantBalancers int
	}{
		"its listener still exists": {(*fixture).lose, "api", 1},
		"it was deleted":            {(*fixture).delete, "api", 1},
		"as a copy":                 {func(*fixture, string) {}, "copy", 2},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				w.share("api", nil, tcp(81))
				w.settle(time.Minute)
				w.change("api", annotate("load-balancer-id", "00000000-0000-4000-8000-000000000000"))
				pass(2 * time.Minute)
				backup := w.get("api")
				test.remove(w, "api")
				if w.get("api") != nil {
					pass(time.Minute)
				}
				p.end()
				w.service(test.restoredName, func(s *v1.Service) { s.Annotations = backup.Annotations }, tcp(81))
				defer w.start().end()
				pass(5 * time.Minute)
				if got := len(w.cloud.LoadBalancers()); got != test.wantBalancers {
					t.Errorf("got %d load balancers, want %d", got, test.wantBalancers)
				}
				if got, want := w.shows("api"), w.shows("web"); got != want || w.shows(test.restoredName) == "" {
					t.Errorf("api has the address %q and %s has %q, want %s for api", got, test.restoredName, w.shows(test.restoredName), want)
				}
			})
		})
	}
}
