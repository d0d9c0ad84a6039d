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
	// GracePeriod is how long the statistics must show no traffic, or fail to be read, before the result is repair.Silent
	// or repair.Unreadable.
	GracePeriod = 5 * time.Minute
	// busyGracePeriod replaces GracePeriod for failing reads if the load balancer was last known to have traffic.
	busyGracePeriod = 12 * time.Minute
	// statisticsPeriod is the minimum time between two reads of the statistics. An amphora reports every ten seconds by
	// default.
	statisticsPeriod = 30 * time.Second
)

// trafficWatch tracks the statistics of one load balancer over time. The zero value is ready to use.
type trafficWatch struct {
	shown repair.Traffic
	asked time.Time
	// last are the latest statistics. quietSince is when they last showed traffic, or were first read.
	last       tree.Statistics
	quietSince time.Time
	// failingSince is when reads of the statistics began to fail. It is zero if the latest read succeeded.
	failingSince time.Time
}

func (w *trafficWatch) note(now tree.Statistics) {
	switch quiet := time.Since(w.quietSince); {
	case w.quietSince.IsZero():
		w.shown, w.quietSince = repair.Unknown, time.Now()
	case now.ShowTraffic(w.last):
		w.shown, w.quietSince = repair.Flowing, time.Now()
	case quiet >= GracePeriod:
		w.shown = repair.Silent
	case quiet >= statisticsPeriod && w.shown != repair.Flowing:
		w.shown = repair.Quiet
	}
	w.last, w.failingSince = now, time.Time{}
}

// recordReadFailure records that the statistics could not be read. A Silent load balancer becomes Unreadable at once,
// because clients may have returned since the last read.
func (w *trafficWatch) noteFailure() {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	limit := GracePeriod
	if w.shown == repair.Flowing {
		limit = busyGracePeriod
	}
	if w.shown == repair.Silent || time.Since(w.failingSince) >= limit {
		w.shown = repair.Unreadable
	}
}

// Traffic returns whether the load balancer has traffic according to its statistics. It calls read at most once per
// statisticsPeriod, unless fresh is true.
func (t *Tracker) Traffic(b *tree.Balancer, fresh bool, read func() (tree.Statistics, error)) repair.Traffic {
	var shown repair.Traffic
	t.update(b.ID, func(e *entry) {
		shown = e.traffic.shown
		if fresh = fresh || time.Since(e.traffic.asked) >= statisticsPeriod; fresh {
			e.traffic.asked = time.Now()
		}
	})
	if fresh {
		now, err := read()
		t.update(b.ID, func(e *entry) {
			if err != nil {
				e.traffic.noteFailure()
			} else {
				e.traffic.note(now)
			}
			shown = e.traffic.shown
		})
	}
	// Other providers, such as ovn, may report zeros for a busy load balancer.
	if shown != repair.Flowing && !tree.IsAmphora(b.Provider) {
		return repair.NotReported
	}
	return shown
}
