package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/readiness"
	simulator "underlay/sandbox/openstack"
)

// addPod adds a pod "web-…" with ready containers and these readiness gates.
func (f *fixture) addPod(name, address string, gates ...v1.PodConditionType) {
	f.t.Helper()
	p := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID("uid-of-" + name), Labels: map[string]string{"app": "web"}}}
	for _, gate := range gates {
		p.Spec.ReadinessGates = append(p.Spec.ReadinessGates, v1.PodReadinessGate{ConditionType: gate})
	}
	p.Status.PodIPs = []v1.PodIP{{IP: address}}
	p.Status.Conditions = []v1.PodCondition{{Type: v1.ContainersReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()}}
	kubetest.Create(f.t, f.kube.CoreV1().Pods("shop"), p)
	f.kubernetesFollows()
}

func (f *fixture) changePod(name string, change func(*v1.Pod)) {
	f.t.Helper()
	kubetest.Update(f.t, f.kube.CoreV1().Pods("shop"), name, change)
	f.kubernetesFollows()
}

func setCondition(p *v1.Pod, c v1.PodCondition) bool {
	at := slices.IndexFunc(p.Status.Conditions, func(old v1.PodCondition) bool { return old.Type == c.Type })
	if at < 0 {
		p.Status.Conditions = append(p.Status.Conditions, c)
		return true
	}
	changed := p.Status.Conditions[at].Status != c.Status
	p.Status.Conditions[at] = c
	return changed
}

func hasCondition(p *v1.Pod, kind v1.PodConditionType) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == kind && c.Status == v1.ConditionTrue })
}

// kubernetesFollows does what the kubelets and the controller of EndpointSlices do for pods, and
// returns the pods that are ready.
func (f *fixture) kubernetesFollows() []string {
	f.t.Helper()
	list, err := f.kube.CoreV1().Pods("shop").List(f.t.Context(), metav1.ListOptions{})
	if err != nil {
		f.t.Fatal(err)
	}
	var ready []string
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
		AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new(""), Port: new(int32(8080))}},
	}
	for i := range list.Items {
		p := &list.Items[i]
		now := v1.PodCondition{Type: v1.PodReady, Status: v1.ConditionTrue}
		switch {
		case !hasCondition(p, v1.ContainersReady):
			now.Status, now.Reason = v1.ConditionFalse, "ContainersNotReady"
		case slices.ContainsFunc(p.Spec.ReadinessGates, func(g v1.PodReadinessGate) bool { return !hasCondition(p, g.ConditionType) }):
			now.Status, now.Reason = v1.ConditionFalse, "ReadinessGatesNotReady"
		default:
			ready = append(ready, p.Name)
		}
		if setCondition(p, now) {
			if _, err := f.kube.CoreV1().Pods("shop").UpdateStatus(f.t.Context(), p, metav1.UpdateOptions{}); err != nil {
				f.t.Fatal(err)
			}
		}
		is := now.Status == v1.ConditionTrue
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{p.Status.PodIPs[0].IP}, TargetRef: &v1.ObjectReference{Kind: "Pod", Name: p.Name},
			Conditions: discovery.EndpointConditions{Ready: &is, Serving: &is, Terminating: new(false)},
		})
	}
	client := f.kube.DiscoveryV1().EndpointSlices("shop")
	before, err := client.Get(f.t.Context(), slice.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		_, err = client.Create(f.t.Context(), slice, metav1.CreateOptions{})
	case err == nil && !slices.EqualFunc(before.Endpoints, slice.Endpoints, func(a, b discovery.Endpoint) bool {
		return a.Addresses[0] == b.Addresses[0] && *a.Conditions.Ready == *b.Conditions.Ready
	}):
		_, err = client.Update(f.t.Context(), slice, metav1.UpdateOptions{})
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return ready
}

// untilReady lets Kubernetes follow until a pod is ready, and fails where a load balancer does not
// have it then.
func (f *fixture) untilReady(name, address string, within time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(within); ; pass(50 * time.Millisecond) {
		if slices.Contains(f.kubernetesFollows(), name) {
			break
		}
		if time.Now().After(end) {
			f.t.Fatalf("%s is not ready after %s", name, within)
		}
	}
	b := f.balancer("web")
	for _, m := range b.Pools[0].Members {
		if m.Address == address && b.ProvisioningStatus == "ACTIVE" {
			return
		}
	}
	f.t.Errorf("%s is ready, and the load balancer (%s) has only %v", name, b.ProvisioningStatus, b.Pools[0].Members)
}

func (f *fixture) neverReady(name string, during time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); pass(time.Second) {
		if slices.Contains(f.kubernetesFollows(), name) {
			f.t.Fatalf("%s is ready", name)
		}
	}
}

func servesWeb(s *v1.Service) {
	withoutNodePorts(s)
	s.Spec.Selector = map[string]string{"app": "web"}
}

