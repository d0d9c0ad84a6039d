package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	simulator "underlay/sandbox/openstack"
)

// reportableMembers is a number of members that any amphora of the benchmark can report. A larger load balancer may
// have fewer members than the limit allows.
const reportableMembers = 1000

func (c *cluster) join(ctx context.Context) error {
	if err := c.add(ctx, c.settings.joining); err != nil {
		return err
	}
	return c.awaitPools(ctx)
}

// leave deletes the servers of the nodes that are in the most pools, and measures how long they remain members.
func (c *cluster) leave(ctx context.Context) error {
	addresses, memberships := c.nodes.addresses(), c.memberships()
	var names []string
	for i := range c.joined {
		names = append(names, nodeName(i+1))
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(memberships[addresses[b]], memberships[addresses[a]]) })
	names = names[:c.settings.joining]

	stop := c.watchMembers(ctx)
	defer stop()
	for _, name := range names {
		c.left++
		if err := c.Leave(ctx, name); err != nil {
			return err
		}
	}
	if err := c.awaitPools(ctx); err != nil {
		return err
	}
	lastSeen := stop()
	c.departure = &departure{}
	for _, name := range names {
		if seen, found := lastSeen[addresses[name]]; found {
			c.departure.Members++
			c.departure.Seconds = max(c.departure.Seconds, seen.Sub(c.nodes.deletedAt(name)).Seconds())
		}
	}
	return nil
}

// watchMembers samples the pools twice a second. stop returns when each address was last seen as a member.
func (c *cluster) watchMembers(ctx context.Context) (stop func() map[string]time.Time) {
	ctx, cancel := context.WithCancel(ctx)
	lastSeen := map[string]time.Time{}
	var watching sync.WaitGroup
	watching.Go(func() {
		wait.UntilWithContext(ctx, func(context.Context) {
			for address := range c.memberships() {
				lastSeen[address] = time.Now()
			}
		}, pollInterval)
	})
	return func() map[string]time.Time {
		cancel()
		watching.Wait()
		return lastSeen
	}
}

// balancers returns the load balancers of the Services.
func (c *cluster) balancers() []simulator.LoadBalancerState {
	return slices.DeleteFunc(c.Cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return !strings.HasPrefix(b.Name, "kube_service_") })
}

// memberships returns the number of pools that have each address.
func (c *cluster) memberships() map[string]int {
	pools := map[string]int{}
	for _, b := range c.balancers() {
		for _, pool := range b.Pools {
			for _, m := range pool.Members {
				pools[m.Address]++
			}
		}
	}
	return pools
}

// awaitPools waits until all nodes are routed, and every pool has enough members and none whose node has left.
func (c *cluster) awaitPools(ctx context.Context) error {
	if err := c.settle(ctx); err != nil {
		return err
	}
	c.say("the routes are right")
	exists := map[string]bool{}
	for _, address := range c.nodes.addresses() {
		exists[address] = true
	}
	enough := min(len(exists), cmp.Or(c.settings.memberNodes, maxNodes), reportableMembers/c.settings.ports)
	incomplete := func(pool simulator.PoolState) bool {
		return len(pool.Members) < enough || slices.ContainsFunc(pool.Members, func(m simulator.MemberState) bool { return !exists[m.Address] })
	}
	return until(ctx, fmt.Sprintf("every pool has %d nodes or more, and none that has left", enough), func(context.Context) (bool, error) {
		return !slices.ContainsFunc(c.balancers(), func(b simulator.LoadBalancerState) bool {
			return b.ProvisioningStatus != "ACTIVE" || slices.ContainsFunc(b.Pools, incomplete)
		}), nil
	})
}
