package members

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// With externalTrafficPolicy=Local, a node without a pod of the Service drops its traffic. The ovn provider cannot ask
// kube-proxy which nodes have a pod, so its pools follow the pods: only the nodes with a pod are members.
// docs/developing/performance.md compares this with a health monitor.

// NeedsLocalEndpoints reports whether Assign requires Facts.LocalEndpoints.
func NeedsLocalEndpoints(in Input) bool {
	return in.hasLocalPolicy() && (in.mayFollowPods() || in.mayHaveBeenLimited() || in.mayExceedHeartbeat())
}

// mayFollowPods reports whether the Service's pools follow its pods while it has externalTrafficPolicy=Local.
//
// That is false for a Service that already had this policy under an earlier release or another controller, even if its
// load balancer is recreated. Any other Service has a tag on its pools, which outlasts the loss of the annotations, and
// an entry in the load-balancer-settings annotation, which outlasts the loss of the load balancer.
func (in *Input) mayFollowPods() bool {
	if in.Caps.Provider != tree.OVN || !in.Caps.Has(tree.Tags) {
		return false
	}
	pools := slices.Concat(slices.Collect(maps.Values(in.Existing.Unattached))...)
	for _, l := range in.Existing.Listeners {
		pools = append(pools, l.Pool)
	}
	isNew := len(pools) == 0 && !in.HasIngress
	return isNew || !in.hasLocalPolicy() || in.Last.FollowsPods.Is(stored.On) || slices.ContainsFunc(pools, hasFollowsPodsTag)
}

func hasFollowsPodsTag(pool *tree.Pool) bool {
	return pool != nil && slices.Contains(pool.Tags, owner.FollowsPodsTag)
}

// Record returns the entry of the load-balancer-settings annotation that indicates whether the pools may follow the pods.
func Record(in Input) (entries stored.Settings) {
	if in.mayFollowPods() {
		entries.FollowsPods.Set(stored.On)
	}
	return entries
}

// tagPoolIfFollowingPods saves the result of mayFollowPods on the port's desired pool. An existing pool is not updated
// until the Service has externalTrafficPolicy=Local.
func (a *assigner) tagPoolIfFollowingPods(p *Port, pool *tree.Pool) {
	current := a.existingPool(p)
	if a.followsPods && (p.HealthCheckNodePort != 0 || current == nil || hasFollowsPodsTag(current)) {
		pool.Tags = lists.Unique(append(slices.Clip(pool.Tags), owner.FollowsPodsTag))
	}
}

// FollowsPods reports whether only the nodes with a pod are meant to be members of an existing pool of the Service.
func FollowsPods(service *v1.Service, provider string, pool *tree.Pool) bool {
	local := service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
	return local && provider == tree.OVN && hasFollowsPodsTag(pool) && !monitorFindsPods(pool.Protocol, pool.MonitorID != "")
}

// monitorFindsPods reports whether an ovn pool detects the nodes without a pod by itself. Such a pool keeps all nodes as
// members, so that it does not depend on the controller when a pod moves. A UDP monitor treats a dropped packet as
// success.
func monitorFindsPods(protocol tree.Protocol, monitored bool) bool {
	return monitored && protocol == tree.TCP
}

// followPods removes the nodes without a pod from the port's desired pool, if that pool follows the pods.
func (a *assigner) followPods(p *Port, pool *tree.Pool) {
	if !a.followsPods || p.HealthCheckNodePort == 0 || monitorFindsPods(pool.Protocol, pool.Monitor != nil) {
		return
	}
	pool.FollowsPods = true
	known := a.Facts.LocalEndpoints
	if known.Forbidden {
		a.report.Warn(problem.UnwatchedTraffic, "all nodes are members, so traffic to nodes without a pod may be lost: %v", known.Err)
		return
	}
	if known.Err == nil && len(known.Slices) == 0 {
		return
	}
	current := ptr.Deref(a.existingPool(p), tree.Pool{}).Members
	var chosen []tree.Member
	for _, family := range a.memberFamilies(p) {
		candidates := lists.Filter(pool.Members, func(m tree.Member) bool { return ips.FamilyOf(m.Address) == family })
		nodes := groupNodesByPodState(known.Slices, p.Name, family)
		if len(nodes.serving) > 0 && len(candidates) > 0 && len(membersOnNodes(candidates, nodes.serving)) == 0 {
			a.report.Warn(problem.UnwatchedTraffic, "the Service's pods run only on nodes that are down or cannot be members, so traffic may be lost; "+
				"check the label %s and the annotation %s", v1.LabelNodeExcludeBalancers, setting.Prefix+setting.NodeSelector)
		}
		ofFamily := lists.Filter(current, func(m tree.Member) bool { return ips.FamilyOf(m.Address) == family })
		chosen = append(chosen, a.withoutLaterAdditions(chooseLocalMembers(candidates, current, nodes), ofFamily)...)
	}
	slices.SortFunc(chosen, func(x, y tree.Member) int { return x.Compare(y.Target) })
	pool.Members = append(pool.Members[:0], chosen...)
}

