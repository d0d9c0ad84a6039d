package loadbalancer_test

import (
	"fmt"
	"net/http"
	"runtime"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	kuberuntime "k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// largeCluster returns a running cluster with Services of two ports. It drops the framework's events, which would be a
// third of the work.
func largeCluster(t *testing.T, nodes, services int) (*fixture, *process) {
	w := newFixture(t, nodes, allNodesAsMembers, on("198.18.0.0/16"))
	w.kube.PrependReactor("*", "events", func(kubetesting.Action) (bool, kuberuntime.Object, error) { return true, &v1.Event{}, nil })
	p := w.start()
	for i := range services {
		w.service(fmt.Sprint("web-", i), nil, tcp(80), tcp(443))
	}
	pass(time.Duration(services) * time.Second / 4)
	w.settle(5 * time.Minute)
	pass(time.Minute)
	return w, p
}

// within lets time go by until something holds, and fails if that takes longer than the limit.
func (f *fixture) within(limit time.Duration, what string, holds func() bool) {
	f.t.Helper()
	began := time.Now()
	for !holds() && time.Since(began) < limit+time.Minute {
		pass(100 * time.Millisecond)
	}
	f.t.Logf("%s: %v", what, time.Since(began))
	if time.Since(began) > limit {
		f.t.Errorf("%s: want at most %v", what, limit)
	}
}

func (f *fixture) hasOneMember(name string) bool {
	b := f.cloud.LoadBalancer(f.get(name).Annotations[idKey])
	return b.ProvisioningStatus == "ACTIVE" && len(b.Pools[0].Members) == 1
}

func (f *fixture) showsAnAddress(name string) bool {
	return len(f.get(name).Status.LoadBalancer.Ingress) > 0
}

// Replacing a node changes nodes and pods at once.
func TestWaiting_PodsGoBeforeNodes(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		const direct = 8
		w, p := largeCluster(t, 2, 300)
		defer p.end()
		for i := range direct {
			w.pods(fmt.Sprint("direct-", i), "10.244.0.2", "10.244.1.2")
			w.service(fmt.Sprint("direct-", i), withoutNodePorts)
		}
		pass(time.Minute)

		w.join(2)
		pass(2 * time.Second)
		for i := range direct {
			w.pods(fmt.Sprint("direct-", i), "10.244.1.2")
		}
		w.within(5*time.Second, "pods change while a node joins 300 Services", func() bool {
			for i := range direct {
				if !w.hasOneMember(fmt.Sprint("direct-", i)) {
					return false
				}
			}
			return true
		})
	})
}

func TestWaiting_NewServiceGoesBeforeNodes(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		w, p := largeCluster(t, 2, 500)
		defer p.end()
		w.join(2)
		pass(2 * time.Second)
		w.service("new", nil, tcp(80), tcp(443))
		w.within(25*time.Second, "a new Service while a node joins 500", func() bool { return w.showsAnAddress("new") })
	})
}

// More load balancers hang than the controller and the framework have workers.
func TestWaiting_HangingHoldNoOther(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w, p := largeCluster(t, 2, 0)
		defer p.end()
		w.pods("web", "10.244.0.2", "10.244.1.2")
		w.service("web", withoutNodePorts)
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 15 * time.Minute, Update: 2 * time.Second})
		for i := range 130 {
			w.service(fmt.Sprint("slow-", i), nil)
			pass(100 * time.Millisecond)
		}
		pass(30 * time.Second)

		w.pods("web", "10.244.1.2")
		w.within(3*time.Second, "a pod changes while 130 load balancers hang", func() bool { return w.hasOneMember("web") })

		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second})
		w.service("new", nil)
		w.within(25*time.Second, "a new Service while 130 load balancers hang", func() bool { return w.showsAnAddress("new") })

		pass(5 * time.Minute)
		w.cloud.ResetCalls()
		pass(5 * time.Minute)
		if got := len(w.calls()); got > 70 {
			t.Errorf("five minutes of waiting: got %d calls, want at most 70", got)
		}
		pass(5 * time.Minute)
		w.settle(time.Minute) // also the Services for which the framework has stopped waiting
	})
}

// A Service that is being deleted waits for its load balancer. Another one asks for its floating IP.
func TestWaiting_HoldsNoAddress(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID})
		ask := func(s *v1.Service) { s.Spec.LoadBalancerIP = ip.Address }
		w.service("old", ask)
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerStatus(w.balancer("old").ID, "PENDING_UPDATE")
		pass(2 * time.Minute)
		w.delete("old")
		pass(2 * time.Minute)
		client, _ := w.client()
		if _, err := client.UpdateFloatingIP(t.Context(), ip.ID, &tree.VIP{}, nil); err != nil {
			t.Fatal(err)
		}
		w.service("new", ask, tcp(81))
		w.within(30*time.Second, "the address moves", func() bool { return w.showsAnAddress("new") })
	})
}

func TestWaiting_EndsWithAnEdit(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: time.Hour})
		w.join(2)
		pass(10 * time.Second)
		w.change("web", internal)
		w.within(10*time.Second, "the floating IP goes", func() bool { return !w.publicPort(80) })
	})
}

func TestWaiting_FewerWritesAfterProjectBusy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := largeCluster(t, 30, 5)
		defer p.end()
		w.cloud.SetProjectLock(1)
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: time.Second})
		for i, most := range []int{4, 0} {
			w.cloud.ResetCalls()
			w.join(30 + i)
			pass(30 * time.Second)
			refused := 0
			for _, call := range w.cloud.Calls() {
				if call.Status == http.StatusServiceUnavailable {
					refused++
				}
			}
			t.Logf("node %d: %d calls, %d refused", i+1, len(w.calls()), refused)
			if refused > most {
				t.Errorf("node %d: want at most %d refused writes", i+1, most)
			}
			for s := range 5 {
				if flaw := w.flaw(fmt.Sprint("web-", s)); flaw != "" {
					t.Error(flaw)
				}
			}
		}
	})
}

// Allocated memory stands for processor time, and does not depend on the machine. Both include the simulator.
func TestRest_GrowsWithTheServices(t *testing.T) {
	skip.Large(t)
	var allocated []uint64
	for _, services := range []int{100, 1000} {
		inBubble(t, func(t *testing.T) {
			_, p := largeCluster(t, 3, services)
			defer p.end()
			runtime.GC()
			bytesBefore, timeBefore := used(t)
			pass(9 * time.Minute)
			bytes, took := used(t)
			t.Logf("%d Services, a minute at rest: %v of processor time, %d KiB", services, (took-timeBefore)/9, (bytes-bytesBefore)/9>>10)
			allocated = append(allocated, bytes-bytesBefore)
		})
	}
	if allocated[1] > 13*allocated[0] {
		t.Errorf("ten times the Services cost %d times as much", allocated[1]/allocated[0])
	}
}

// used returns the bytes that the process has allocated, and its processor time.
func used(t *testing.T) (uint64, time.Duration) {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return memory.TotalAlloc, time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
