package health

import (
	"time"

	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

// This file uses statistics to detect whether a load balancer works. The operating status cannot show that: it reflects
// the amphora's last heartbeat, however old, so a dead amphora stays ONLINE. Heartbeats also update the statistics,
// even while the load balancer is in ERROR. Changing statistics therefore prove that the amphora is alive and has
// clients (octavia/amphorae/drivers/health/heartbeat_udp.py, update_stats).

const (
	// GracePeriod is how long to wait before concluding that a load balancer has no traffic, or that its statistics are
	// unreadable.
	GracePeriod = 5 * time.Minute
	// busyGracePeriod is how long to wait, instead of GracePeriod, before concluding that the statistics are unreadable
	// if the load balancer had traffic when they were last read.
	busyGracePeriod = 12 * time.Minute
	// statisticsPeriod is the minimum time between two reads of the statistics. It spans several updates, which an
	// amphora sends every ten seconds by default.
	statisticsPeriod = 30 * time.Second
)

// trafficWatch tracks the statistics of one load balancer over time. The zero value is ready to use.
type trafficWatch struct {
	result   repair.Traffic
	lastRead time.Time
	// lastStatistics are the latest statistics. quietSince is when the statistics last showed traffic or, if they never
	// did, when they were first read.
	lastStatistics tree.Statistics
	quietSince     time.Time
	// failingSince is when reads of the statistics began to fail. It is zero if the latest read succeeded.
	failingSince time.Time
}

func (w *trafficWatch) recordStatistics(stats tree.Statistics) {
	switch quiet := time.Since(w.quietSince); {
	case w.quietSince.IsZero():
		w.result, w.quietSince = repair.Unknown, time.Now()
	case stats.ShowTraffic(w.lastStatistics):
		w.result, w.quietSince = repair.Flowing, time.Now()
	case quiet >= GracePeriod:
		w.result = repair.LongIdle
	case quiet >= statisticsPeriod && w.result != repair.Flowing:
		w.result = repair.BrieflyIdle
	}
	w.lastStatistics, w.failingSince = stats, time.Time{}
}

// recordReadFailure records that the statistics could not be read. The previous result stays valid for a grace period,
// and then becomes repair.Unreadable. A result of repair.LongIdle gets no grace period: it justifies replacing the load
// balancer, and clients might have returned since the last successful read.
func (w *trafficWatch) recordReadFailure() {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	limit := GracePeriod
	if w.result == repair.Flowing {
		limit = busyGracePeriod
	}
	if w.result == repair.LongIdle || time.Since(w.failingSince) >= limit {
		w.result = repair.Unreadable
	}
}

// Traffic classifies the load balancer's client activity according to its statistics, which it fetches by calling read.
// Unless fresh is true, it calls read at most once per statisticsPeriod, and returns the previous result in between.
func (t *Tracker) Traffic(b *tree.Balancer, fresh bool, read func() (tree.Statistics, error)) repair.Traffic {
	var result repair.Traffic
	t.updateState(b.ID, func(e *balancerState) {
		result = e.traffic.result
		if fresh = fresh || time.Since(e.traffic.lastRead) >= statisticsPeriod; fresh {
			e.traffic.lastRead = time.Now()
		}
	})
	if fresh {
		stats, err := read()
		t.updateState(b.ID, func(e *balancerState) {
			if err != nil {
				e.traffic.recordReadFailure()
			} else {
				e.traffic.recordStatistics(stats)
			}
			result = e.traffic.result
		})
	}
	// With providers other than amphora, statistics that show no traffic prove nothing: ovn, for example, can report
	// zeros despite traffic.
	if result != repair.Flowing && !tree.IsAmphora(b.Provider) {
		return repair.NotReported
	}
	return result
}
