package loadbalancer_test

import (
	"fmt"
	"testing"
	"time"

	"underlay/internal/lists"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// allNodes makes every node a member of each pool.
var allNodes = annotate("max-member-nodes", "0")

// A load balancer that does not fit into one request needs at most one more change for each port.
func TestLargeRequest_TimeToAddress(t *testing.T) {
	skip.Slow(t)
	const create, change = 75 * time.Second, 2 * time.Second
	for _, size := range []struct{ nodes, ports int }{{30, 25}, {30, 27}, {30, 30}, {30, 50}, {100, 10}, {25, 90}, {3, 150}, {3, 250}, {1000, 2}} {
		t.Run(fmt.Sprintf("%d nodes, %d ports", size.nodes, size.ports), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, size.nodes, allNodesAsMembers)
				w.cloud.SetLatency(simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond})
				w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: create, Update: change})
				defer w.start().end()
				began := time.Now()
				w.service("web", allNodes, ports(size.ports)...)
				w.settle(time.Hour)
				took, most := time.Since(began), create+30*time.Second+time.Duration(size.ports)*(change+time.Second)
				t.Logf("%d nodes, %d ports: the address came after %s and %d writes", size.nodes, size.ports, took, w.acceptedWrites())
				if took > most {
					t.Errorf("the Service got its address after %s, want at most %s", took, most)
				}
				pools := lists.Filter(w.balancer("web").Pools, func(p simulator.PoolState) bool { return len(p.Members) == size.nodes })
				if len(pools) != size.ports {
					t.Errorf("%d of %d pools have all members", len(pools), size.ports)
				}
			})
		})
	}
}

// connectedNodes counts the members that get new connections, for the nodes from first up to end.
func (f *fixture) connectedNodes(first, end int) (count int) {
	addresses := map[string]bool{}
	for i := first; i < end; i++ {
		addresses[f.servers[nodeName(i)].Addresses[0]] = true
	}
	for _, pool := range f.cloud.ServedLoadBalancer(f.balancer("web").ID).Pools {
		for _, m := range pool.Members {
			if addresses[m.Address] && m.Weight > 0 {
				count++
			}
		}
	}
	return count
}

// If the members that stay do not fit into one request, the others are deleted one by one. That must delay neither
// their draining nor later changes.
func TestLargeRequest_DeletedNodesGetNoConnections(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, ports, requestLimit int
		large                      bool
	}{
		"small requests": {nodes: 200, ports: 2, requestLimit: 5000},
		"default limit":  {nodes: 2450, ports: 1, large: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.large {
				skip.Slow(t)
			}
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, c.nodes, allNodesAsMembers, configured("create-monitor=true"))
				if c.requestLimit > 0 {
					w.cloud.SetOctaviaRequestLimit(c.requestLimit)
				}
				defer w.start().end()
				w.service("web", local, ports(c.ports)...)
				w.settle(time.Hour)
				gone := 0
				for round, leaving := range []int{c.nodes / 5, 1, 10} {
					for range leaving {
						w.leave(gone)
						gone++
					}
					w.join(c.nodes + round)
					took := timeUntil(t, func() bool {
						pass(900 * time.Millisecond)
						return w.connectedNodes(0, gone) == 0 && w.connectedNodes(c.nodes+round, c.nodes+round+1) == c.ports
					})
					t.Logf("%d of %d nodes were out of service after %s", leaving, c.nodes, took)
					if took > time.Minute {
						t.Errorf("the pools followed the deletion of %d nodes after %s, want a minute at most", leaving, took)
					}
					pass(10 * time.Second)
					w.wantCondition("web", "True Served", "")
				}
				if c.large {
					return
				}
				pass(time.Duration(gone*c.ports) * 4 * time.Second)
				for _, pool := range w.balancer("web").Pools {
					if want := c.nodes + 3 - gone; len(pool.Members) != want {
						t.Errorf("got %d members in the end, want %d", len(pool.Members), want)
					}
				}
			})
		})
	}
}
