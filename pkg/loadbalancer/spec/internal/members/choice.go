package members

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

// skipNewNodesIfSelectorInvalid keeps new nodes from becoming members while the node-selector annotation is invalid.
func (a *assigner) skipNewNodesIfSelectorInvalid() {
	if !a.InvalidSelector {
		return
	}
	members := sets.New[string]()
	for _, l := range a.Existing.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			members.Insert(m.Address)
		}
	}
	a.backends = lists.Filter(a.backends, func(b Backend) bool { return members.Has(b.Address) })
}

// chooseMemberNodes sets the role of each backend. With externalTrafficPolicy=Cluster, package subset decides.
func (a *assigner) chooseMemberNodes() {
	if a.hasLocalPolicy() {
		a.addNodesWithPodsFirst()
		return
	}
	families := a.backendsByFamily()
	if len(families) == 0 {
		return
	}
	request, candidates := a.newSubsetRequest(), a.newCandidates()
	selection := &a.selection
	selection.ByNodeStatus, selection.Limited = true, len(a.Nodes.Selected) > request.Limit
	for _, backends := range families {
		// A node without a Neutron port may be in another cloud.
		anyHasPort := slices.ContainsFunc(backends, func(b *Backend) bool { return b.Port != nil })
		result := subset.Choose(request, lists.Map(backends, func(b *Backend) *subset.Node {
			n := candidates[b.Name]
			n.Avoided = anyHasPort && b.Port == nil || a.Facts.RefusedMembers.Has(b.Address)
			return n
		}))
		for _, b := range backends {
			b.Role = candidates[b.Name].Role
		}
		selection.Reselected = selection.Reselected || result.Reselected
		selection.RecheckAfter = max(selection.RecheckAfter, result.RecheckAfter)
		request.Search = subset.Keep
	}
	for _, b := range lists.Pointers(a.backends) {
		// A usable node has the same role in both IP families, and in a family that no pool uses.
		if n := candidates[b.Name]; n.Usable() || !slices.ContainsFunc(families, hasFamily(b.Family)) {
			b.Role = n.Role
		}
		b.onTrial = candidates[b.Name].OnTrial
		if b.Role == subset.Serving && b.Status.Condition == subset.Unreachable {
			selection.HasUnreachableMember = true
		}
		if b.Role == subset.Drained && !a.Caps.Has(tree.Weights) {
			b.Role = subset.NoMember
		}
	}
	selection.RemovalCanWait = a.onlyWorkingNodesLeave()
	if a.Facts.Search.Failing && a.isOnTrial() || a.Facts.Search.Action == subset.Widen && selection.Reselected {
		a.report.Advise(problem.TryingOtherNodes, "no member passed its health checks, so more nodes are members for now; "+
			"if only some nodes can serve the Service, select them with %s", setting.Prefix+setting.NodeSelector)
	}
}

// onlyWorkingNodesLeave reports whether members cease to get connections, and all of them are on nodes that work.
func (a *assigner) onlyWorkingNodesLeave() (anyLeaves bool) {
	for _, pool := range a.poolsInUse() {
		for _, m := range lists.Pointers(pool.Members) {
			b := a.backendAt(m.Address)
			switch {
			case ptr.Deref(m.Weight, 1) == 0, b != nil && b.Role == subset.Serving:
			case b == nil || b.Status.Condition != subset.Working:
				return false
			default:
				anyLeaves = true
			}
		}
	}
	return anyLeaves
}

func hasFamily(family v1.IPFamily) func([]*Backend) bool {
	return func(backends []*Backend) bool { return len(backends) > 0 && backends[0].Family == family }
}

// newSubsetRequest returns the parameters of the choice. The pools change as little as possible in two cases:
//   - The limit is invalid. They keep their size then.
//   - The load balancer is in ERROR. It may still serve, and would have to be replaced for any change.
func (in *Input) newSubsetRequest() subset.Request {
	request := subset.Request{
		Service: in.Service, Limit: min(in.Limit, max(len(in.Nodes.Selected), 1)),
		Now: in.Facts.Now, Search: in.Facts.Search.Action,
		Minimal: in.Facts.Balancer != nil && in.Facts.Balancer.Provisioning == tree.Failed,
	}
	if pools := in.poolsInUse(); len(pools) > 0 && in.InvalidLimit {
		request.Limit, request.Minimal = max(countServingNodes(pools[0]), 1), true
	}
	return request
}

// backendsByFamily returns the backends of each IP family that a pool of nodes uses. The family with the fewest comes
// first, so that the other can use the same nodes.
func (a *assigner) backendsByFamily() (all [][]*Backend) {
	families := sets.New[v1.IPFamily]()
	for _, p := range lists.Pointers(a.Ports) {
		if !p.UsesPods {
			families.Insert(a.memberFamilies(p)...)
		}
	}
	for _, family := range sets.List(families) {
		all = append(all, lists.Filter(lists.Pointers(a.backends), func(b *Backend) bool { return b.Family == family }))
	}
	slices.SortStableFunc(all, func(x, y []*Backend) int { return len(x) - len(y) })
	return all
}

// newCandidates describes the nodes and their current roles, by name. A node has its highest role in any pool, so that all
// ports get the same nodes.
func (a *assigner) newCandidates() map[string]*subset.Node {
	all, byAddress := make(map[string]*subset.Node, len(a.Nodes.Selected)), make(map[string]*subset.Node, len(a.Nodes.Selected))
	for _, n := range a.Nodes.Selected {
		all[n.Name] = &subset.Node{
			Name: n.Name, Zone: n.Object.Labels[v1.LabelTopologyZone], Status: n.Status, ControlPlane: nodestate.ControlPlane(n.Object),
			RejoinDelay: a.Facts.RejoinDelays[n.Name], HasPod: a.Facts.Search.NodesWithPods.Has(n.Name),
		}
		for _, address := range n.Addresses {
			byAddress[address] = all[n.Name]
		}
	}
	for _, b := range a.backends { // of several nodes with one address, this is the one in use
		byAddress[b.Address] = all[b.Name]
	}
	for _, pool := range a.poolsInUse() {
		for _, m := range lists.Pointers(pool.Members) {
			n := byAddress[m.Address]
			if n == nil {
				continue
			}
			role, drainedByOperator := subset.Serving, a.Existing.Adopted && a.Existing.UndrainedWeight(m) == 0
			if ptr.Deref(m.Weight, 1) == 0 && !drainedByOperator {
				role = subset.Drained
			}
			disabledElsewhere := n.Role == subset.NoMember || n.Disabled
			n.Disabled = disabledElsewhere && (m.Disabled || drainedByOperator)
			n.Role = max(n.Role, role)
			n.OnTrial = n.OnTrial || owner.IsTrialMemberName(m.Name)
			passed, checked := a.Facts.Search.Health[m.Address]
			n.Health = max(n.Health, passed)
			n.FailsChecks = (n.FailsChecks || checked) && n.Health == 0
		}
	}
	return all
}

// MaxRejoinDelay is the longest time for which a usable node gets no connections because it has failed before.
const MaxRejoinDelay = 5 * time.Minute
