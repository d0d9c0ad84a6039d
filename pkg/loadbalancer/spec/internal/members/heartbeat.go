package members

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// ReservedPerPool is the number of members for which a Service leaves room in each pool of the other Services on its load
// balancer, so that a Service can join a full one.
const ReservedPerPool = 25

// heartbeatBudget describes how many members the Service can have on its amphora.
type heartbeatBudget struct {
	// room is the number of members that the Service's pools can have in total. It is larger than safeRoom if they already
	// have more, and the amphora may be able to report them.
	room, safeRoom int
	// free is the number of members that can be added before any is removed.
	free int
}

// newHeartbeatBudget returns the budget for a Service with this many listeners.
func (in *Input) newHeartbeatBudget(ownListeners int) heartbeatBudget {
	others := in.Existing.Others
	listeners := ownListeners + len(others)
	capacity := tree.HeartbeatCapacity(listeners)
	reserved, ofOthers, own := 0, 0, 0
	for _, l := range others {
		if l.Pool != nil {
			ofOthers += len(l.Pool.Members)
			reserved += max(len(l.Pool.Members), min(ReservedPerPool, len(in.Nodes.All), capacity/listeners))
		}
	}
	for _, l := range in.Existing.Listeners {
		own += len(ptr.Deref(l.Pool, tree.Pool{}).Members)
	}
	budget := heartbeatBudget{room: capacity - reserved, safeRoom: capacity - reserved, free: capacity - ofOthers - own}
	if reserved == ofOthers && tree.MayFitHeartbeat(listeners, ofOthers+own) {
		budget.room = max(budget.room, own)
	}
	return budget
}

// mayExceedHeartbeat reports whether an amphora might be unable to report all nodes as members of all ports.
func (in *Input) mayExceedHeartbeat() bool {
	if !tree.IsAmphora(in.Caps.Provider) {
		return false
	}
	budget := in.newHeartbeatBudget(len(in.Ports) + 1) // with a listener for metrics
	return len(in.Ports)*len(in.Nodes.Selected)*len(in.Families) > budget.safeRoom
}

// fitMembersIntoHeartbeat removes the desired members that the amphora could not report. Each pool keeps at least one.
func (a *assigner) fitMembersIntoHeartbeat(all []tree.Listener) {
	if !tree.IsAmphora(a.Caps.Provider) {
		return
	}
	budget := a.newHeartbeatBudget(len(all))
	listeners := lists.Filter(lists.Pointers(all), func(l *tree.Listener) bool { return l.Pool != nil })
	sizes := lists.Map(listeners, func(l *tree.Listener) int { return len(l.Pool.Members) })
	most := max(largestPoolSize(sizes, budget.room), 1)
	a.selection.WatchesPods = a.hasLocalPolicy() && a.mayExceedHeartbeat()
	if largestPoolSize(sizes, budget.safeRoom) < NoLimit {
		a.reportTooManyMembers(listeners, budget)
	}
	var ranking *memberRanking
	for _, l := range listeners {
		// A pool grows only into the room that other pools have already given up. The next plan adds the rest.
		current := a.currentMembers(l.Key())
		size := min(len(l.Pool.Members), most, max(len(current)+max(budget.free, 0), 1))
		budget.free -= max(size-len(current), 0)
		if size == len(l.Pool.Members) {
			continue
		}
		if ranking == nil {
			ranking = a.newMemberRanking()
		}
		var omitted []tree.Member
		l.Pool.Members, omitted = ranking.split(l.Pool.Members, size)
		a.recordOmittedPods(l.Key(), omitted, size == most)
	}
}

func (in *Input) currentMembers(key tree.Key) []tree.Member {
	if l := in.Existing.ByKey[key]; l != nil && l.Pool != nil {
		return l.Pool.Members
	}
	return nil
}

// recordOmittedPods notes the pods that must not wait to become members. permanent is false if the next plan adds them.
func (a *assigner) recordOmittedPods(key tree.Key, omitted []tree.Member, permanent bool) {
	ofPods := slices.ContainsFunc(a.Ports, func(p Port) bool { return p.Key == key && p.UsesPods })
	if selection := &a.selection; ofPods && permanent {
		selection.OmittedPods = selection.OmittedPods.Union(sets.New(lists.Map(omitted, func(m tree.Member) string { return m.Name })...))
	}
}

// largestPoolSize returns the size to which the largest pools must be cut so that all pools have at most room members. It
// returns NoLimit if they fit.
func largestPoolSize(sizes []int, room int) int {
	for i, size := range slices.Sorted(slices.Values(sizes)) {
		if share := room / (len(sizes) - i); size > share {
			return share
		}
		room -= size
	}
	return NoLimit
}

