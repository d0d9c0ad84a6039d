package inventory_test

import (
	"sync"
	"testing"
	"time"

	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// createWithMember creates a load balancer with a listener, a pool and a member, and tells the inventory.
func (f *fixture) createWithMember(provider string) tree.Balancer {
	pool := &tree.Pool{
		Name: "pool", Protocol: tree.TCP, Settings: tree.PoolSettings{Method: new("SOURCE_IP_PORT")},
		Members: []tree.Member{{Target: tree.Target{Address: "10.0.9.1", Port: 30080}}},
	}
	if provider != tree.OVN {
		pool.Settings.Method = new("ROUND_ROBIN")
	}
	b := must(f.client.CreateLoadBalancer(f.t.Context(), tree.Balancer{
		Provider: provider, VIP: tree.VIP{SubnetID: f.cloud.Nodes.SubnetIDs[0]}, Listeners: []tree.Listener{{Protocol: tree.TCP, Port: 80, Pool: pool}},
	}))
	f.Created(b)
	return b
}

// A write in the second of the first read leaves updated_at unchanged, so only the repeated read finds it.
func TestWithParts_NewBalancerIsReadAtOnceAndAgain(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 100 * time.Millisecond})
		b := w.createWithMember(tree.OVN)
		member := b.Listeners[0].Pool.Members[0].ID
		must(w.Await(t.Context(), b.ID, inventory.Create))
		time.Sleep(time.Until(time.Now().Add(time.Second).Truncate(time.Second)))
		w.cloud.EditLoadBalancer(member, attributes{"weight": 2})

		began := time.Now()
		first := w.read(b.ID)
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Fatalf("the first read took %v, want no wait", took)
		}
		w.cloud.EditLoadBalancer(member, attributes{"weight": 3})
		if w.read(b.ID).UpdatedAt != first.UpdatedAt || w.cloud.Count("*/listeners") != 1 {
			t.Fatal("want the same updated_at, and the first read from the cache")
		}
		for range 3 {
			w.ExpireProvisionalReads()
			if got, reads := w.weight(b.ID), w.cloud.Count("*/listeners"); got != 3 || reads != 2 {
				t.Errorf("got the weight %d after %d reads, want 3 after 2", got, reads)
			}
		}
	})
}

func TestWithParts_ReadsOfNewBalancers(t *testing.T) {
	for balancers, want := range map[int]int{1: 2, 20: 1} {
		withFixture(t, func(t *testing.T, w *fixture) {
			w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond}) // All become ACTIVE together.
			var ids []string
			for range balancers {
				ids = append(ids, w.createWithMember("amphora").ID)
			}
			forAll := func(do func(id string)) {
				var all sync.WaitGroup
				for _, id := range ids {
					all.Go(func() { do(id) })
				}
				all.Wait()
			}
			forAll(func(id string) { must(w.Await(t.Context(), id, inventory.Create)) })
			for range 3 {
				forAll(func(id string) { w.read(id) })
				time.Sleep(time.Minute)
				w.ExpireProvisionalReads()
			}
			if got, members := w.cloud.Count("*/listeners"), w.cloud.Count("*/members"); got != want || members > 0 {
				t.Errorf("%d load balancers: got %d reads of listeners and %d of members, want %d and 0", balancers, got, members, want)
			}
		})
	}
}

func TestAwaitParts_NewBalancerIsPolledAtOnce(t *testing.T) {
	for balancers, wantAtOnce := range map[int]bool{1: true, 2: false} {
		withFixture(t, func(t *testing.T, w *fixture) {
			var b tree.Balancer
			for range balancers {
				b = w.createWithMember(tree.OVN)
			}
			time.Sleep(time.Minute)
			began := time.Now()
			w.AwaitParts(t.Context(), &b, began)
			if took := time.Since(began); (took < time.Second) != wantAtOnce {
				t.Errorf("%d load balancers: waited %v", balancers, took)
			}
		})
	}
}

// A caller that waits again for a slow creation does not start over with short intervals. A later change does.
func TestAwait_CountsFromTheCreation(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 5 * time.Minute})
		b := w.createWithMember("amphora")
		time.Sleep(4 * time.Minute)
		w.cloud.ResetCalls()
		if must(w.Await(t.Context(), b.ID, inventory.Unknown)); w.cloud.Count("*") > 10 {
			t.Errorf("got %d polls in the last minute, want at most 10", w.cloud.Count("*"))
		}

		w.cloud.SetLoadBalancerStatus(b.ID, "PENDING_UPDATE")
		began := time.Now()
		time.AfterFunc(time.Second, func() { w.cloud.SetLoadBalancerStatus(b.ID, "ACTIVE") })
		if must(w.Await(t.Context(), b.ID, inventory.Unknown)); time.Since(began) > 2*time.Second {
			t.Errorf("waited %v for a change of one second", time.Since(began))
		}
	})
}
