package health

import (
	"time"

	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

// Octavia's operating status is that of the last heartbeat, however old, so a dead amphora stays ONLINE. The statistics
// come with the heartbeats too, also in ERROR: while they change, an amphora works and has clients
// (octavia/amphorae/drivers/health/heartbeat_udp.py, update_stats).

const (
	// GracePeriod is how long the statistics have to show no traffic, or be unreadable.
	GracePeriod = 5 * time.Minute
	// busyGracePeriod is how long they have to be unreadable after they have shown traffic.
	busyGracePeriod = 12 * time.Minute
	// statisticsPeriod is the least time between two reads. An amphora reports every ten seconds by default.
	statisticsPeriod = 30 * time.Second
)

// trafficWatch follows the statistics of one load balancer. The zero value has seen none.
type trafficWatch struct {
	shown repair.Traffic
	asked time.Time
	// last are the latest statistics. quietSince is when they last showed traffic, or were first read.
	last       tree.Statistics
	quietSince time.Time
	// failingSince is zero if the latest read has succeeded.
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

// noteFailure takes a read that has failed. Clients may have returned since the last one.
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

// Traffic returns what the statistics of a load balancer show. It calls read if that is due, or with fresh.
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
