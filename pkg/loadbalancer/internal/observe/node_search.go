package observe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// If a Service's members are a subset of the nodes, the subset may miss the only nodes that the load balancer can reach.
// The pools are therefore widened while no member passes a health check, and narrowed again afterwards. If only some ports
// fail, the nodes are reachable, and the pods most likely do not listen on those ports.

// nodeSearchTimer measures how long the health monitors have been checking the same members and pods. A new member is
// ONLINE until it has failed several checks, and all members fail for a while after the first pod has become ready.
type nodeSearchTimer struct {
	since   time.Time
	members sets.Set[string]
	// health is the last reading of spec.NodeSearch.Health. It stands in while no new one is available.
	health map[string]int
	// added has the members whose health checks are not conclusive yet.
	added sets.Set[string]
	// withoutPods is true if the Service has no healthy member, but no ready endpoint either.
	withoutPods bool
}

// elapsed returns how long the arguments have been the same.
func (t *nodeSearchTimer) elapsed(pools []*tree.Pool, withoutPods bool) time.Duration {
	members := sets.New[string]()
	for _, pool := range pools {
		members.Insert(lists.Map(pool.Members, func(m tree.Member) string { return m.Address })...)
	}
	if t.since.IsZero() || t.withoutPods != withoutPods || !t.members.Equal(members) {
		added := t.added
		if !t.since.IsZero() {
			added = added.Union(members.Difference(t.members))
		}
		*t = nodeSearchTimer{since: time.Now(), members: members, added: added, withoutPods: withoutPods}
	}
	return time.Since(t.since)
}

// recordHealth stores and returns health without the new members that pass, unless the checks are conclusive by now.
func (t *nodeSearchTimer) recordHealth(health map[string]int, conclusive bool) map[string]int {
	if conclusive {
		t.added = nil
	}
	maps.DeleteFunc(health, func(address string, passed int) bool { return passed > 0 && t.added.Has(address) })
	t.health = health
	return health
}

// decideNodeSearch returns the next action of the search. If the health checks are not conclusive yet, it also returns how
// long to wait. It makes no API call for a healthy load balancer.
func (o *Observer) decideNodeSearch(ctx context.Context, timer *nodeSearchTimer, observed *Observation, facts spec.Facts) (search spec.NodeSearch, wait time.Duration) {
	b := facts.Balancer
	pools, onTrial := observed.Intent.MonitoredPools(facts)
	hasFailingMember := len(pools) > 0 && (b.Operating == tree.Unhealthy || b.Operating == tree.Degraded)
	switch {
	case len(pools) == 0 && onTrial: // the health monitor was removed
		return spec.NodeSearch{Action: subset.Narrow}, 0
	case len(pools) == 0, !hasFailingMember && !onTrial && b.Provisioning == tree.Active:
		*timer = nodeSearchTimer{}
		return search, 0
	}
	search.Health = timer.health
	if b.Provisioning != tree.Active {
		return search, 0
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	statuses, err := o.ReadMemberStatuses(ctx, b)
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot read the health of the members; keeping them", "err", err)
		return search, 0
	}
	var noneHealthy bool
	if search.Health, noneHealthy = evaluateHealthChecks(pools, statuses, observed.Kube.Nodes); noneHealthy && observed.Intent.LimitsNodes() {
		search.NodesWithPods, err = endpoints.ReadyNodes(ctx, o.options.Kubernetes, observed.Kube.Service)
		if err != nil && !errors.Is(err, endpoints.ErrForbidden) {
			klog.FromContext(ctx).V(2).Info("Cannot read the endpoints; keeping the members", "err", err)
			return search, 0
		}
		search.Failing = err != nil || len(search.NodesWithPods) > 0 // without the permission, assume that there are pods
	}
	detection := slices.Max(lists.Map(pools, func(pool *tree.Pool) time.Duration { return pool.Monitor.Detection() }))
	wait = detection + HeartbeatPeriod - timer.elapsed(pools, noneHealthy && !search.Failing)
	search.Health = timer.recordHealth(search.Health, wait <= 0)
	switch {
	case !search.Failing && !onTrial:
	case wait > 0:
		return search, wait
	case search.Failing:
		search.Action = subset.Widen
	default:
		search.Action = subset.Narrow
	}
	return search, 0
}

// evaluateHealthChecks returns the number of pools whose checks each member address passes, and reports whether members fail
// and none passes. Members whose nodes are leaving do not count.
func evaluateHealthChecks(pools []*tree.Pool, statuses map[string][]tree.Member, nodes []*v1.Node) (health map[string]int, noneHealthy bool) {
	staying := spec.NodeAddresses(lists.Filter(nodes, func(n *v1.Node) bool { return !spec.Excluded(n) && !spec.Draining(n) }))
	health = map[string]int{}
	var members []tree.Member
	for _, pool := range pools {
		members = append(members, lists.Filter(statuses[pool.ID], func(m tree.Member) bool { return staying[m.Address] })...)
	}
	for _, m := range lists.Pointers(members) {
		if m.Operating == tree.Online {
			health[m.Address]++
		} else if _, known := health[m.Address]; !known && m.Operating == tree.Unhealthy {
			health[m.Address] = 0
		}
	}
	return health, SummarizeHealth(members) == AllFail
}
