package spec

import (
	"cmp"
	"math"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/tree"
)

// noMemberLimit is the limit of a Service whose pools take all nodes.
const noMemberLimit = math.MaxInt32

// MemberLimit returns the number of usable nodes from which the Service's pools take no more. It is larger than any cluster
// if the Service has no such limit.
func MemberLimit(service *v1.Service, conf config.LoadBalancer) int {
	if service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
		return noMemberLimit
	}
	r := &reader{rawValues: service.Annotations}
	return r.serviceScope().readMemberLimit(conf)
}

func (s annotationScope) readMemberLimit(conf config.LoadBalancer) int {
	return min(cmp.Or(s.integer(maxMemberNodes, conf.MaxMemberNodes).value, noMemberLimit), noMemberLimit)
}

// limitMemberNodes sets r.memberNodes to the nodes that are members, unless all of them are.
func (builder *listenerBuilder) limitMemberNodes() {
	if builder.hasLocalPolicy() {
		builder.addNodesWithPodsFirst()
		return
	}
	limit := builder.memberLimit
	if pools := builder.poolsInUse(); len(pools) > 0 && builder.annotations.invalid.has(maxMemberNodes) {
		limit = max(countServingNodes(pools[0]), 1)
	}
	if len(builder.nodes) <= limit {
		return
	}
	chosen := builder.newCandidates()
	request := subset.Request{Service: builder.namespacedName(), Limit: limit, Now: builder.facts.Now, Search: builder.facts.Search.Action}
	selection := &builder.desired.Selection
	for _, backends := range builder.backendsByFamily() {
		result := subset.Choose(request, lists.Map(backends, func(b *backend) *subset.Node {
			n := chosen[b.name]
			n.Draining, n.Avoided = b.weight == 0, isAvoided(b) || builder.facts.RefusedMembers.Has(b.address)
			return n
		}))
		selection.Reselected = selection.Reselected || result.Reselected
		selection.RecheckAfter = max(selection.RecheckAfter, result.RecheckAfter)
		selection.Limited, request.Search = true, subset.Keep
	}
	builder.memberNodes = chosen
	if builder.facts.Search.Failing && builder.isOnTrial() || builder.facts.Search.Action == subset.Widen && selection.Reselected {
		builder.addAdvice(TryingOtherNodes, "no member passed its health checks, so more nodes are members for now; "+
			"if only some nodes can serve the Service, select them with %s", Prefix+nodeSelector)
	}
}

// countServingNodes returns the number of nodes that get connections from an existing pool.
func countServingNodes(pool *tree.Pool) int {
	byFamily := map[v1.IPFamily]int{}
	for _, m := range lists.Pointers(pool.Members) {
		byFamily[familyOfAddress(m.Address)] += min(ptr.Deref(m.Weight, 1), 1)
	}
	return max(byFamily[v1.IPv4Protocol], byFamily[v1.IPv6Protocol])
}

// mayHaveBeenLimited reports whether the pools of a Service with externalTrafficPolicy=Local lack many nodes, as they
// do after a change from the policy Cluster.
func (builder *listenerBuilder) mayHaveBeenLimited() bool {
	pools := lists.Filter(builder.ownPools(), func(pool *tree.Pool) bool { return pool != nil })
	if len(pools) == 0 || builder.configuredMemberLimit == noMemberLimit {
		return false
	}
	members := countServingNodes(pools[0])
	return len(builder.nodes) > max(members+1+members/10, builder.configuredMemberLimit)
}

// addNodesWithPodsFirst limits this plan to adding the nodes with a pod, after a change to externalTrafficPolicy=Local. Only
// they forward traffic, and adding all nodes and their security group can take minutes. The next plan does that.
func (builder *listenerBuilder) addNodesWithPodsFirst() {
	if !builder.mayHaveBeenLimited() {
		return
	}
	chosen, withPods := builder.newCandidates(), nodesWithPods(Input{Endpoints: builder.facts.LocalEndpoints.Slices})
	for _, backends := range builder.backendsByFamily() {
		for _, b := range backends {
			canServe := withPods[b.name] && b.weight > 0 && !builder.facts.RefusedMembers.Has(b.address)
			if n := chosen[b.name]; canServe && !n.Member && !n.NotReady {
				n.Member, builder.memberNodes, builder.desired.Selection.PodsFirst = true, chosen, true
			}
		}
	}
}

// backendsByFamily returns the backends of each IP family that a pool of nodes uses. The family with the fewest comes
// first, so that the other can use the same nodes.
func (r *resolver) backendsByFamily() (all [][]*backend) {
	families := sets.New[v1.IPFamily]()
	for _, p := range lists.Pointers(r.ports) {
		if !p.usesPodMembers {
			families.Insert(r.memberFamilies(p)...)
		}
	}
	for _, family := range sets.List(families) {
		all = append(all, lists.Filter(lists.Pointers(r.backends), func(b *backend) bool { return b.family == family }))
	}
	slices.SortStableFunc(all, func(a, b []*backend) int { return len(a) - len(b) })
	return all
}

// isAvoided reports whether a node is likely to leave soon or not to forward traffic. A node without a Neutron port may be
// in another cloud.
func isAvoided(b *backend) bool {
	leavesSoon := b.object.Spec.Unschedulable || nodestate.Outdated(b.object)
	return leavesSoon || !b.initialized || b.port == nil || nodestate.NetworkUnavailable(b.object)
}

