package inventory_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// create makes a load balancer over the API, which is PENDING_CREATE then.
func (f *fixture) create(name string) string {
	f.t.Helper()
	created, err := f.client.CreateLoadBalancer(f.t.Context(), tree.Balancer{Name: name, VIP: tree.VIP{SubnetID: f.cloud.Nodes.SubnetIDs[0]}})
	if err != nil {
		f.t.Fatal(err)
	}
	return created.ID
}

func TestAwait_OnePollerForAll(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 75 * time.Second, Delete: 5 * time.Second})
		var ids []string
		for i := range 20 {
			ids = append(ids, w.create(fmt.Sprint(i)))
		}
		w.cloud.ResetCalls()
		polls := []int{}
		for range 2 {
			var all sync.WaitGroup
			for _, id := range ids {
				all.Go(func() {
					b, err := w.Await(t.Context(), id, inventory.Create)
					if err != nil || b != tree.Active {
						t.Errorf("got %+v, %v", b, err)
					}
				})
			}
			all.Wait()
			polls = append(polls, len(w.cloud.Calls()))
			ids = []string{w.create("late"), w.create("later")}
			w.cloud.ResetCalls()
		}
		if polls[0] > 20 || polls[1] > 10 {
			t.Errorf("got %v polls: want few for 20 load balancers, and fewer once it is known how long one takes", polls)
		}
		synctest.Wait()
	})
}

func TestAwait_Ends(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		gone := w.create("gone")
		w.cloud.DeleteLoadBalancer(gone)
		if b, err := w.Await(t.Context(), gone, inventory.Delete); err != nil || b != tree.Deleted {
			t.Errorf("a load balancer that is gone: got %v", err)
		}

		failed := w.create("failed")
		w.cloud.SetLoadBalancerStatus(failed, "ERROR")
		if b, err := w.Await(t.Context(), failed, inventory.Create); err != nil || b != tree.Failed {
			t.Errorf("one in ERROR: got %+v, %v", b, err)
		}

		stuck := w.create("stuck")
		w.cloud.SetLoadBalancerStatus(stuck, "PENDING_UPDATE")
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers*", Status: 503, Times: 12})
		slow := w.create("slow")
		if b, err := w.Await(t.Context(), slow, inventory.Create); err != nil || b != tree.Active {
			t.Errorf("polls that fail for a while: got %+v, %v", b, err)
		}

		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers*", Status: 403, Times: 1})
		if _, err := w.Await(t.Context(), stuck, inventory.Create); !errors.Is(err, cloud.ErrDenied) {
			t.Errorf("polls that are denied: got %v", err)
		}
	})
}

// A load balancer that a poll misses is looked up again by its ID, unless this process has deleted it.
func TestBalancers_AfterPollFindsNone(t *testing.T) {
	for kind, want := range map[inventory.Work]int{inventory.Delete: 0, inventory.Change: 1} {
		withFixture(t, func(t *testing.T, w *fixture) {
			began, id := time.Now(), w.add().ID
			w.read(id)
			w.cloud.DeleteLoadBalancer(id)
			must(w.Await(t.Context(), id, kind))
			w.cloud.ResetCalls()
			if all := must(w.Balancers(t.Context(), began, tag, id)); len(all) > 0 || w.cloud.Count("*") != want {
				t.Errorf("after a %s: got %d load balancers with %d calls, want none with %d", kind, len(all), w.cloud.Count("*"), want)
			}

			must(w.FloatingIPs.Since(t.Context(), began))
			time.Sleep(time.Minute)
			w.find(id, "")
			must(w.FloatingIPs.Since(t.Context(), began))
			if got := w.cloud.Count("*/floatingips"); got != 1+want {
				t.Errorf("after a %s: got %d lists of floating IPs, want %d", kind, got, 1+want)
			}
		})
	}
}
