package loadbalancer

import (
	"context"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// Octavia's operating status is that of the last heartbeat, however old, so a dead amphora stays ONLINE. The statistics
// come with the heartbeats too, also in ERROR: while they change, an amphora lives and has clients
// (octavia/amphorae/drivers/health/heartbeat_udp.py, update_stats).

const (
	// gracePeriod is how long a load balancer in ERROR has to be without traffic to count as dead.
	gracePeriod = 5 * time.Minute
	// blindGracePeriod replaces it while the statistics cannot be read.
	blindGracePeriod = 15 * time.Minute
	// statisticsPeriod is the least time between two reads. An amphora reports every ten seconds by default.
	statisticsPeriod = 30 * time.Second
)

// life is what the statistics of a load balancer have shown.
type life int

const (
	undecided life = iota
	alive
	silent
)

// trafficWatch follows the statistics of one load balancer. The zero value has seen none.
type trafficWatch struct {
	balancerID string
	life       life
	asked      time.Time
	// last are the latest statistics. quietSince is when they last showed traffic, or were first read.
	last       tree.Statistics
	quietSince time.Time
	// err is that of the latest read. No read has succeeded from blindSince on.
	err        error
	blindSince time.Time
}

// watchTraffic reads the statistics of the Service's load balancer, if a read is due.
func (c *Controller) watchTraffic(ctx context.Context, w *trafficWatch, balancerID string) {
	if w.balancerID != balancerID {
		*w = trafficWatch{balancerID: balancerID}
	}
	if time.Since(w.asked) < statisticsPeriod {
		return
	}
	w.asked = time.Now()
	if api, ok := c.applier.Cloud.(cloudapi.StatisticsCloud); ok {
		w.note(api.Statistics(ctx, balancerID))
	} else {
		w.note(tree.Statistics{}, cloud.ErrUnsupported)
	}
}

// note takes the result of a read.
func (w *trafficWatch) note(now tree.Statistics, err error) {
	if err != nil && w.err == nil {
		w.blindSince = time.Now()
	}
	w.err = err
	if err != nil {
		if time.Since(w.blindSince) >= blindGracePeriod {
			w.life = silent
		}
		return
	}
	switch {
	case w.quietSince.IsZero():
		w.life, w.quietSince = undecided, time.Now()
	case now.ShowTraffic(w.last):
		w.life, w.quietSince = alive, time.Now()
	case time.Since(w.quietSince) >= gracePeriod:
		w.life = silent
	}
	w.last = now
}