// reportTooManyMembers warns that members are left out. It rejects new ports if not even one member of each fits.
func (a *assigner) reportTooManyMembers(listeners []*tree.Listener, budget heartbeatBudget) {
	addsPort := slices.ContainsFunc(listeners, func(l *tree.Listener) bool { return a.Existing.ByKey[l.Key()] == nil })
	if addsPort && budget.safeRoom < len(listeners) && (!a.Facts.Shared || a.hasTooManyListeners(len(listeners))) {
		a.report.Reject("spec.ports", "", fmt.Sprintf("the Service is too large: an amphora cannot report the status of %d ports", len(listeners)),
			"split it into several Services with their own load balancers, or use the provider ovn")
		return
	}
	effect := "the others are left out; choose fewer nodes with " + setting.Prefix + setting.MaxMemberNodes
	switch {
	case a.hasPodMembers():
		effect = "the other pods get no traffic; set spec.allocateLoadBalancerNodePorts to true"
	case a.hasLocalPolicy() && a.Facts.LocalEndpoints.Err != nil:
		a.report.Warn(problem.TooManyMembers, "not all nodes fit into the load balancer, and those with a pod of the Service are unknown: %v", a.Facts.LocalEndpoints.Err)
		return
	case a.hasLocalPolicy():
		effect = "the nodes with a pod of the Service come first; choose fewer nodes with " + setting.Prefix + setting.NodeSelector
	}
	a.report.Advise(problem.TooManyMembers, "an amphora can report only about %d members for this Service, summed over its ports, so %s, or split the Service",
		max(budget.safeRoom, 0), effect)
}

// hasTooManyListeners reports whether a shared amphora could not report one member of each pool, if the Service had this
// many listeners.
func (in *Input) hasTooManyListeners(own int) bool {
	listeners := own + len(in.Existing.Others)
	return tree.HeartbeatCapacity(listeners) < listeners
}

// memberRanking orders the desired members of a pool that cannot have all of them. It gives all ports the same order.
type memberRanking struct {
	service string
	nodeAt  map[string]*nodes.Node
	// current has the addresses of the existing members.
	current sets.Set[string]
	// serving and starting have the names of the nodes with such a pod, if the Service has externalTrafficPolicy=Local.
	serving, starting sets.Set[string]
}

func (a *assigner) newMemberRanking() *memberRanking {
	ranking := &memberRanking{service: a.Service, nodeAt: map[string]*nodes.Node{}, current: sets.New[string](), serving: sets.New[string](), starting: sets.New[string]()}
	for _, b := range a.backends {
		ranking.nodeAt[b.Address] = b.Node
	}
	for _, pool := range a.poolsInUse() {
		for _, m := range lists.Pointers(pool.Members) {
			ranking.current.Insert(m.Address)
		}
	}
	for _, slice := range a.Facts.LocalEndpoints.Slices {
		for _, e := range lists.Pointers(slice.Endpoints) {
			if _, serves := newPod(e, 0); serves {
				ranking.serving.Insert(ptr.Deref(e.NodeName, unknownNode))
			} else if !ptr.Deref(e.Conditions.Terminating, false) {
				ranking.starting.Insert(ptr.Deref(e.NodeName, unknownNode))
			}
		}
	}
	return ranking
}

// rankedMember is a member with the properties that decide whether it is kept, most important first.
type rankedMember struct {
	*tree.Member
	hasServingPod, hasStartingPod, getsConnections, isCurrent, isReady bool
	hash                                                               uint64
}

// split returns the size most important members, sorted by target, and the others.
func (r *memberRanking) split(members []tree.Member, size int) (kept, omitted []tree.Member) {
	ranked := lists.Map(lists.Pointers(members), func(m *tree.Member) rankedMember {
		n := cmp.Or(r.nodeAt[m.Address], &nodes.Node{Name: m.Address}) // a pod has no node here
		getsConnections := ptr.Deref(m.Weight, 1) > 0
		return rankedMember{
			Member: m, hasServingPod: getsConnections && r.serving.Has(n.Name), hasStartingPod: getsConnections && r.starting.Has(n.Name),
			getsConnections: getsConnections, isCurrent: r.current.Has(m.Address), isReady: !n.NotReady, hash: subset.Hash(r.service, n.Name),
		}
	})
	slices.SortStableFunc(ranked, func(a, b rankedMember) int {
		return cmp.Or(
			subset.TrueFirst(a.hasServingPod, b.hasServingPod), subset.TrueFirst(a.hasStartingPod, b.hasStartingPod),
			subset.TrueFirst(a.getsConnections, b.getsConnections), subset.TrueFirst(a.isCurrent, b.isCurrent),
			subset.TrueFirst(a.isReady, b.isReady), cmp.Compare(a.hash, b.hash),
		)
	})
	all := lists.Map(ranked, func(m rankedMember) tree.Member { return *m.Member })
	kept = slices.SortedFunc(slices.Values(all[:size]), func(a, b tree.Member) int { return a.Compare(b.Target) })
	return kept, all[size:]
}