// newCandidates describes the nodes and their current membership, by name.
//
// A node is a member if any pool has it, so that all ports get the same nodes. A node that is NotReady must be in all pools,
// so that an interrupted exchange continues.
func (builder *listenerBuilder) newCandidates() map[string]*subset.Node {
	all, byAddress := make(map[string]*subset.Node, len(builder.nodes)), make(map[string]*subset.Node, len(builder.nodes))
	for _, n := range builder.nodes {
		all[n.name] = &subset.Node{
			Name: n.name, Zone: n.object.Labels[v1.LabelTopologyZone], Host: n.object.Labels[nodestate.HostLabel], Created: n.object.CreationTimestamp.Time,
			NotReady: n.notReady, ReadinessChanged: nodestate.ReadyCondition(n.object).LastTransitionTime.Time, ControlPlane: nodestate.ControlPlane(n.object),
			HasPod: builder.facts.Search.NodesWithPods.Has(n.name),
		}
		for _, address := range n.addresses {
			byAddress[address] = all[n.name]
		}
	}
	for _, b := range builder.backends { // of several nodes with one address, this is the one in use
		byAddress[b.address] = all[b.name]
	}
	pools, poolsWithNode := 0, map[*subset.Node]int{}
	for _, pool := range builder.poolsInUse() {
		nodes := sets.New[*subset.Node]()
		for _, m := range lists.Pointers(pool.Members) {
			if n := byAddress[m.Address]; n != nil {
				nodes.Insert(n)
				n.OnTrial = n.OnTrial || owner.IsTrialMemberName(m.Name)
				n.Health = max(n.Health, builder.facts.Search.Health[m.Address])
			}
		}
		pools += min(len(nodes), 1)
		for n := range nodes {
			poolsWithNode[n]++
		}
	}
	for n, count := range poolsWithNode {
		n.Member = !n.NotReady || count == pools
		n.OnTrial = n.OnTrial && n.Member
	}
	return all
}

// poolsInUse returns the Service's pools that have members. If there are none, it returns those on the load balancers that
// the Service is leaving, so that it keeps its nodes and they keep the managed security group.
func (builder *listenerBuilder) poolsInUse() []*tree.Pool {
	hasMembers := func(pool *tree.Pool) bool { return pool != nil && len(pool.Members) > 0 }
	pools := lists.Filter(builder.ownPools(), hasMembers)
	if len(pools) > 0 {
		return pools
	}
	for _, b := range builder.facts.Previous {
		for _, l := range lists.Pointers(b.Listeners) {
			if hasMembers(l.Pool) && builder.ownsListenerOrPool(l.Tags, l.Name, l.Pool) {
				pools = append(pools, l.Pool)
			}
		}
	}
	return pools
}

// ownPools returns the pools of the Service's listeners, which can be nil, and then its pools without a listener.
func (builder *listenerBuilder) ownPools() []*tree.Pool {
	pools := lists.Map(builder.existing, func(l *tree.Listener) *tree.Pool { return l.Pool })
	for _, port := range sets.List(sets.KeySet(builder.unattachedPools)) {
		pools = append(pools, builder.unattachedPools[port]...)
	}
	return pools
}

// isMemberNode reports whether the limit of the Service lets the node be a member.
func (r *resolver) isMemberNode(n *node) bool {
	return r.memberNodes == nil || r.memberNodes[n.name].Member
}

// memberName returns the name of the node's members.
func (r *resolver) memberName(n *node) string {
	if r.memberNodes != nil && r.memberNodes[n.name].OnTrial {
		return owner.TrialMemberName(n.name)
	}
	return n.name
}

// isOnTrial reports whether the Service has more members than its limit because other nodes are being tried.
func (builder *listenerBuilder) isOnTrial() bool {
	return slices.ContainsFunc(builder.existing, func(l *tree.Listener) bool {
		return l.Pool != nil && countServingNodes(l.Pool) > builder.memberLimit &&
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return owner.IsTrialMemberName(m.Name) })
	})
}

// NodeSearch is the state of the search for nodes that pass the Service's health checks.
type NodeSearch struct {
	Action subset.Search
	// Failing is true if no member passes a health check, although the Service has ready endpoints.
	Failing bool
	// Health holds subset.Node.Health by member address.
	Health map[string]int
	// NodesWithPods has the names of the nodes with a ready pod of the Service.
	NodesWithPods sets.Set[string]
}

// MonitoredPools returns the pools whose health checks decide Facts.Search. There are none if all nodes are members anyway.
// onTrial is true if the pools have members that the search has added.
func (intent Intent) MonitoredPools(f Facts) (pools []*tree.Pool, onTrial bool) {
	if len(intent.nodes) <= intent.memberLimit {
		return nil, false
	}
	builder := intent.newResolver(f).newListenerBuilder()
	for _, p := range lists.Pointers(intent.ports) {
		pool := builder.existingPool(p)
		if p.usesPodMembers || pool == nil || pool.Monitor == nil || pool.Monitor.Disabled {
			continue
		}
		pools = append(pools, pool)
	}
	// A UDP monitor treats a dropped packet as success, so it counts only if there is no other.
	if conclusive := lists.Filter(pools, func(pool *tree.Pool) bool { return pool.Monitor.Type != "UDP-CONNECT" }); len(conclusive) > 0 {
		pools = conclusive
	}
	return pools, builder.isOnTrial()
}
