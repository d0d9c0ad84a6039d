package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

func portRange(first, count int32) (ports []v1.ServicePort) {
	for i := range count {
		ports = append(ports, tcp(first+i))
	}
	return ports
}

// newHeartbeatFixture fails the test if an amphora cannot send its heartbeat after any write.
func newHeartbeatFixture(t *testing.T, nodes int) *fixture {
	t.Helper()
	w := newFixture(t, nodes)
	w.afterEachWrite(func(r *http.Request) {
		for _, b := range w.cloud.LoadBalancers() {
			if !w.cloud.HeartbeatFits(b.ID) {
				t.Errorf("after %s %s: the heartbeat of %s is too large", r.Method, r.URL.Path, b.Name)
			}
		}
	})
	return w
}

func TestHeartbeat_LocalPolicyPutsPodsFirst(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newHeartbeatFixture(t, 300)
		w.placePods("web", readyOn(7))
		p := w.start()
		defer p.end()
		w.service("web", local, portRange(2000, 8)...)
		pass(3 * time.Minute)
		if w.wantMemberCount("8 ports", 300); p.heard(spec.TooManyMembers) {
			t.Error("got a warning although all nodes fit")
		}

		w.change("web", func(s *v1.Service) { s.Spec.Ports = portRange(1996, 12) })
		pass(10 * time.Minute)
		others := w.otherNodes(w.wantMemberCount("12 ports", 221))
		if !p.heard(spec.TooManyMembers) || slices.Contains(others, 7) {
			t.Errorf("the nodes %v are left out; want a warning, and not the node with the pod", others)
		}

		w.placePods("web", readyOn(7), startingOn(others[0]))
		pass(40 * time.Second)
		if members := w.wantMemberCount("a pod starts", 221); !slices.Contains(members, others[0]) || !slices.Contains(members, 7) {
			t.Errorf("got the members %v, want 7 and %d among them", members, others[0])
		}
		w.cloud.ResetCalls()
		w.join(300)
		pass(2 * time.Minute)
		w.wantWrites("a node joins", 0)
	})
}

func TestHeartbeat_SharedBalancer(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newHeartbeatFixture(t, 300)
		defer w.start().end()
		w.service("web", local, portRange(2000, 10)...)
		pass(3 * time.Minute)
		w.share("api", nil, portRange(3000, 12)...)
		pass(20 * time.Minute)
		for _, pool := range w.balancer("web").Pools {
			if want := map[bool]int{true: 25, false: 231}[strings.HasSuffix(pool.Name, "_api")]; len(pool.Members) != want {
				t.Errorf("pool %s has %d members, want %d", pool.Name, len(pool.Members), want)
			}
		}
	})
}

func TestHeartbeat_PodsWithoutRoomDoNotWait(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newHeartbeatFixture(t, 1)
		for i := range 52 {
			w.addPod(fmt.Sprint("web-", i), fmt.Sprint("10.244.0.", i+2), readiness.Gate)
		}
		p := w.start()
		defer p.end()
		w.service("web", func(s *v1.Service) {
			servesWeb(s)
			// The slice has one unnamed port, which stands for all.
			s.Spec.Ports = lists.Map(portRange(2000, 50), func(p v1.ServicePort) v1.ServicePort { p.Name, p.NodePort = "", 0; return p })
		})
		w.within(10*time.Minute, "all pods are ready", func() bool { return len(w.kubernetesFollows()) == 52 })
		pass(5 * time.Minute)
		sizes := lists.Unique(lists.Map(w.balancer("web").Pools, func(p simulator.PoolState) int { return len(p.Members) }))
		if !slices.Equal(sizes, []int{49}) || !p.heard(spec.TooManyMembers) {
			t.Errorf("the pools have %v members; want 49 and a warning", sizes)
		}
	})
}