// withoutLaterAdditions leaves all new members but one to the next plan, if there are more than two and the pool has obsolete
// members. Those drop their share of the connections, and ovn takes seconds for each addition.
func (in *Input) withoutLaterAdditions(chosen, current []tree.Member) []tree.Member {
	target := func(m tree.Member) tree.Target { return m.Target }
	existing := sets.New(lists.Map(current, target)...)
	added := lists.Filter(chosen, func(m tree.Member) bool {
		return !existing.Has(m.Target) && !in.Facts.RefusedMembers.Has(m.Address)
	})
	hasObsolete := !sets.New(lists.Map(chosen, target)...).IsSuperset(existing)
	if len(added) <= 2 || !hasObsolete || in.Facts.Balancer.Provisioning == tree.Failed {
		return chosen
	}
	return lists.Filter(chosen, func(m tree.Member) bool { return existing.Has(m.Target) || m.Target == added[0].Target })
}

// chooseLocalMembers returns the first of these selections from candidates that is not empty:
//  1. The nodes with a pod that is ready, or terminating and still serving. kube-proxy forwards to both. ovn cannot drain
//     a member, and removing it would cut the terminating pod's open connections.
//  2. The nodes with a pod that is not ready yet, so that it gets traffic as soon as it is.
//  3. The current members, because the next pod often starts on the same node, and ovn takes a second for each change.
//  4. All candidates.
func chooseLocalMembers(candidates, current []tree.Member, nodes nodesByPodState) []tree.Member {
	for _, names := range []sets.Set[string]{nodes.serving, nodes.starting} {
		if chosen := membersOnNodes(candidates, names); len(chosen) > 0 {
			return chosen
		}
	}
	addresses := sets.New(lists.Map(current, func(m tree.Member) string { return m.Address })...)
	if kept := lists.Filter(candidates, func(m tree.Member) bool { return addresses.Has(m.Address) }); len(kept) > 0 {
		return kept
	}
	return candidates
}

func membersOnNodes(members []tree.Member, names sets.Set[string]) []tree.Member {
	return lists.Filter(members, func(m tree.Member) bool { return names.Has(m.Name) || names.Has(unknownNode) })
}

// unknownNode stands for the node of an endpoint without nodeName, which can be any node.
const unknownNode = ""

// nodesByPodState holds the names of the nodes that have a pod in each state.
type nodesByPodState struct{ serving, starting sets.Set[string] }

// groupNodesByPodState returns the nodes with pods for one port and IP family. A pod that does not have the port or an
// address of the family counts as starting, because the EndpointSlices can lag behind an edit of the Service.
func groupNodesByPodState(all []*discovery.EndpointSlice, portName string, family v1.IPFamily) nodesByPodState {
	nodes := nodesByPodState{serving: sets.New[string](), starting: sets.New[string]()}
	for _, slice := range all {
		hasPort := slices.ContainsFunc(slice.Ports, func(p discovery.EndpointPort) bool { return ptr.Deref(p.Name, "") == portName })
		for _, e := range lists.Pointers(slice.Endpoints) {
			pod, serves := newPod(e, 0)
			switch name := ptr.Deref(e.NodeName, unknownNode); {
			case serves && hasPort && pod.family == family:
				nodes.serving.Insert(name)
			case !ptr.Deref(e.Conditions.Terminating, false):
				nodes.starting.Insert(name)
			}
		}
	}
	return nodes
}
