package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/testing/kubetest"
)

func TestShutOffNode_Drained(t *testing.T) {
	const shutOff, removing = cloudproviderapi.TaintNodeShutdown, "karpenter.sh/disrupted"
	steps := []struct {
		name   string
		change func(*fixture)
		want   []int
	}{
		{"a node is unreachable", func(w *fixture) { w.setTaints(0, v1.TaintNodeUnreachable) }, []int{0, 1, 2}},
		{"its server is shut off", func(w *fixture) { w.setTaints(0, v1.TaintNodeUnreachable, shutOff) }, []int{1, 2}},
		{"all others are being removed", func(w *fixture) { w.setTaints(1, removing); w.setTaints(2, removing) }, []int{1, 2}},
		{"one of these is shut off", func(w *fixture) { w.setTaints(1, removing, shutOff) }, []int{2}},
		{"all are shut off", func(w *fixture) { w.setTaints(2, shutOff) }, []int{0, 1, 2}},
		{"one starts", func(w *fixture) { w.setTaints(0) }, []int{0}},
		{"all start", func(w *fixture) { w.setTaints(1); w.setTaints(2) }, []int{0, 1, 2}},
	}
	for _, provider := range []string{"amphora", "ovn"} {
		for policy, set := range map[string]func(*v1.Service){"Cluster": nil, "Local": local} {
			t.Run(provider+"/"+policy, func(t *testing.T) {
				life(t, 3, []string{"lb-provider=" + provider}, set, func(t *testing.T, w *fixture, _ *process) {
					for _, step := range steps {
						step.change(w)
						pass(25 * time.Second) // The amphora's next heartbeat is noticed within 20 seconds.
						got := slices.DeleteFunc([]int{0, 1, 2}, func(node int) bool { return w.poolsThatUse(node) == 0 })
						if !slices.Equal(got, step.want) {
							t.Errorf("%s: nodes %v get new connections, want %v", step.name, got, step.want)
						}
					}
				})
			})
		}
	}
}

// A compute host stops with a node and the amphora. Octavia fails the amphora over after a minute, unless it is locked.
func TestShutOffNode_DoesNotBlockFailover(t *testing.T) {
	taint := func(key string) func(*fixture) {
		return func(w *fixture) { w.setTaints(0, v1.TaintNodeUnreachable, key) }
	}
	for name, tt := range map[string]struct {
		conf []string
		// after is when the cluster notices.
		after  time.Duration
		notice func(*fixture)
	}{
		"with a monitor":       {conf: monitored, after: 50 * time.Second, notice: taint(cloudproviderapi.TaintNodeShutdown)},
		"without one":          {after: 50 * time.Second, notice: taint(cloudproviderapi.TaintNodeShutdown)},
		"a graceful shutdown":  {after: 5 * time.Second, notice: taint(cloudproviderapi.TaintNodeShutdown)},
		"it is out of service": {after: 50 * time.Second, notice: taint(v1.TaintNodeOutOfService)},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 3, tt.conf, nil, func(t *testing.T, w *fixture, _ *process) {
				id := w.stopAmphora()
				pass(tt.after)
				tt.notice(w)
				pass(3*time.Minute - tt.after)
				if w.wantServedAt(w.shows("web"), "web"); !w.exists(id) || w.poolsThatUse(0) != 0 {
					t.Errorf("want the node drained from the same load balancer, after:\n%s", strings.Join(w.writes(), "\n"))
				}
			})
		})
	}
}

// stopAmphora stops that of the Service web in a cloud with a health manager, and returns the load balancer's ID.
func (f *fixture) stopAmphora() string {
	id := f.balancer("web").ID
	f.cloud.StartHealthManager()
	f.cloud.SetLoadBalancerPace(stockPace)
	f.cloud.KillAmphora(id)
	return id
}

func TestShutOffNode_PodsLeaveAfterFailover(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.pods("web", "10.244.0.2", "10.244.1.2")
		w.service("web", withoutNodePorts)
		defer w.start().end()
		w.settle(time.Minute)
		id := w.stopAmphora()
		pass(50 * time.Second)
		w.changeNode(0, func(n *v1.Node) {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionUnknown}}
		})
		kubetest.Update(t, w.kube.DiscoveryV1().EndpointSlices("shop"), "web-1", func(s *discovery.EndpointSlice) {
			s.Endpoints[0].NodeName, s.Endpoints[0].Conditions = new(nodeName(0)), discovery.EndpointConditions{Ready: new(false), Serving: new(false)}
		})
		pass(130 * time.Second)
		if b := w.cloud.ServedLoadBalancer(id); len(b.Pools) != 1 || len(b.Pools[0].Members) != 1 {
			t.Errorf("got %+v, want one member after a failover", b)
		}
	})
}

// Without traffic, nothing shows that the amphora runs.
func TestShutOffNode_IdleLoadBalancer(t *testing.T) {
	shutOff := func(w *fixture) { w.setTaints(0, cloudproviderapi.TaintNodeShutdown) }
	for name, tt := range map[string]struct {
		change func(*fixture)
		within time.Duration
	}{
		"a node is shut off":         {shutOff, 80 * time.Second},
		"and another one joins":      {func(w *fixture) { shutOff(w); w.join(3) }, 5 * time.Second},
		"and another one is removed": {func(w *fixture) { shutOff(w); w.leave(1) }, 5 * time.Second},
		"and the Service is edited":  {func(w *fixture) { shutOff(w); w.change("web", restrictClients) }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 3, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				w.cloud.SetLoadBalancerIdle(w.balancer("web").ID, true)
				tt.change(w)
				if pass(tt.within); w.poolsThatUse(0) != 0 || w.cloud.Count("GET /v2/lbaas/loadbalancers/*/stats") > 6 {
					t.Errorf("want the node drained after a few reads:\n%s", strings.Join(w.calls(), "\n"))
				}
			})
		})
	}
}
