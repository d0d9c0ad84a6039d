package instances_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	"underlay/pkg/instances"
	simulator "underlay/sandbox/openstack"
)

var otherStatuses = []string{
	"REBOOT", "HARD_REBOOT", "RESIZE", "VERIFY_RESIZE", "MIGRATING", "REBUILD", "PAUSED", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED", "RESCUE", "ERROR",
}

func forSeeds(t *testing.T, test func(*testing.T, *rand.Rand)) {
	t.Helper()
	seeds := uint64(30)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func below(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

// checkedWriter compares each write of taints with the true state of the server.
type checkedWriter struct{ *failoverCluster }

func (c checkedWriter) SetTaints(ctx context.Context, node *v1.Node, taints []v1.Taint) error {
	if outOfService(node) == "nodeshutdown" {
		c.Errorf("wrote %v over an operator's taint", taints)
	}
	off := c.status[node] == "SHUTOFF" && time.Since(c.changed[node]) >= grace
	if len(taints) > len(node.Spec.Taints) && (!off || c.inst.FailoverGracePeriod == 0) {
		c.Errorf("tainted %s, which has been %s for %v", node.Name, c.status[node], time.Since(c.changed[node]))
	}
	return c.disks.SetTaints(ctx, node, taints)
}

// Only a server that was off for the whole grace period loses its volumes, and every node returns to service.
func TestFailover_RandomHistories(t *testing.T) {
	skip.Slow(t)
	forSeeds(t, func(t *testing.T, r *rand.Rand) {
		c := newFailoverCluster(t, 1, 6)
		c.writer = checkedWriter{c}
		c.restartWith(grace)
		byHand(nil)(c.workers[2])
		for range 30 {
			node := c.workers[r.IntN(3)]
			switch r.IntN(8) {
			case 0, 1:
				c.set(node, "ACTIVE")
			case 2:
				c.set(node, otherStatuses[r.IntN(len(otherStatuses))])
			case 3:
				c.restartWith(min(grace, grace*time.Duration(r.IntN(4))))
			case 4:
				c.cloud.AddFault(simulator.Fault{Match: "GET /servers*", Kind: simulator.FailBefore, Times: 1 + r.IntN(10)})
			default: // a start that no read sees
				c.set(node, "ACTIVE")
				c.set(node, "SHUTOFF")
			}
			if removed := c.run(below(r, 3*grace/2)); removed != nil {
				t.Fatalf("removed %v", removed)
			}
		}
		for _, node := range c.workers {
			c.set(node, "ACTIVE")
		}
		c.run(3 * period)
		for _, node := range c.workers {
			if outOfService(node) == instances.OutOfServiceValue {
				t.Errorf("%s is Ready and still out of service", node.Name)
			}
		}
		c.cloud.ClearFaults()
		c.restartWith(grace)
		c.set(c.workers[0], "SHUTOFF")
		if c.run(2 * grace); outOfService(c.workers[0]) == "" {
			t.Error("the next failover did not happen")
		}
	})
}

// The workers stop less than a grace period apart and start at any pace. The control plane may stop at any point.
func TestFailover_ClusterShutdown(t *testing.T) {
	forSeeds(t, func(t *testing.T, r *rand.Rand) {
		workers := 2 + r.IntN(5)
		c := newFailoverCluster(t, 3*r.IntN(2), workers)
		controlPlaneStops, controlPlaneStarts := r.IntN(2*workers), r.IntN(workers)
		up := true
		pass := func(long time.Duration) {
			if up {
				c.run(long)
			} else {
				time.Sleep(long)
			}
		}
		for step, n := range r.Perm(workers) {
			up = step < controlPlaneStops
			c.set(c.workers[n], "SHUTOFF")
			pass(below(r, grace))
		}
		pass(3 * grace)
		for step, n := range r.Perm(workers) {
			if step == controlPlaneStarts {
				up = true
				c.restartWith(grace)
			}
			pass(below(r, 3*grace))
			c.set(c.workers[n], "ACTIVE")
		}
		if c.writes != 0 {
			t.Errorf("%d writes of taints, events %v", c.writes, c.events)
		}
	})
}
