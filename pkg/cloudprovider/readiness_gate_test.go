package cloudprovider

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/readiness"
)

// newWaitingPod returns a pod that is ready except for the readiness gate.
func newWaitingPod() *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-a", Labels: map[string]string{"app": "web"}},
		Spec:       v1.PodSpec{ReadinessGates: []v1.PodReadinessGate{{ConditionType: readiness.Gate}}},
		Status: v1.PodStatus{PodIPs: []v1.PodIP{{IP: "10.244.0.2"}}, Conditions: []v1.PodCondition{
			{Type: v1.ContainersReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()},
			{Type: v1.PodReady, Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"},
		}},
	}
}

// gateReason returns why the readiness gate of the pod is open, or "" if it is closed.
func gateReason(pod *v1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == readiness.Gate && c.Status == v1.ConditionTrue {
			return c.Reason
		}
	}
	return ""
}

func TestReadinessGate_OpensWithoutPodBackends(t *testing.T) {
	for name, services := range map[string]int{"no Service": 0, "a Service with NodePorts": 1} {
		t.Run(name, func(t *testing.T) {
			runManager(t, 1, services, func(m *manager) {
				pods := m.api.CoreV1().Pods("shop")
				kubetest.Create(m.t, pods, newWaitingPod())
				time.Sleep(11 * time.Second)
				if got := gateReason(kubetest.Get(m.t, pods, "web-a")); got != "NoLoadBalancer" {
					m.t.Errorf("got the reason %q, want NoLoadBalancer", got)
				}
			})
		})
	}
}

func TestReadinessGate_StaysClosedUntilServicesAreListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection, routesOn)
		pods := w.cluster.CoreV1().Pods("shop")
		kubetest.Create(t, pods, newWaitingPod())
		w.provider.Initialize(nil, w.stop)
		factory := informers.NewSharedInformerFactory(w.cluster, 0)
		w.provider.SetInformers(factory)
		time.Sleep(time.Minute)
		if got := gateReason(kubetest.Get(t, pods, "web-a")); got != "" {
			t.Errorf("got the reason %q before the Services are known, want a closed gate", got)
		}
		factory.Start(t.Context().Done())
		time.Sleep(15 * time.Second)
		if got := gateReason(kubetest.Get(t, pods, "web-a")); got != "NoLoadBalancer" {
			t.Errorf("got the reason %q, want NoLoadBalancer", got)
		}
		if err := w.provider.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestReadinessGate_QuietWithoutPermission(t *testing.T) {
	logged := captureLog(t)
	var forbidden atomic.Bool
	var refused atomic.Int32
	forbidden.Store(true)
	forbidPods := func(m *manager) {
		m.api.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			if !forbidden.Load() {
				return false, nil, nil
			}
			refused.Add(1)
			return true, nil, apierrors.NewForbidden(v1.Resource("pods"), "", errors.New("no rule"))
		})
	}
	setup{beforeStart: forbidPods}.run(t, 1, 0, func(m *manager) {
		refused.Store(0)
		time.Sleep(time.Hour)
		if got := refused.Load(); got > 15 {
			m.t.Errorf("got %d refused lists in an hour, want at most 15", got)
		}
		if log := logged(); strings.Contains(log, "forbidden") {
			m.t.Errorf("the log reports the refusal:\n%s", log)
		}
		for len(m.events.Events) > 0 {
			if event := <-m.events.Events; strings.HasPrefix(event, v1.EventTypeWarning) {
				m.t.Errorf("got the event %s", event)
			}
		}

		pods := m.api.CoreV1().Pods("shop")
		kubetest.Create(m.t, pods, newWaitingPod())
		forbidden.Store(false)
		time.Sleep(5 * time.Minute)
		if got := gateReason(kubetest.Get(m.t, pods, "web-a")); got != "NoLoadBalancer" {
			m.t.Errorf("five minutes after the permission is granted: got the reason %q, want NoLoadBalancer", got)
		}
	})
}

func TestReadinessGate_NoWatchWithoutPodRoutes(t *testing.T) {
	flags := routesOn
	flags.ConfigureCloudRoutes = false
	setup{flags: flags}.run(t, 1, 0, func(m *manager) {
		for _, action := range m.api.Actions() {
			if action.GetResource().Resource == "pods" {
				m.t.Errorf("got a request to %s pods", action.GetVerb())
			}
		}
	})
}
