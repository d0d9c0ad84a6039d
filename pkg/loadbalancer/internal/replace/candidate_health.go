package replace

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

// maxFirstHealthCheckWait limits the wait for a new load balancer's first health checks.
const maxFirstHealthCheckWait = 2 * time.Minute

// timeUntilFirstHealthChecks returns the time until the new load balancer has run its first health checks; it is not
// positive once they have run. Before those checks, the load balancer reports all members as healthy.
func (a *Assessment) timeUntilFirstHealthChecks() (left time.Duration) {
	for _, pool := range a.candidate.AllPools() {
		if m := pool.Monitor; m != nil {
			seconds := ptr.Deref(m.Delay, 0)*ptr.Deref(m.MaxRetriesDown, 0) + ptr.Deref(m.Timeout, 0)
			left = max(left, min(time.Duration(seconds)*time.Second+observe.HeartbeatPeriod, maxFirstHealthCheckWait))
		}
	}
	if a.history.candidateID == a.candidate.ID && !a.history.completeSince.IsZero() && !a.history.hasNewMonitor(a.candidate) {
		left -= time.Since(a.history.completeSince)
	}
	return left
}

// hasNewMonitor reports whether the candidate has gained a health monitor since it was last observed, as it does when a
// Service gets another port. That monitor has not run its first checks.
func (h *History) hasNewMonitor(candidate *tree.Balancer) bool {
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

// healthByPort has an entry for each port that has members.
type healthByPort map[tree.Key]observe.PortHealth

// checkCandidateHealth sets a.failingPort if moving to the replacement would break a port. It does nothing until the
// replacement is fully configured and its health monitors have run.
func (p *Replacer) checkCandidateHealth(ctx context.Context, a *Assessment) error {
	complete := a.candidate != nil && a.missingConfig == ""
	if !a.leadsReplacement || !complete || a.timeUntilFirstHealthChecks() > 0 {
		return nil
	}
	next, err := p.readPortHealth(ctx, a.candidate)
	if err != nil || len(next.newlyFailingPorts(nil)) == 0 {
		return err
	}
	var old healthByPort
	// If all members of the old load balancer point to nodes or pods that are gone, its health results mean nothing.
	// Leave old nil, so that every failing port of the new load balancer is considered.
	if !a.evidence.OnlyStaleMembers {
		old, err = p.readPortHealth(ctx, a.replacement.old)
	}
	if err == nil {
		a.failingPort = a.findRegressedPort(old, next)
	}
	return err
}

// readPortHealth reads the members' operating status from Octavia, because the cached status may be outdated.
func (p *Replacer) readPortHealth(ctx context.Context, b *tree.Balancer) (_ healthByPort, err error) {
	var members map[string][]tree.Member
	if hasMonitor(b) {
		members, err = p.observer.ReadMemberStatuses(ctx, b)
	}
	if err != nil {
		return nil, fmt.Errorf("read the health of load balancer %s: %w", b.ID, err)
	}
	results := healthByPort{}
	for _, l := range lists.Pointers(b.Listeners) {
		if l.Pool != nil && len(l.Pool.Members) > 0 {
			results[l.Key()] = observe.SummarizeHealth(members[l.Pool.ID])
		}
	}
	return results, nil
}

func hasMonitor(b *tree.Balancer) bool { return len(monitorIDs(b)) > 0 }

// newlyFailingPorts returns the ports whose members all fail their health checks, in sorted order. If old, the health
// of the old load balancer, is not nil, it omits the ports that already fail or have no members there.
func (results healthByPort) newlyFailingPorts(old healthByPort) (ports []tree.Key) {
	for port, result := range results {
		before, served := old[port]
		mayServe := served && before != observe.AllFail
		if result == observe.AllFail && (old == nil || mayServe) {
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
func (a *Assessment) findRegressedPort(old, next healthByPort) *tree.Key {
	lost := next.newlyFailingPorts(old)
	if len(lost) == 0 {
		return nil
	}
	// The health results of an old load balancer without clients are outdated. Allow the switch in two cases:
	//   - All its members are gone, and a Service gets a healthy port.
	//   - It has no traffic, and a Service gets a healthy port without losing another port.
	for _, desired := range a.replacement.desired {
		ports := lists.Map(desired.Balancer.Listeners, func(l tree.Listener) tree.Key { return l.Key() })
		gains := slices.ContainsFunc(ports, func(port tree.Key) bool { return next[port] == observe.SomePass })
		loses := slices.ContainsFunc(lost, func(port tree.Key) bool { return slices.Contains(ports, port) })
		onlyOthersLose := a.evidence.Traffic == repair.LongIdle && !loses
		if gains && (a.evidence.OnlyStaleMembers || onlyOthersLose) {
			return nil
		}
	}
	return &lost[0]
}
