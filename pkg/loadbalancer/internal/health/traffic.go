package health

import (
	"time"

	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

// Octavia's operating status reflects the last heartbeat, however old, so a dead amphora stays ONLINE. Statistics are a
// better signal. They also arrive with the heartbeats, even in ERROR, so changing statistics prove that the amphora works
// and has clients (octavia/amphorae/drivers/health/heartbeat_udp.py, update_stats).

const (
	// GracePeriod is how long to wait before concluding that a load balancer has no traffic, or that its statistics are
	// unreadable.
	GracePeriod = 5 * time.Minute
	// busyGracePeriod is how long unreadable statistics are tolerated for a load balancer that last had traffic.
	busyGracePeriod = 12 * time.Minute
	// statisticsPeriod is the minimum time between two reads of the statistics. An amphora reports every ten seconds by
	// default.
	statisticsPeriod = 30 * time.Second
)

// trafficWatch tracks the statistics of one load balancer over time. The zero value is ready to use.
type trafficWatch struct {
	result   repair.Traffic
	lastRead time.Time
	// last are the latest statistics. quietSince is when they last showed traffic, or were first read.
	last       tree.Statistics
	quietSince time.Time
	// failingSince is when reads of the statistics began to fail. It is zero if the latest read succeeded.
	failingSince time.Time
}

func (w *trafficWatch) recordStatistics(stats tree.Statistics) {
	switch quiet := time.Since(w.quietSince); {
	case w.quietSince.IsZero():
		w.result, w.quietSince = repair.Unknown, time.Now()
	case stats.ShowTraffic(w.last):
		w.result, w.quietSince = repair.Flowing, time.Now()
	case quiet >= GracePeriod:
		w.result = repair.Silent
	case quiet >= statisticsPeriod && w.result != repair.Flowing:
		w.result = repair.Quiet
	}
	w.last, w.failingSince = stats, time.Time{}
}

// recordReadFailure records that the statistics could not be read. An earlier result of "no traffic" is discarded at
// once, because clients may have returned since.
func (w *trafficWatch) recordReadFailure() {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	limit := GracePeriod
	if w.result == repair.Flowing {
		limit = busyGracePeriod
	}
	if w.result == repair.Silent || time.Since(w.failingSince) >= limit {
		w.result = repair.Unreadable
	}
}

// Traffic returns whether the load balancer has traffic according to its statistics. It calls read at most once per
// statisticsPeriod, unless fresh is true.
func (t *Tracker) Traffic(b *tree.Balancer, fresh bool, read func() (tree.Statistics, error)) repair.Traffic {
	var result repair.Traffic
	t.update(b.ID, func(e *balancerState) {
		result = e.traffic.result
		if fresh = fresh || time.Since(e.traffic.lastRead) >= statisticsPeriod; fresh {
			e.traffic.lastRead = time.Now()
		}
	})
	if fresh {
		stats, err := read()
		t.update(b.ID, func(e *balancerState) {
			if err != nil {
				e.traffic.recordReadFailure()
			} else {
				e.traffic.recordStatistics(stats)
			}
			result = e.traffic.result
		})
	}
	// Only the amphora provider has reliable statistics: ovn, for example, may report zeros despite traffic.
	if result != repair.Flowing && !tree.IsAmphora(b.Provider) {
		return repair.NotReported
	}
	return result
}
