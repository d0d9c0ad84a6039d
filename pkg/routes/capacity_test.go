package routes_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// A router with room for 30 routes serves 15 dual-stack nodes, however many wait at once.
func TestLimit_WholeNodes(t *testing.T) {
	for _, c := range []struct{ first, all int }{{0, 16}, {0, 20}, {0, 30}, {10, 20}} {
		t.Run(fmt.Sprintf("%d then %d", c.first, c.all), func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron, dualStack, maxRoutes(30))
				w.join(0, c.first)
				p := w.start()
				defer p.end()
				pass(time.Minute)
				w.join(c.first, c.all)
				pass(time.Minute)
				w.wantOpenNodes(15)
			})
		})
	}
}

func (c *cluster) wantOpenNodes(want int) {
	c.t.Helper()
	open := slices.DeleteFunc(c.nodes(), func(node v1.Node) bool { return networkUnavailable(&node) != v1.ConditionFalse })
	if len(open) != want {
		c.t.Errorf("%d nodes take pods, with %d routes on the router; want %d", len(open), len(c.cloud.Router(c.cloud.RouterID).Routes), want)
	}
}

// The router is full of IPv4 routes, so no node has ever opened.
func TestLimit_HalvesRegrouped(t *testing.T) {
	for name, limit := range map[string]clusterOption{
		"max_routes": maxRoutes(7),
		"quota":      func(_ *cluster, o *simulator.Options) { o.RouterRouteQuota = 7 },
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron, dualStack, limit)
				w.join(0, 7)
				for i := range 7 {
					w.appendRoutes(route(w.podCIDRs(i)[0], w.addressOf(nodeName(i), false)))
				}
				defer w.start().end()
				pass(time.Minute)
				w.wantOpenNodes(3)
				w.cloud.ResetCalls()
				pass(11 * time.Minute)
				atMost(t, "router writes at rest", w.routerWrites(), 2)
				w.leave(0, 1, true)
				pass(time.Minute)
				w.wantOpenNodes(3)
			})
		})
	}
}

// Nodes that were open may have pods: they keep the routes that they have, and get lost ones back first.
func TestLimit_OpenNodesFirst(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack, maxRoutes(4))
		w.join(2, 4)
		defer w.start().end()
		pass(time.Minute)
		w.join(0, 2)
		halves := sortRoutesByNodePriority(w.cloud.Router(w.cloud.RouterID).Routes)[:2]
		w.cloud.SetRoutes(w.cloud.RouterID, halves)
		w.appendRoutes(route("192.168.8.0/24", "10.0.0.77"), route("192.168.9.0/24", "10.0.0.77"))
		pass(2 * time.Minute)
		if got := sortRoutesByNodePriority(w.cloud.Router(w.cloud.RouterID).Routes)[:2]; !slices.Equal(got, halves) {
			t.Errorf("got routes %v, want %v", got, halves)
		}
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		pass(time.Minute)
		w.wantNetworkOf(2, v1.ConditionFalse)
		w.wantNetworkOf(3, v1.ConditionFalse)
	})
}
