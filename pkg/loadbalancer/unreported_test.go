package loadbalancer_test

import (
	"errors"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/signals"
)

// While an admission webhook is down, a new Service gets no finalizer, and therefore no load balancer. It is the
// cluster's first, so the service controller has never called the Controller.
func TestNotReadyGauge_ServiceWithoutFinalizer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.kube.PrependReactor("patch", "services", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("failed calling webhook")
		})
		p := w.start()
		defer p.end()
		w.service("blocked", nil)
		w.service("of-another-class", func(s *v1.Service) { s.Spec.LoadBalancerClass = new("example.com/other") })
		pass(2 * time.Minute)
		w.wantNotReady("blocked", "NotReconciled")
		w.wantNotReady("of-another-class")
		w.delete("blocked")
		pass(time.Minute)
		w.wantNotReady("blocked")
	})
}

// Without the service controller, another implementation can serve Services that have no class.
func TestNotReadyGauge_ServiceOfAnotherController(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.kube.PrependReactor("patch", "services", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("forbidden")
		})
		w.service("foreign", func(s *v1.Service) { s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.0.2.1"}} })
		p := w.start()
		defer p.end()
		pass(2 * time.Minute)
		w.wantNotReady("foreign")
	})
}

func TestStuck_ReportedAfterNodeChange(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "PENDING_UPDATE")
		pass(2 * time.Minute)
		w.join(2)
		pass(21 * time.Minute)
		w.wantCondition("web", "False Failed", "still being changed")
		if events := p.said(); !anyContains(events, "still being changed") {
			t.Errorf("no event reports the load balancer after 23 minutes in PENDING_UPDATE: %q", events)
		}
	})
}

func TestStuck_InGaugeAfterRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		w.service("stuck", nil)
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerStatus(w.balancer("stuck").ID, "PENDING_UPDATE")
		pass(22 * time.Minute)
		p.end()
		signals.SetNotReady(owner.Service{Namespace: "shop", Name: "stuck"}, "Failed", "") // a new process has no series
		p = w.start()
		defer p.end()
		pass(time.Minute)
		w.wantNotReady("stuck", "Failed")
	})
}
