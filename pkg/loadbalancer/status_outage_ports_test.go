package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/pkg/loadbalancer/internal/stored"
	simulator "underlay/sandbox/openstack"
)

// setPortAnswers sets whether the nodes pass the health checks for the Service port tcp(port).
func (f *fixture) setPortAnswers(port int32, answers bool) {
	for _, server := range f.servers {
		f.cloud.SetBackendAnswers(server.Addresses[0], int(tcp(port).NodePort), answers)
	}
}

func addPort81(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(81)) }

// wantWithoutMembers checks that the Service web lacks a healthy member, and whether that would be a critical alert.
func (f *fixture) wantWithoutMembers(when string, critical bool) {
	f.t.Helper()
	pass(2 * time.Minute)
	f.wantNotServing("web", "NoHealthyMember")
	if got := !neverServed(f.t, "web"); got != critical {
		f.t.Errorf("%s: got a critical alert: %t, want %t: %+v", when, got, critical, f.get("web").Status.Conditions)
	}
}

func (f *fixture) wantAllPortsServed() {
	f.t.Helper()
	if got := meta.FindStatusCondition(f.get("web").Status.Conditions, stored.ConditionPortsNotServed); got != nil {
		f.t.Errorf("got the condition %+v, want none", got)
	}
}

// withRestarts runs a test with a Service that has served on port 80. restart stops the controller, applies the changes,
// and starts another controller.
func withRestarts(t *testing.T, conf []string, test func(w *fixture, restart func(changes ...func()))) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured(conf...))
		p := w.start()
		defer func() { p.end() }()
		w.pods("web", "10.244.0.5")
		w.service("web", selectWebPods)
		pass(10 * time.Minute)
		w.wantAllPortsServed()
		test(w, func(changes ...func()) {
			p.end()
			for _, change := range changes {
				change()
			}
			p = w.start()
		})
	})
}

var withMonitor = []string{"create-monitor=true"}

func TestServedPorts_SparePortAcrossRestarts(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, restart func(...func())) {
		w.setPortAnswers(81, false)
		w.change("web", addPort81)
		w.wantWithoutMembers("a spare port", false)
		restart()
		w.wantWithoutMembers("a spare port after a restart", false)
		w.setPortAnswers(80, false)
		w.wantWithoutMembers("the other port stops", true)
		restart()
		w.wantWithoutMembers("the other port stays down after a restart", true)
		w.setPortAnswers(80, true)
		w.wantWithoutMembers("the other port is back", false)
		w.setPortAnswers(81, true)
		pass(5 * time.Minute)
		w.wantAllPortsServed()
		w.setPortAnswers(81, false)
		w.wantWithoutMembers("the former spare port stops", true)
		restart()
		w.wantWithoutMembers("the former spare port stays down after a restart", true)
	})
}

func TestServedPorts_PortAddedWhileControllerIsDown(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, restart func(...func())) {
		w.setPortAnswers(81, false)
		restart(func() { w.change("web", addPort81) })
		w.wantWithoutMembers("a spare port", false)
	})
}

func TestServedPorts_RecreatedListenerHasServed(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, _ func(...func())) {
		w.setPortAnswers(80, false)
		w.cloud.DeleteLoadBalancerPart(w.balancer("web").Listeners[0].ID)
		w.wantWithoutMembers("the listener is recreated", true)
	})
}

func TestServedPorts_MemberStatusUnreadable(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, _ func(...func())) {
		w.setPortAnswers(81, false)
		w.change("web", addPort81)
		w.cloud.AddFault(simulator.Fault{Match: "GET */status", Status: 403})
		w.wantWithoutMembers("either port may be down", true)
	})
}

func TestServedPorts_ErrorWithoutFailingMember(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, _ func(...func())) {
		w.change("web", addPort81)
		pass(5 * time.Minute)
		w.cloud.SetLoadBalancerOperatingStatus(w.balancer("web").ID, "ERROR")
		w.wantWithoutMembers("either port may be down", true)
	})
}

func TestServedPorts_NewServiceWithSparePort(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, _ func(...func())) {
		w.delete("web")
		pass(5 * time.Minute)
		w.setPortAnswers(80, false)
		w.service("web", selectWebPods, tcp(80), tcp(81))
		pass(5 * time.Minute)
		w.wantWithoutMembers("a port that served only in the deleted Service", false)
		w.setPortAnswers(81, false)
		w.wantWithoutMembers("the port that has served stops", true)
	})
}

func TestServedPorts_WakeFromZeroDuringRestart(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, restart func(...func())) {
		w.pods("web")
		pass(5 * time.Minute)
		restart(func() { w.addPendingPod("web") })
		w.wantWithoutMembers("the first pod is Pending", false)
		w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		pass(5 * time.Minute)
		w.wantAllPortsServed()
	})
}

func TestServedPorts_PendingPodsAcrossRestart(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, restart func(...func())) {
		w.addPendingPod("web")
		w.pods("web")
		w.wantWithoutMembers("all pods are Pending", true)
		restart()
		w.wantWithoutMembers("after a restart", true)
	})
}

// The replacement of a pod is created after its deletion, and a check can fall in between.
func TestServedPorts_OneCheckWithoutPods(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, _ func(...func())) {
		w.dropPodsForOneCheck()
		w.addPendingPod("web")
		w.wantWithoutMembers("the replacement is Pending", true)
	})
}

func TestServedPorts_LostLoadBalancerAcrossRestart(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, restart func(...func())) {
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(10 * time.Minute)
		restart()
		w.wantNotServing("web", "Missing")
	})
}

func TestServedPorts_InvalidService(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, restart func(...func())) {
		w.change("web", annotate("port.443.protocol", "http"))
		w.setPortAnswers(80, false)
		w.wantWithoutMembers("the port stops", true)
		w.wantCondition("web", "False Invalid", "")
		restart()
		w.wantWithoutMembers("after a restart", true)
	})
}

// Two short gaps with a healthy time in between are not a scale to zero.
func TestServedPorts_SeparateChecksWithoutPods(t *testing.T) {
	withRestarts(t, nil, func(w *fixture, _ func(...func())) {
		w.dropPodsForOneCheck()
		w.pods("web", "10.244.0.5")
		pass(10 * time.Minute)
		w.dropPodsForOneCheck()
		w.addPendingPod("web")
		w.wantWithoutMembers("the replacement is Pending", true)
	})
}

// dropPodsForOneCheck removes the endpoints of the Service web, and returns when the controller has looked for its pods.
func (f *fixture) dropPodsForOneCheck() {
	f.pods("web")
	for before := f.countLists("pods"); f.countLists("pods") == before; {
		pass(time.Second)
	}
}

func TestServedPorts_HealthyNewServiceHasNoCondition(t *testing.T) {
	life(t, 2, withMonitor, nil, func(_ *testing.T, w *fixture, _ *process) {
		for range 30 {
			w.wantAllPortsServed()
			pass(10 * time.Second)
		}
	})
}

func TestServedPorts_LoadBalancerDeletedWhileControllerIsDown(t *testing.T) {
	withRestarts(t, withMonitor, func(w *fixture, restart func(...func())) {
		w.setPortAnswers(80, false)
		restart(func() { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) })
		pass(3 * time.Minute)
		w.wantWithoutMembers("the load balancer is recreated", true)
	})
}