// TestReadinessGate_OpensWhenMember: a pod with the gate becomes a member first and ready
// then, for one write of the members and one read of the result.
func TestReadinessGate_OpensWhenMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		p := w.start()
		w.addPod("web-a", "10.244.0.2", readiness.Gate)
		w.service("web", servesWeb)
		w.untilReady("web-a", "10.244.0.2", time.Minute)

		pass(time.Minute)
		w.cloud.ResetCalls()
		w.kube.ClearActions()
		w.addPod("web-b", "10.244.0.3", readiness.Gate)
		w.untilReady("web-b", "10.244.0.3", 20*time.Second)
		pass(10 * time.Second)
		if writes := w.writes(); len(writes) != 1 {
			t.Errorf("got writes %v, want that of the members", writes)
		}
		w.budget(7 + resync)
		w.wantPods("both are ready", "web", "10.244.0.2=1", "10.244.0.3=1")

		w.changePod("web-b", func(p *v1.Pod) {
			setCondition(p, v1.PodCondition{Type: v1.ContainersReady, Status: v1.ConditionFalse})
		})
		pass(10 * time.Second)
		w.wantPods("its containers are not ready any more", "web", "10.244.0.2=1")

		w.addPod("web-c", "10.244.0.4", "example.com/other", readiness.Gate)
		pass(10 * time.Second)
		w.wantPods("another gate is closed", "web", "10.244.0.2=1")

		w.changePod("web-c", func(p *v1.Pod) { setCondition(p, v1.PodCondition{Type: "example.com/other", Status: v1.ConditionTrue}) })
		pass(time.Second)
		p.end() // while the load balancer takes it
		w.start()
		w.untilReady("web-c", "10.244.0.4", time.Minute)
	})
}

// TestGate_WithoutLoadBalancer: nobody waits for a load balancer that does not exist.
func TestGate_WithoutLoadBalancer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.start()
		w.service("web", func(s *v1.Service) {
			servesWeb(s)
			s.Spec.Selector = map[string]string{"app": "shop"}
		})
		w.settle(time.Minute)
		w.addPod("web-a", "10.244.0.2", readiness.Gate)
		pass(time.Minute)
		if ready := w.kubernetesFollows(); !slices.Equal(ready, []string{"web-a"}) {
			t.Errorf("ready are %v, want the pod that no Service selects", ready)
		}

		w.change("web", func(s *v1.Service) { s.Spec.Selector = map[string]string{"app": "web"} })
		w.cloud.FailLoadBalancerChange(w.balancer("web").ID)
		w.addPod("web-b", "10.244.0.3", readiness.Gate)
		w.change("web", func(s *v1.Service) { s.Spec.Type, s.Spec.AllocateLoadBalancerNodePorts = v1.ServiceTypeClusterIP, nil })
		pass(time.Minute)
		if ready := w.kubernetesFollows(); len(ready) != 2 {
			t.Errorf("ready are %v, want the pod of a Service that has no load balancer any more, too", ready)
		}
	})
}

// TestReadinessGate_Outage: while Octavia does not answer, no pod counts as ready that is no member,
// and an event says why.
func TestReadinessGate_Outage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		p := w.start()
		w.addPod("web-a", "10.244.0.2", readiness.Gate)
		w.service("web", servesWeb)
		w.untilReady("web-a", "10.244.0.2", time.Minute)
		p.said()

		for _, method := range []string{"GET", "PUT", "POST"} {
			w.cloud.AddFault(simulator.Fault{Match: method + " /v2/lbaas/*", Kind: simulator.FailBefore, Status: 503})
		}
		w.addPod("web-b", "10.244.0.3", readiness.Gate)
		w.neverReady("web-b", 5*time.Minute)
		events := p.said()
		at := slices.IndexFunc(events, func(e string) bool { return strings.Contains(e, "PodsWaitForLoadBalancer") })
		if at < 0 || !strings.Contains(events[at], "web-b") || !strings.Contains(events[at], "503") {
			t.Errorf("got events %q, want one that says why web-b waits", events)
		}
		w.cloud.ClearFaults()
		w.untilReady("web-b", "10.244.0.3", 10*time.Minute)
	})
}

// TestGateAndHealthMonitor: a pod that does not answer the load balancer does not replace one that does.
func TestGateAndHealthMonitor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured("create-monitor=true"))
		w.start()
		w.addPod("web-a", "10.244.0.2", readiness.Gate)
		w.service("web", servesWeb)
		w.untilReady("web-a", "10.244.0.2", 90*time.Second)

		w.addPod("web-b", "10.244.0.3", readiness.Gate)
		member := ""
		for member == "" {
			pass(10 * time.Millisecond)
			for _, m := range w.balancer("web").Pools[0].Members {
				if m.Address == "10.244.0.3" {
					member = m.ID
				}
			}
		}
		w.cloud.SetMemberOperatingStatus(member, "ERROR")
		w.neverReady("web-b", 5*time.Minute)
		w.cloud.SetMemberOperatingStatus(member, "")
		w.untilReady("web-b", "10.244.0.3", time.Minute)
	})
}

// TestGateWithoutRights: without the right to read pods, those without the gate serve as before.
func TestGateWithoutRights(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		refuse := func(kubetesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "", nil)
		}
		w.kube.PrependReactor("patch", "pods", refuse)
		w.start()
		w.service("web", servesWeb)
		w.addPod("web-a", "10.244.0.2")
		w.addPod("web-b", "10.244.0.3", readiness.Gate)
		w.settle(time.Minute)
		w.neverReady("web-b", time.Minute)
		w.wantPods("with the right to read only", "web", "10.244.0.2=1", "10.244.0.3=1")
	})
}
