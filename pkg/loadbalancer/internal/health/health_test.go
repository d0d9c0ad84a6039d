package health

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

func balancer(status, listener tree.Provisioning) *tree.Balancer {
	return &tree.Balancer{ID: "lb", Provider: "amphora", Provisioning: status, Listeners: []tree.Listener{{Provisioning: listener}}}
}

func TestTraffic(t *testing.T) {
	// Each character is one read, a minute after the last: + new connections, o open ones, . none, ! an error.
	for _, tt := range []struct {
		provider, reads string
		want            repair.Traffic
	}{
		{"amphora", "+", repair.Unknown},
		{"amphora", "..", repair.BrieflyIdle},
		{"amphora", "......", repair.LongIdle},
		{"amphora", ".+....", repair.Flowing},
		{"amphora", ".+.....", repair.LongIdle},
		{"amphora", "......+", repair.Flowing},
		{"amphora", "oooooooo", repair.Flowing},
		{"amphora", "......!", repair.Unreadable},
		{"amphora", "!!!!!", repair.Unknown},
		{"amphora", "!!!!!!", repair.Unreadable},
		{"amphora", "!!!!!!.", repair.Unknown},
		{"amphora", ".+!!!!!!!!", repair.Flowing},
		{"amphora", ".+!!!!!!!!!!!!!", repair.Unreadable},
		{"ovn", "......", repair.NotReported},
		{"f5", "......", repair.NotReported},
		{"f5", ".+", repair.Flowing},
	} {
		synctest.Test(t, func(t *testing.T) {
			var tracker Tracker
			var got repair.Traffic
			var total int64
			for _, read := range tt.reads {
				time.Sleep(time.Minute)
				got = tracker.Traffic(&tree.Balancer{Provider: tt.provider}, false, func() (s tree.Statistics, err error) {
					switch read {
					case '+':
						total++
					case 'o':
						s.Open = 1
					case '!':
						err = errors.New("denied")
					}
					s.Connections = total
					return s, err
				})
			}
			if got != tt.want {
				t.Errorf("%s %s: got %v, want %v", tt.provider, tt.reads, got, tt.want)
			}
		})
	}
}

func TestTracker_FailedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		good, failed := balancer(tree.Active, tree.Active), balancer(tree.Active, tree.Failed)
		want := func(when string, b *tree.Balancer, unresponsive, paused bool) {
			t.Helper()
			if got := tracker.Observe(b); got != (Status{Broken: unresponsive, Unresponsive: unresponsive, Paused: paused, CanFailOver: true, InEffect: good}) {
				t.Errorf("%s: got %+v", when, got)
			}
		}
		tracker.RecordPending("lb", 10*time.Minute)
		want("after a slow success", good, false, false)
		tracker.RecordPending("lb", 3*time.Second)
		want("after a quick failure", failed, false, false)
		tracker.RecordPending("lb", 10*time.Minute)
		want("after a slow failure", failed, true, true)
		time.Sleep(20 * time.Minute)
		want("during the retry", balancer(tree.PendingUpdate, tree.PendingUpdate), true, false)
		tracker.RecordProbe("lb", false)
		want("after a probe has worked", failed, false, false)
		tracker.RecordProbe("lb", true)
		want("when all parts are ACTIVE", good, false, false)

		time.Sleep(probePause)
		tracker.RestoreUnresponsive(failed)
		want("with a replacement of this process", failed, false, false)
		tracker.RecordPending("lb", 3*time.Minute)
		want("while a retry hangs", balancer(tree.PendingUpdate, tree.PendingUpdate), true, false)

		var restarted Tracker
		if restarted.RestoreUnresponsive(failed); !restarted.Observe(failed).Unresponsive {
			t.Error("a restart interrupts the replacement")
		}
	})
}

func TestTracker_Failovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		b := balancer(tree.Failed, tree.Active)
		if tracker.RecordFailover(b, false); tracker.Observe(b).CanFailOver {
			t.Error("a second failover is allowed at once")
		}
		if time.Sleep(failoverPeriod); !tracker.Observe(b).CanFailOver {
			t.Error("no second failover is allowed")
		}
		tracker.RecordFailover(b, true)
		if tracker.Prune(nil); len(tracker.entries) > 0 || tracker.Observe(b).CanFailOver {
			t.Error("want the load balancer forgotten, and the denial remembered")
		}
	})
}

func TestTraffic_UnknownBetweenHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		for range 2 {
			got := tracker.Traffic(balancer(tree.Failed, tree.Active), true, func() (tree.Statistics, error) { return tree.Statistics{}, nil })
			if got != repair.Unknown {
				t.Errorf("got %v, want %v", got, repair.Unknown)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestTracker_SlowIsNotBroken(t *testing.T) {
	ovn := balancer(tree.Active, tree.Failed)
	ovn.Provider = tree.OVN
	for name, b := range map[string]*tree.Balancer{"nothing has failed": balancer(tree.PendingUpdate, tree.PendingUpdate), "ovn has no amphora": ovn} {
		var tracker Tracker
		tracker.RestoreUnresponsive(b)
		tracker.RecordPending(b.ID, 10*time.Minute)
		if got := tracker.Observe(b); got.Broken {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
