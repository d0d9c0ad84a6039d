package instances

import "time"

// failoverDecision is what happens to a Node whose server has been powered off for the grace period.
type failoverDecision int

const (
	// failoverWait changes nothing yet, because another server has stopped recently and more may follow.
	failoverWait failoverDecision = iota
	// failoverHold changes nothing and records a warning, because too few workers are available. The cluster may have
	// been stopped on purpose.
	failoverHold
	// failoverTaint puts the Node out of service.
	failoverTaint
)

// failoverFacts describes the rest of the cluster at the time when a failover of one Node is considered.
type failoverFacts struct {
	// workers counts the stopped Node and the Nodes that could take over its pods. available counts the workers that are
	// schedulable and have kept running since the Node stopped.
	workers, available int
	// sinceLastStop is the time since the most recent stop of another Node's server. Nodes that have already failed over
	// do not count.
	sinceLastStop time.Duration
}

// decide distinguishes the failure of a node from the shutdown of the cluster.
func (f failoverFacts) decide(gracePeriod time.Duration) failoverDecision {
	switch {
	case gracePeriod <= 0 || f.sinceLastStop < gracePeriod:
		return failoverWait
	case f.available == 0 || 2*f.available < f.workers:
		return failoverHold
	default:
		return failoverTaint
	}
}
