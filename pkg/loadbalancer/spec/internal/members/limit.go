package members

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/tree"
)

// countServingNodes returns the number of nodes that get connections from an existing pool.
func countServingNodes(pool *tree.Pool) int {
	byFamily := map[v1.IPFamily]int{}
	for _, m := range lists.Pointers(pool.Members) {
		byFamily[ips.FamilyOf(m.Address)] += min(ptr.Deref(m.Weight, 1), 1)
	}
	return max(byFamily[v1.IPv4Protocol], byFamily[v1.IPv6Protocol])
}

// mayHaveBeenLimited reports whether the pools of a Service with externalTrafficPolicy=Local lack many nodes, as they
// do after a change from the policy Cluster.
func (in *Input) mayHaveBeenLimited() bool {
	pools := lists.Filter(in.ownPools(), func(pool *tree.Pool) bool { return pool != nil })
	if len(pools) == 0 || in.ConfiguredLimit == NoLimit {
		return false
	}
	members := countServingNodes(pools[0])
	return len(in.Nodes.Selected) > max(members+1+members/10, in.ConfiguredLimit)
}

// addNodesWithPodsFirst limits this plan to adding the nodes with a pod, after a change to externalTrafficPolicy=Local. Only
// they forward traffic, and adding all nodes and their security group can take minutes. The next plan does that.
func (a *assigner) addNodesWithPodsFirst() {
	if !a.mayHaveBeenLimited() {
		return
	}
	current, withPods := a.newCandidates(), nodesWithPods(a.Facts.LocalEndpoints.Slices)
	joining := sets.New[string]()
	for _, b := range slices.Concat(a.backendsByFamily()...) {
		canServe := withPods[b.Name] && b.Role == subset.Serving && !a.Facts.RefusedMembers.Has(b.Address)
		if canServe && current[b.Name].Role == subset.NoMember && !b.NotReady {
			joining.Insert(b.Name)
		}
	}
	if len(joining) == 0 {
		return
	}
	a.selection.PodsFirst = true
	for _, b := range lists.Pointers(a.backends) {
		if current[b.Name].Role == subset.NoMember && !joining.Has(b.Name) {
			b.Role = subset.NoMember
		}
	}
}

// trimToQuota returns the desired members of a pool without those that the Service can do without, if Octavia's quota of
// members has been reached. Nodes are then added only up to the limit, and each takes the place of a drained member.
func (a *assigner) trimToQuota(p *Port, members []tree.Member) []tree.Member {
	if p.UsesPods || !a.selection.ByNodeStatus {
		return members
	}
	current := sets.New(lists.Map(ptr.Deref(a.existingPool(p), tree.Pool{}).Members, func(m tree.Member) string { return m.Address })...)
	room, drained := a.Limit*len(a.memberFamilies(p)), []string(nil)
	for _, m := range members {
		switch {
		case !current.Has(m.Address):
		case *m.Weight > 0:
			room--
		default:
			drained = append(drained, m.Address)
		}
	}
	omitted := sets.New[string]()
	for _, m := range members {
		switch {
		case current.Has(m.Address):
		case *m.Weight == 0 || room <= 0:
			omitted.Insert(m.Address)
		default:
			room--
			if len(drained) > 0 {
				omitted.Insert(drained[0])
				drained = drained[1:]
			}
		}
	}
	if len(omitted) == 0 {
		return members
	}
	if !a.Facts.MemberQuotaReached {
		a.selection.HasOptionalMembers = true
		return members
	}
	return slices.DeleteFunc(members, func(m tree.Member) bool { return omitted.Has(m.Address) })
}

// isOnTrial reports whether the Service has more members than its limit because other nodes are being tried.
func (in *Input) isOnTrial() bool {
	return slices.ContainsFunc(in.Existing.Listeners, func(l *tree.Listener) bool {
		return l.Pool != nil && countServingNodes(l.Pool) > in.Limit &&
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return owner.IsTrialMemberName(m.Name) })
	})
}

// MonitoredPools returns the pools whose health checks decide Facts.Search. There are none if all nodes get connections
// anyway. onTrial is true if the pools have members that the search has added.
func MonitoredPools(in Input) (pools []*tree.Pool, onTrial bool) {
	allUsable := !slices.ContainsFunc(in.Nodes.Selected, func(n nodes.Node) bool { return !n.Status.Usable() })
	if in.hasLocalPolicy() || allUsable && len(in.Nodes.Selected) <= in.Limit {
		return nil, false
	}
	for _, p := range lists.Pointers(in.Ports) {
		pool := in.existingPool(p)
		if p.UsesPods || pool == nil || pool.Monitor == nil || pool.Monitor.Disabled {
			continue
		}
		pools = append(pools, pool)
	}
	// A UDP monitor treats a dropped packet as success, so it counts only if there is no other.
	if conclusive := lists.Filter(pools, func(pool *tree.Pool) bool { return pool.Monitor.Type != "UDP-CONNECT" }); len(conclusive) > 0 {
		pools = conclusive
	}
	return pools, in.isOnTrial()
}
