package spec

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// chooseMemberNodes sets the role of each backend. With externalTrafficPolicy=Cluster, package subset decides.
func (builder *listenerBuilder) chooseMemberNodes() {
	if builder.hasLocalPolicy() {
		builder.addNodesWithPodsFirst()
		return
	}
	families := builder.backendsByFamily()
	if len(families) == 0 {
		return
	}
	request, candidates := builder.newSubsetRequest(), builder.newCandidates()
	selection := &builder.desired.Selection
	selection.ByNodeStatus, selection.Limited = true, len(builder.nodes) > request.Limit
	for _, backends := range families {
		// A node without a Neutron port may be in another cloud.
		anyHasPort := slices.ContainsFunc(backends, func(b *backend) bool { return b.port != nil })
		result := subset.Choose(request, lists.Map(backends, func(b *backend) *subset.Node {
			n := candidates[b.name]
			n.Avoided = anyHasPort && b.port == nil || builder.facts.RefusedMembers.Has(b.address)
			return n
		}))
		for _, b := range backends {
			b.role = candidates[b.name].Role
		}
		selection.Reselected = selection.Reselected || result.Reselected
		selection.RecheckAfter = max(selection.RecheckAfter, result.RecheckAfter)
		request.Search = subset.Keep
	}
	for _, b := range lists.Pointers(builder.backends) {
		// A usable node has the same role in both IP families, and in a family that no pool uses.
		if n := candidates[b.name]; n.Usable() || !slices.ContainsFunc(families, hasFamily(b.family)) {
			b.role = n.Role
		}
		b.onTrial = candidates[b.name].OnTrial
		if b.role == subset.Serving && b.status.Condition == subset.Unreachable {
			selection.HasUnreachableMember = true
		}
		if b.role == subset.Drained && !builder.caps.Has(tree.Weights) {
			b.role = subset.NoMember
		}
	}
	selection.RemovalCanWait = builder.onlyWorkingNodesLeave()
	if builder.facts.Search.Failing && builder.isOnTrial() || builder.facts.Search.Action == subset.Widen && selection.Reselected {
		builder.report.Advise(problem.TryingOtherNodes, "no member passed its health checks, so more nodes are members for now; "+
			"if only some nodes can serve the Service, select them with %s", setting.Prefix+setting.NodeSelector)
	}
}

// onlyWorkingNodesLeave reports whether members cease to get connections, and all of them are on nodes that work.
func (builder *listenerBuilder) onlyWorkingNodesLeave() (anyLeaves bool) {
	for _, pool := range builder.poolsInUse() {
		for _, m := range lists.Pointers(pool.Members) {
			b := builder.backendAt(m.Address)
			switch {
			case ptr.Deref(m.Weight, 1) == 0, b != nil && b.role == subset.Serving:
			case b == nil || b.status.Condition != subset.Working:
				return false
			default:
				anyLeaves = true
			}
		}
	}
	return anyLeaves
}

func hasFamily(family v1.IPFamily) func([]*backend) bool {
	return func(backends []*backend) bool { return len(backends) > 0 && backends[0].family == family }
}

// newSubsetRequest returns the parameters of the choice. The pools change as little as possible in two cases:
//   - The limit is invalid. They keep their size then.
//   - The load balancer is in ERROR. It may still serve, and would have to be replaced for any change.
func (builder *listenerBuilder) newSubsetRequest() subset.Request {
	request := subset.Request{
		Service: builder.namespacedName(), Limit: min(builder.memberLimit, max(len(builder.nodes), 1)),
		Now: builder.facts.Now, Search: builder.facts.Search.Action,
		Minimal: builder.facts.Balancer != nil && builder.facts.Balancer.Provisioning == tree.Failed,
	}
	if pools := builder.poolsInUse(); len(pools) > 0 && builder.annotations.Invalid.Has(setting.MaxMemberNodes) {
		request.Limit, request.Minimal = max(countServingNodes(pools[0]), 1), true
	}
	return request
}

// backendsByFamily returns the backends of each IP family that a pool of nodes uses. The family with the fewest comes
// first, so that the other can use the same nodes.
func (r *resolver) backendsByFamily() (all [][]*backend) {
	families := sets.New[v1.IPFamily]()
	for _, p := range lists.Pointers(r.ports) {
		if !p.UsesPodMembers {
			families.Insert(r.memberFamilies(p)...)
		}
	}
	for _, family := range sets.List(families) {
		all = append(all, lists.Filter(lists.Pointers(r.backends), func(b *backend) bool { return b.family == family }))
	}
	slices.SortStableFunc(all, func(a, b []*backend) int { return len(a) - len(b) })
	return all
}

