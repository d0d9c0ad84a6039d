package loadbalancer_test

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"underlay/pkg/loadbalancer"
)

// otherAddress is the address that another controller publishes.
const otherAddress = "192.168.77.10"

// startOtherController restores otherAddress in the status of the Service web at every interval, as MetalLB does. It also
// writes the managedFields that the fake API server does not keep.
func (f *fixture) startOtherController(interval time.Duration) (writes *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	services := f.kube.CoreV1().Services("shop")
	writes = &atomic.Int64{}
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(interval) {
			s, err := services.Get(ctx, "web", metav1.GetOptions{})
			if err != nil || len(s.Status.LoadBalancer.Ingress) == 1 && s.Status.LoadBalancer.Ingress[0].IP == otherAddress {
				continue
			}
			s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: otherAddress}}
			s.ManagedFields = []metav1.ManagedFieldsEntry{{
				Manager: "metallb", Operation: metav1.ManagedFieldsOperationUpdate, FieldsV1: metav1.NewFieldsV1(`{"f:status":{"f:loadBalancer":{"f:ingress":{}}}}`),
			}}
			if _, err := services.UpdateStatus(ctx, s, metav1.UpdateOptions{}); err == nil {
				writes.Add(1)
			}
		}
	})
	return writes, func() { cancel(); running.Wait() }
}

func TestOverwrittenStatus_BacksOffAndConverges(t *testing.T) {
	for name, change := range map[string]func(*v1.Service){"external": nil, "internal": internal} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				p := w.start()
				defer p.end()
				writes, stop := w.startOtherController(100 * time.Millisecond)
				defer stop()
				w.service("web", change)
				pass(10 * time.Minute)
				p.wantEventWith("Warning StatusOverwritten", `"metallb"`, "loadBalancerClass")
				w.wantCondition("web", "False StatusOverwritten", `"metallb"`)

				before := writes.Load()
				w.cloud.ResetCalls()
				pass(10 * time.Minute)
				if got := writes.Load() - before; got > 2 {
					t.Errorf("the address changed back and forth %d times in 10 minutes, want at most 2", got)
				}
				w.budget(50)

				stop()
				pass(6 * time.Minute)
				w.wantServedAt(w.get("web").Annotations[addressKey], "web")
				pass(6 * time.Minute)
				w.wantCondition("web", "True Served", "")
				p.wantNoAddressChange("web")
			})
		})
	}
}

func TestOverwrittenStatus_ConditionStaysFalse(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		_, stop := w.startOtherController(2 * time.Minute)
		defer stop()
		pass(15 * time.Minute)
		for range 20 {
			pass(30 * time.Second)
			w.wantCondition("web", "False StatusOverwritten", "")
		}
	})
}

func TestOverwrittenStatus_BackoffSurvivesRestart(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		writes, stop := w.startOtherController(100 * time.Millisecond)
		defer stop()
		pass(5 * time.Minute)
		p.end()
		before := writes.Load()
		p = w.start()
		defer p.end()
		pass(30 * time.Second)
		if got := writes.Load() - before; got > 2 {
			t.Errorf("the address changed back and forth %d times, want at most 2", got)
		}
		p.wantNoAddressChange("web")
	})
}

func TestOverwrittenStatus_RareOverwritesAreCorrectedAtOnce(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		address := w.shows("web")
		for range 5 {
			w.setStatus(otherAddress)
			pass(2 * time.Second)
			w.wantServedAt(address, "web")
			pass(20 * time.Minute)
		}
		p.noWarning()
	})
}

func TestOverwrittenStatus_CloudIsStillRepaired(t *testing.T) {
	const address = "10.0.7.7"
	life(t, 2, nil, func(s *v1.Service) { internal(s); s.Spec.LoadBalancerIP = address }, func(t *testing.T, w *fixture, _ *process) {
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = "" }) // only the status has the address now
		_, stop := w.startOtherController(100 * time.Millisecond)
		defer stop()
		pass(10 * time.Minute)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(2 * time.Minute)
		if b := w.balancer("web"); b.VIPAddress != address || len(b.Listeners) != 1 {
			t.Errorf("got the address %s and %d listeners, want %s and 1", b.VIPAddress, len(b.Listeners), address)
		}
	})
}

func TestOverwrittenStatus_NewAddressIsReportedWithoutDelay(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old := w.shows("web")
		_, stop := w.startOtherController(100 * time.Millisecond)
		defer stop()
		pass(9 * time.Minute)
		w.deleteFloatingIP(old)
		pass(90 * time.Second)
		p.wantAddressChange(old, w.floatingIP("web").Address, "was deleted", "web")
	})
}

// This fake client computes managedFields with the API server's code.
func TestOtherStatusWriter(t *testing.T) {
	services := fake.NewClientset(&v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}}).CoreV1().Services("shop")
	for _, write := range []struct{ manager, status, want string }{
		{"metallb", `{"loadBalancer":{"ingress":[{"ip":"192.168.77.10"}]}}`, "metallb"},
		{"underlay", `{"loadBalancer":{"ingress":[{"ip":"203.0.113.4"}]},"conditions":[{"type":"LoadBalancerReady","status":"True"}]}`, ""},
		{"k3s", `{"loadBalancer":{"ingress":[{"ip":"10.0.0.1"}]},"conditions":[{"type":"Other","status":"True"}]}`, "k3s"},
		{"k3s", `{"loadBalancer":{"ingress":null}}`, ""},
	} {
		s, err := services.Patch(t.Context(), "web", types.StrategicMergePatchType, []byte(`{"status":`+write.status+`}`), metav1.PatchOptions{FieldManager: write.manager})
		if err != nil {
			t.Fatal(err)
		}
		if got := loadbalancer.OtherStatusWriter(s); got != write.want {
			t.Errorf("after %s wrote %s: got %q, want %q", write.manager, write.status, got, write.want)
		}
	}
}

// An API server without the feature LoadBalancerIPMode does not store the IP mode that Underlay writes.
func TestOverwrittenStatus_DroppedIPModeIsNotReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		api := w.kube.ReactionChain[len(w.kube.ReactionChain)-1]
		w.kube.PrependReactor("patch", "services", func(action clienttesting.Action) (bool, runtime.Object, error) {
			patch := action.(clienttesting.PatchActionImpl)
			patch.Patch = bytes.ReplaceAll(patch.Patch, []byte(`,"ipMode":"Proxy"`), nil)
			return api.React(patch)
		})
		p := w.start()
		defer p.end()
		w.service("web", annotate("ip-mode", "proxy"))
		pass(30 * time.Minute)
		p.noWarning()
		w.wantCondition("web", "True Served", "")
	})
}
