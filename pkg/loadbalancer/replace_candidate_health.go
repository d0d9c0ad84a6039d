package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// heartbeatPeriod is the time allowed for an amphora to report the results of its health checks to Octavia.
	heartbeatPeriod = 10 * time.Second
	// maxFirstHealthCheckWait limits the wait for a new load balancer's first health checks.
	maxFirstHealthCheckWait = 2 * time.Minute
)

// timeUntilFirstHealthChecks returns the time until the new load balancer has run its first health checks; it is not
// positive once they have run. Before those checks, the load balancer reports all members as healthy.
func (a *repairAssessment) timeUntilFirstHealthChecks(history *replacementHistory) (left time.Duration) {
	for _, pool := range a.candidate.AllPools() {
		if m := pool.Monitor; m != nil {
			seconds := ptr.Deref(m.Delay, 0)*ptr.Deref(m.MaxRetriesDown, 0) + ptr.Deref(m.Timeout, 0)
			left = max(left, min(time.Duration(seconds)*time.Second+heartbeatPeriod, maxFirstHealthCheckWait))
		}
	}
	if history.candidateID == a.candidate.ID && !history.completeSince.IsZero() && !history.hasNewMonitor(a.candidate) {
		left -= time.Since(history.completeSince)
	}
	return left
}

// hasNewMonitor reports whether the candidate has gained a health monitor since it was last observed, as it does when a
// Service gets another port. That monitor has not run its first checks.
func (h *replacementHistory) hasNewMonitor(candidate *tree.Balancer) bool {
	return slices.ContainsFunc(monitorIDs(candidate), func(id string) bool { return !slices.Contains(h.monitorIDs, id) })
}

func monitorIDs(b *tree.Balancer) (ids []string) {
	for _, pool := range b.AllPools() {
		if pool.MonitorID != "" {
			ids = append(ids, pool.MonitorID)
		}
	}
	return ids
}

// portHealth summarizes the health monitor's results for the members behind one port.
type portHealth int

const (
	// notChecked means that the pool has no health monitor, or that the monitor has no result yet.
	notChecked portHealth = iota
	somePass
	allFail
)

// healthByPort has an entry for each port that has members.
type healthByPort map[tree.Key]portHealth

// checkCandidateHealth sets a.failingPort if moving to the replacement would break a port. It does nothing until the
// replacement is fully configured and its health monitors have run.
func (c *Controller) checkCandidateHealth(ctx context.Context, a *repairAssessment, history *replacementHistory) error {
	complete := a.candidate != nil && a.missingConfig == ""
	if !a.leadsReplacement || !complete || a.timeUntilFirstHealthChecks(history) > 0 {
		return nil
	}
	next, err := c.readPortHealth(ctx, a.candidate)
	if err != nil || len(next.newlyFailingPorts(nil)) == 0 {
		return err
	}
	var old healthByPort
	// If all members of the old load balancer point to nodes or pods that are gone, its health results mean nothing.
	// Leave old nil, so that every failing port of the new load balancer is considered.
	if !a.evidence.OnlyStaleMembers {
		old, err = c.readPortHealth(ctx, a.replacement.old)
	}
	if err == nil {
		a.failingPort = a.findRegressedPort(old, next)
	}
	return err
}

// readPortHealth reads the members' operating status from Octavia, because the cached status may be outdated.
func (c *Controller) readPortHealth(ctx context.Context, b *tree.Balancer) (_ healthByPort, err error) {
	var members map[string][]tree.Member
	if hasMonitor(b) {
		members, err = c.readMemberStatuses(ctx, b)
	}
	if err != nil {
		return nil, fmt.Errorf("read the health of load balancer %s: %w", b.ID, err)
	}
	results := healthByPort{}
	for _, l := range lists.Pointers(b.Listeners) {
		if l.Pool != nil && len(l.Pool.Members) > 0 {
			results[l.Key()] = summarizeHealth(members[l.Pool.ID])
		}
	}
	return results, nil
}

func hasMonitor(b *tree.Balancer) bool { return len(monitorIDs(b)) > 0 }

// readMemberStatuses returns the members of all pools by pool ID. That takes one API call, or one for each pool if the
// credential may not read the status tree.
func (c *Controller) readMemberStatuses(ctx context.Context, b *tree.Balancer) (all map[string][]tree.Member, err error) {
	if all, err = c.applier.Cloud.StatusMembers(ctx, b.ID); !cloud.Forbidden(err) {
		return all, err
	}
	all = map[string][]tree.Member{}
	for _, pool := range b.AllPools() {
		if all[pool.ID], err = c.applier.Cloud.Members(ctx, pool.ID); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func summarizeHealth(members []tree.Member) portHealth {
	some := func(status tree.Operating) bool {
		return slices.ContainsFunc(members, func(m tree.Member) bool { return m.Operating == status })
	}
	switch {
	case some(tree.Online):
		return somePass
	case some(tree.Unhealthy):
		return allFail
	default:
		return notChecked
	}
}

// newlyFailingPorts returns the ports whose members all fail their health checks, in sorted order. If old, the health
// of the old load balancer, is not nil, it omits the ports that already fail or have no members there.
func (results healthByPort) newlyFailingPorts(old healthByPort) (ports []tree.Key) {
	for port, result := range results {
		before, served := old[port]
		mayServe := served && before != allFail
		if result == allFail && (old == nil || mayServe) {
			ports = append(ports, port)
		}
	}
	slices.SortFunc(ports, tree.Key.Compare)
	return ports
}

// findRegressedPort returns a port that switching to the new load balancer would break, or nil. old and next are the
// health results of the old and the new load balancer.
//
// Failing ports are tolerated if the old load balancer has no clients and the switch helps at least one Service.
func (a *repairAssessment) findRegressedPort(old, next healthByPort) *tree.Key {
	lost := next.newlyFailingPorts(old)
	if len(lost) == 0 {
		return nil
	}
	// The health results of an old load balancer without clients are outdated. Allow the switch in two cases:
	//   - All its members are gone, and a Service gets a healthy port.
	//   - It has no traffic, and a Service gets a healthy port without losing another port.
	for _, desired := range a.replacement.desired {
		ports := lists.Map(desired.Balancer.Listeners, func(l tree.Listener) tree.Key { return l.Key() })
		gains := slices.ContainsFunc(ports, func(port tree.Key) bool { return next[port] == somePass })
		loses := slices.ContainsFunc(lost, func(port tree.Key) bool { return slices.Contains(ports, port) })
		onlyOthersLose := a.evidence.Traffic == repair.LongIdle && !loses
		if gains && (a.evidence.OnlyStaleMembers || onlyOthersLose) {
			return nil
		}
	}
	return &lost[0]
}
