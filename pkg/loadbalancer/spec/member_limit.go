package spec

import (
	"cmp"
	"math"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// noMemberLimit is the limit of a Service whose pools take all nodes.
const noMemberLimit = math.MaxInt32

// MemberLimit returns the number of usable nodes at which the Service's pools are full. It is larger than any cluster
// if the Service has no such limit.
func MemberLimit(service *v1.Service, conf config.LoadBalancer) int {
	if service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
		return noMemberLimit
	}
	return readMemberLimit(annotation.Of(service.Annotations), conf)
}

func readMemberLimit(s annotation.Scope, conf config.LoadBalancer) int {
	return min(cmp.Or(s.Int(setting.MaxMemberNodes, conf.MaxMemberNodes).Value, noMemberLimit), noMemberLimit)
}

// LimitsNodes reports whether there are more nodes than the Service's limit.
func (intent Intent) LimitsNodes() bool { return len(intent.nodes) > intent.memberLimit }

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
	current, withPods := builder.newCandidates(), nodesWithPods(Input{Endpoints: builder.facts.LocalEndpoints.Slices})
	joining := sets.New[string]()
	for _, b := range slices.Concat(builder.backendsByFamily()...) {
		canServe := withPods[b.name] && b.role == subset.Serving && !builder.facts.RefusedMembers.Has(b.address)
		if canServe && current[b.name].Role == subset.NoMember && !b.notReady {
			joining.Insert(b.name)
		}
	}
	if len(joining) == 0 {
		return
	}
	builder.desired.Selection.PodsFirst = true
	for _, b := range lists.Pointers(builder.backends) {
		if current[b.name].Role == subset.NoMember && !joining.Has(b.name) {
			b.role = subset.NoMember
		}
	}
}

// trimToQuota returns the desired members of a pool without those that the Service can do without, if Octavia's quota of
// members has been reached. Nodes are then added only up to the limit, and each takes the place of a drained member.
func (builder *listenerBuilder) trimToQuota(p *port.Port, members []tree.Member) []tree.Member {
	if p.UsesPodMembers || !builder.desired.Selection.ByNodeStatus {
		return members
	}
	current := sets.New(lists.Map(ptr.Deref(builder.existingPool(p), tree.Pool{}).Members, func(m tree.Member) string { return m.Address })...)
	room, drained := builder.memberLimit*len(builder.memberFamilies(p)), []string(nil)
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
	if !builder.facts.MemberQuotaReached {
		builder.desired.Selection.HasOptionalMembers = true
		return members
	}
	return slices.DeleteFunc(members, func(m tree.Member) bool { return omitted.Has(m.Address) })
}

// poolsInUse returns the Service's pools that have members. If there are none, it returns those on the load balancers that
// the Service is leaving, so that it keeps its nodes and they keep the managed security group.
func (builder *listenerBuilder) poolsInUse() []*tree.Pool {
	hasMembers := func(pool *tree.Pool) bool { return pool != nil && len(pool.Members) > 0 }
	pools := lists.Filter(builder.ownPools(), hasMembers)
	if len(pools) > 0 {
		return pools
	}
	return lists.Filter(builder.existing.PreviousPools, hasMembers)
}

// ownPools returns the pools of the Service's listeners, which can be nil, and then its pools without a listener.
func (builder *listenerBuilder) ownPools() []*tree.Pool {
	pools := lists.Map(builder.existing.Listeners, func(l *tree.Listener) *tree.Pool { return l.Pool })
	for _, port := range sets.List(sets.KeySet(builder.existing.Unattached)) {
		pools = append(pools, builder.existing.Unattached[port]...)
	}
	return pools
}

// isOnTrial reports whether the Service has more members than its limit because other nodes are being tried.
func (builder *listenerBuilder) isOnTrial() bool {
	return slices.ContainsFunc(builder.existing.Listeners, func(l *tree.Listener) bool {
		return l.Pool != nil && countServingNodes(l.Pool) > builder.memberLimit &&
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return owner.IsTrialMemberName(m.Name) })
	})
}

// MonitoredPools returns the pools whose health checks decide Facts.Search. There are none if all nodes get connections
// anyway. onTrial is true if the pools have members that the search has added.
func (intent Intent) MonitoredPools(f facts.Facts) (pools []*tree.Pool, onTrial bool) {
	allUsable := !slices.ContainsFunc(intent.nodes, func(n node) bool { return !n.status.Usable() })
	if intent.hasLocalPolicy() || allUsable && !intent.LimitsNodes() {
		return nil, false
	}
	builder := intent.newResolver(f).newListenerBuilder()
	for _, p := range lists.Pointers(intent.ports) {
		pool := builder.existingPool(p)
		if p.UsesPodMembers || pool == nil || pool.Monitor == nil || pool.Monitor.Disabled {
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