// newCandidates describes the nodes and their current roles, by name. A node has its highest role in any pool, so that all
// ports get the same nodes.
func (builder *listenerBuilder) newCandidates() map[string]*subset.Node {
	all, byAddress := make(map[string]*subset.Node, len(builder.nodes)), make(map[string]*subset.Node, len(builder.nodes))
	for _, n := range builder.nodes {
		all[n.name] = &subset.Node{
			Name: n.name, Zone: n.object.Labels[v1.LabelTopologyZone], Status: n.status, ControlPlane: nodestate.ControlPlane(n.object),
			RejoinDelay: builder.facts.RejoinDelays[n.name], HasPod: builder.facts.Search.NodesWithPods.Has(n.name),
		}
		for _, address := range n.addresses {
			byAddress[address] = all[n.name]
		}
	}
	for _, b := range builder.backends { // of several nodes with one address, this is the one in use
		byAddress[b.address] = all[b.name]
	}
	for _, pool := range builder.poolsInUse() {
		for _, m := range lists.Pointers(pool.Members) {
			n := byAddress[m.Address]
			if n == nil {
				continue
			}
			role, drainedByOperator := subset.Serving, builder.existing.Adopted && builder.existing.UndrainedWeight(m) == 0
			if ptr.Deref(m.Weight, 1) == 0 && !drainedByOperator {
				role = subset.Drained
			}
			disabledElsewhere := n.Role == subset.NoMember || n.Disabled
			n.Disabled = disabledElsewhere && (m.Disabled || drainedByOperator)
			n.Role = max(n.Role, role)
			n.OnTrial = n.OnTrial || owner.IsTrialMemberName(m.Name)
			passed, checked := builder.facts.Search.Health[m.Address]
			n.Health = max(n.Health, passed)
			n.FailsChecks = (n.FailsChecks || checked) && n.Health == 0
		}
	}
	return all
}

// NodeStatus returns what decides whether the node gets the connections of a Service with externalTrafficPolicy=Cluster.
func NodeStatus(n *v1.Node) (status subset.Status) {
	switch {
	case Down(n):
		status.Condition = subset.Down
	case nodestate.Unreachable(n):
		status.Condition = subset.Unreachable
	case nodestate.Uninitialized(n):
		status.Condition = subset.Uninitialized
	case nodestate.NotReady(n) || nodestate.NetworkUnavailable(n):
		status.Condition = subset.NotReady
	}
	switch {
	case nodestate.MarkedForRemoval(n) || nodestate.BeingReplaced(n):
		status.Departure = subset.Removing
	case n.Spec.Unschedulable:
		status.Departure = subset.Cordoned
	}
	status.Since = conditionChanged(n)
	return status
}

// conditionChanged returns when the node first became NotReady or lost its network. If it is Ready and has its network, it
// returns since when both have been true.
func conditionChanged(n *v1.Node) time.Time {
	ready := nodestate.ReadyCondition(n).LastTransitionTime.Time
	network := nodestate.Condition(n, v1.NodeNetworkUnavailable).LastTransitionTime.Time
	times := []time.Time{ready, network}
	switch notReady, noNetwork := nodestate.NotReady(n), nodestate.NetworkUnavailable(n); {
	case notReady && noNetwork:
		return slices.MinFunc(times, time.Time.Compare)
	case notReady:
		return ready
	case noNetwork:
		return network
	default:
		return slices.MaxFunc(times, time.Time.Compare)
	}
}

// MaxRejoinDelay is the longest time for which a usable node gets no connections because it has failed before.
const MaxRejoinDelay = 5 * time.Minute

// MayBeLeftOut reports whether the Service may give the node no connections although its pools have room. It is for callers
// that do not know whether the node has failed before.
func MayBeLeftOut(service *v1.Service, n *v1.Node, now time.Time) bool {
	if service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
		return Draining(n)
	}
	status := NodeStatus(n)
	mayHaveRecovered := status.Since.Sub(n.CreationTimestamp.Time) > subset.SettlingTime
	return !status.Usable() || mayHaveRecovered && now.Sub(status.Since).Abs() < MaxRejoinDelay
}
