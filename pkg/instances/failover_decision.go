package instances

import "time"

// failoverDecision is what happens to a Node whose server has been powered off for the grace period.
type failoverDecision int

const (
	// failoverWait changes nothing: more servers may be about to stop.
	failoverWait failoverDecision = iota
	// failoverHold changes nothing and warns: too much of the cluster is stopped, or was.
	failoverHold
	// failoverTaint puts the Node out of service.
	failoverTaint
)

// failoverFacts describe the cluster around a Node whose server is powered off.
type failoverFacts struct {
	// workers counts the Node and those that could take over its pods. available counts those of them that are
	// schedulable and have kept running since it stopped.
	workers, available int
	// sinceLastStop is the time since the server of any other Node stopped.
	sinceLastStop time.Duration
}

// decide distinguishes the failure of a node from the shutdown of the cluster.
func (f failoverFacts) decide(grace time.Duration) failoverDecision {
	switch {
	case grace <= 0 || f.sinceLastStop < grace:
		return failoverWait
	case f.available == 0 || 2*f.available < f.workers:
		return failoverHold
	default:
		return failoverTaint
	}
}
