package loadbalancer_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/testing/kubetest"
)

func selectWebPods(s *v1.Service) { s.Spec.Selector = map[string]string{"app": "web"} }

func (f *fixture) addPendingPod(app string) {
	kubetest.Create(f.t, f.kube.CoreV1().Pods("shop"), &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: app + "-1", Labels: map[string]string{"app": app}},
		Status:     v1.PodStatus{Phase: v1.PodPending},
	})
}

func (f *fixture) failHealthChecks() {
	for _, server := range f.servers {
		f.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
	}
}

func (f *fixture) forbidList(resource string) {
	f.kube.PrependReactor("list", resource, func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(v1.Resource(resource), "", errors.New("no rule"))
	})
}

func (f *fixture) countLists(resource string) (count int) {
	for _, action := range f.kube.Actions() {
		if action.Matches("list", resource) {
			count++
		}
	}
	return count
}

// A pod without an IP address is in no EndpointSlice, but its application is down and not scaled to zero.
func TestNotServing_OnlyPendingPods(t *testing.T) {
	for name, change := range map[string]func(*v1.Service){"health monitor": local, "no health monitor": func(*v1.Service) {}} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, func(s *v1.Service) { change(s); selectWebPods(s) }, func(_ *testing.T, w *fixture, _ *process) {
				w.pods("web", "10.244.0.5")
				w.wantNotServing("web")
				w.addPendingPod("other")
				w.pods("web")
				w.failHealthChecks()
				w.wantNotServing("web", "NoPods")
				w.addPendingPod("web")
				w.wantNotServing("web", "NoHealthyMember")
			})
		})
	}
}

func TestNotServing_NoReadyPodWithoutHealthMonitor(t *testing.T) {
	life(t, 2, nil, selectWebPods, func(t *testing.T, w *fixture, _ *process) {
		w.pods("web", "-10.244.0.5") // kube-proxy uses a terminating pod that still serves
		w.wantNotServing("web")
		kubetest.Update(t, w.kube.DiscoveryV1().EndpointSlices("shop"), "web-1", func(s *discovery.EndpointSlice) {
			s.Endpoints[0].Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(false)}
		})
		w.wantNotServing("web", "NoHealthyMember")
		w.pods("web", "10.244.0.5")
		w.wantNotServing("web")
	})
}

func TestNotServing_NewServiceWasNeverHealthy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.addPendingPod("web")
		w.pods("web")
		w.service("web", selectWebPods)
		pass(5 * time.Minute)
		w.wantNotServing("web", "NoHealthyMember")
		if !neverServed(t, "web") {
			t.Error("the Service counts as having served, although it has had no ready pod")
		}
		w.pods("web", "10.244.0.5")
		pass(3 * time.Minute)
		w.wantNotServing("web")
		w.pods("web")
		w.wantNotServing("web", "NoHealthyMember")
		if neverServed(t, "web") {
			t.Error("the Service still counts as new after it has served")
		}
	})
}

func neverServed(t *testing.T, service string) bool {
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, series := range family.GetMetric() {
			if family.GetName() == "underlay_service_never_served" && series.GetLabel()[1].GetValue() == service {
				return true
			}
		}
	}
	return false
}

func TestNotServing_PodsUnreadable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.forbidList("pods")
		p := w.start()
		defer p.end()
		w.service("web", selectWebPods)
		pass(5 * time.Minute)
		w.pods("web")
		w.wantNotServing("web", "NoHealthyMember")
	})
}

func TestNotServing_RequestsForHealthyServices(t *testing.T) {
	for name, c := range map[string]struct {
		forbidden bool
		most      int
	}{"allowed": {most: 7}, "upstream's RBAC": {forbidden: true}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				if c.forbidden {
					w.forbidList("endpointslices")
				}
				p := w.start()
				defer p.end()
				for i := range 5 {
					w.pods(fmt.Sprint("web", i), "10.244.0.5")
					w.service(fmt.Sprint("web", i), selectWebPods)
				}
				pass(5 * time.Minute)
				w.kube.ClearActions()
				pass(10 * time.Minute)
				if got := w.countLists("endpointslices") + w.countLists("pods"); got > c.most {
					t.Errorf("got %d lists in ten minutes, want at most %d", got, c.most)
				}
				w.wantNotServing("web0")
			})
		})
	}
}
