package loadbalancer

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// When a compute host fails, an amphora may stop together with a node. Octavia starts a failover one minute after the
// amphora's last heartbeat, but not while the load balancer is locked in a PENDING state
// (octavia/controller/healthmanager/health_manager.py, health_check). Removing the node's members is a write, and a
// write to a stopped amphora locks the load balancer for ten minutes, which would delay the failover.
//
// The members on a stopped node are therefore removed only when the amphora is known to be running, or when Octavia has
// had time to start a failover.

const (
	// failoverWait is the longest time for which member updates are delayed. It is a little more than Octavia needs to
	// start a failover with its default heartbeat_timeout and health_check_interval.
	failoverWait = 75 * time.Second
	// frozenStatisticsWait replaces failoverWait for the exchange of a NotReady member, which is not urgent, if the
	// statistics stand still although they show open connections. Octavia can have a queue of failovers.
	frozenStatisticsWait = 10 * time.Minute
	// firstStatisticsPause is the time between the first two reads of the load balancer's statistics. Later pauses
	// double.
	firstStatisticsPause = 5 * time.Second
)

// amphoraWait delays removing the members of stopped nodes until the amphora is known to be running. The zero value means
// that the wait has not started.
type amphoraWait struct {
	began time.Time
	// firstStatistics is the first reading of the load balancer's statistics. The amphora sends statistics with its
	// heartbeats, so a later reading that differs proves that the amphora is running.
	firstStatistics *tree.Statistics
	running         bool
}

// statisticsReader reads the statistics of a load balancer.
type statisticsReader func(ctx context.Context, balancerID string) (tree.Statistics, error)

// delay returns the time until the next check if the steps must wait because the amphora might have stopped together with
// a node. It returns 0 if they may run now.
func (w *amphoraWait) delay(ctx context.Context, read statisticsReader, observed *observe.Observation, steps []step.Step) time.Duration {
	b := observed.Actual.Balancer
	if b == nil || !tree.IsAmphora(b.Provider) {
		*w = amphoraWait{}
		return 0
	}
	if !stepsOnlyAffectStoppedNodes(steps, &observed.Kube, observed.Desired.Selection) {
		w.reset(ctx, read, observed)
		return 0
	}
	if w.began.IsZero() {
		w.began = time.Now()
	}
	waited, limit := time.Since(w.began), failoverWait
	if observed.Desired.Selection.Reselected && w.firstStatistics != nil && w.firstStatistics.Open > 0 {
		limit = frozenStatisticsWait
	}
	if w.running || waited >= limit {
		return 0
	}
	switch now, err := read(ctx, b.ID); {
	case err != nil: // without statistics, wait until failoverWait has passed
	case w.firstStatistics == nil:
		w.firstStatistics = &now
	case now != *w.firstStatistics:
		w.running = true
		return 0
	}
	return min(max(waited, firstStatisticsPause), limit-waited)
}

// reset ends the wait. If an unreachable member is about to be drained, it takes the first reading of the
// statistics now, so that a running amphora does not delay that.
func (w *amphoraWait) reset(ctx context.Context, read statisticsReader, observed *observe.Observation) {
	selection := observed.Desired.Selection
	switch {
	case !selection.HasUnreachableMember || selection.RecheckAfter == 0:
		*w = amphoraWait{}
	case !w.began.IsZero() || w.firstStatistics == nil:
		*w = amphoraWait{}
		if now, err := read(ctx, observed.Actual.Balancer.ID); err == nil {
			w.firstStatistics = &now
		}
	}
}

// stepsOnlyAffectStoppedNodes reports whether the steps remove or update members on stopped nodes, and change nothing
// else on the load balancer. If the pools are limited, they may also add substitutes for such members, as long as the pool
// has another member that can serve in the meantime.
func stepsOnlyAffectStoppedNodes(steps []step.Step, kube *observe.KubeState, selection tree.MemberSelection) bool {
	if !plan.Has[plan.SetMembers](steps) {
		return false
	}
	stopped := addressesOnStoppedNodes(kube, selection)
	onRunningNode := func(t tree.Target) bool { return !stopped[t.Address] }
	return !slices.ContainsFunc(steps, func(s step.Step) bool {
		if set, ok := s.(plan.SetMembers); ok {
			affected := slices.Concat(set.Changed, set.Removed)
			serving := lists.Filter(set.Members, func(m tree.Member) bool { return onRunningNode(m.Target) && ptr.Deref(m.Weight, 1) > 0 })
			addsOnlySubstitutes := selection.Limited && len(affected) > 0 && len(serving) > len(set.Added)
			return len(set.Added) > 0 && !addsOnlySubstitutes || slices.ContainsFunc(affected, onRunningNode)
		}
		return !step.Is[plan.SetPortGroups](s)
	})
}

// addressesOnStoppedNodes returns the addresses of the nodes that are down or unreachable, and of the Service's pods on
// them. If the nodes are chosen by their status, it includes those that are shutting down.
func addressesOnStoppedNodes(kube *observe.KubeState, selection tree.MemberSelection) map[string]bool {
	nodes := lists.Filter(kube.Nodes, func(n *v1.Node) bool {
		return spec.Down(n) || nodestate.Unreachable(n) || nodestate.ShuttingDown(n) && selection.ByNodeStatus
	})
	names := sets.New(lists.Map(nodes, (*v1.Node).GetName)...)
	addresses := spec.NodeAddresses(nodes)
	for _, slice := range kube.Endpoints {
		for _, e := range lists.Pointers(slice.Endpoints) {
			if len(e.Addresses) > 0 && names.Has(ptr.Deref(e.NodeName, "")) {
				addresses[e.Addresses[0]] = true
			}
		}
	}
	return addresses
}
