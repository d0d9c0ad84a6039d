package assign

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// ownership says who owns a load balancer, from the point of view of one Service.
type ownership int

const (
	// unrelated means that the load balancer belongs to another Service or a user. The Service can only share it.
	unrelated ownership = iota
	// ownedByOtherCluster means that the load balancer has the tag of another cluster.
	ownedByOtherCluster
	// unproven means that the load balancer is named after the Service, but could belong to another cluster with the same
	// --cluster-name.
	unproven
	// ownedByService means that the load balancer was created for the Service.
	ownedByService
)

// ownershipOfBalancer decides who owns a load balancer. The first matching row applies:
//
//	it has the tag of another cluster                                       → ownedByOtherCluster
//	it has this cluster's tag, and the Service in its name or description   → ownedByService
//	it has the legacy name, which contains the Service's UID                → ownedByService
//	it is named after the Service, and hasOwnershipProof is true            → ownedByService
//	it is named after the Service and the current --cluster-name            → unproven
//	anything else                                                           → unrelated
func (a *assigner) ownershipOfBalancer(b *tree.Balancer) ownership {
	switch {
	case a.belongsToOtherCluster(b):
		return ownedByOtherCluster
	case a.hasClusterTag(b) && a.isNamedForService(b), b.Name == a.legacyName:
		return ownedByService
	case a.matchesServiceName(b.Name) && a.hasOwnershipProof(b):
		return ownedByService
	case b.Name == a.generatedName:
		return unproven
	default:
		return unrelated
	}
}

// hasOwnershipProof reports whether a load balancer without a cluster tag was created for this Service. Its name does
// not prove that, because another cluster might have a Service of the same name. So the function checks the pool
// members, and the Service's status and annotation load-balancer-id.
func (a *assigner) hasOwnershipProof(b *tree.Balancer) bool {
	switch {
	case a.membersAreNodes(b, b.Name):
		return true
	case !a.statusHasAddressOf(b):
		return false
	case a.hasMemberInCluster(b, b.Name):
		return true
	case b.ID != a.balancerID:
		return false
	case b.Name == a.generatedName:
		return true
	default:
		// b's name contains a different cluster name, so b might belong to a Service of the same name in that cluster.
		// This Service's annotation load-balancer-id would then mean that it shares b, not that it owns b.
		return a.hasAddress(b, a.claim.Shown) && !a.isGuestOfSameNamedService(b)
	}
}

// isGuestOfSameNamedService reports whether this Service only shares b, although b seems to be named after it. For
// example, default/web of cluster A can share kube_service_B_default_web.
func (a *assigner) isGuestOfSameNamedService(b *tree.Balancer) bool {
	for name := range serviceTagsOn(b) {
		if name != b.Name && a.matchesServiceName(name) {
			return true
		}
	}
	return a.wasGuest()
}

// isNamedForService reports whether b is named after the Service. If b has this cluster's tag, it still matches after a
// manual rename or a change of --cluster-name.
func (a *assigner) isNamedForService(b *tree.Balancer) bool {
	if b.Name == a.generatedName || b.Name == a.legacyName {
		return true
	}
	if b.ID == a.balancerID && !strings.HasPrefix(b.Name, owner.ServicePrefix) {
		_, service := owner.ParseDescription(b.Description)
		return service == a.serviceRef.String() && a.hasClusterTag(b)
	}
	return a.matchesServiceName(b.Name) && a.hasClusterTag(b)
}

// matchesServiceName reports whether name is kube_service_<any cluster>_<namespace>_<name> for this Service.
func (a *assigner) matchesServiceName(name string) bool {
	return name == a.generatedName || a.serviceRef.MatchesBalancerName(name)
}

// serviceTagsOn returns a map whose keys are the kube_service_* tags of all Services on b. The value is true if that
// Service has a listener or pool on b, and false if it has only a tag on b itself.
func serviceTagsOn(b *tree.Balancer) map[string]bool {
	users := map[string]bool{}
	for _, name := range owner.ServicesOfPart(b.Tags, "") {
		users[name] = false
	}
	for _, name := range slices.Concat(b.ServicesOfParts()...) {
		users[name] = true
	}
	return users
}

// ownTagsOn returns the tags that stand for this Service on b, and whether the Service has a listener or pool there.
func (a *assigner) ownTagsOn(b *tree.Balancer) (names []string, hasChildren bool) {
	users := serviceTagsOn(b)
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if a.isOwnTagOn(b, name) {
			names = append(names, name)
			hasChildren = hasChildren || users[name]
		}
	}
	return names, hasChildren
}

func (a *assigner) hasListenerOrPoolOn(b *tree.Balancer) bool {
	_, hasChildren := a.ownTagsOn(b)
	return hasChildren
}

// isOwnTagOn reports whether a kube_service_* tag on b stands for this Service, and not for a Service of the same name in
// another cluster.
func (a *assigner) isOwnTagOn(b *tree.Balancer, name string) bool {
	switch {
	case name == a.legacyName:
		return true
	case !a.matchesServiceName(name):
		return false
	case a.hasClusterTag(b) && !a.isTagFromOtherCluster(b, name):
		return true
	case name == a.generatedName && b.ID == a.balancerID, name == b.Name && a.ownershipOfBalancer(b) == ownedByService:
		return true
	default:
		return a.membersAreNodes(b, name) || a.hasMemberInCluster(b, name) || a.taggedChildrenMatchService(b, name)
	}
}

// taggedChildrenMatchService reports whether the listeners and pools with this kube_service_* tag match this Service.
// All of these must hold:
//   - the Service refers to b, and has b's address in its status and its address annotation
//   - one of the listeners has a port of the Service
//   - the members include a node of this cluster, unless there are no members or the Service uses pods as members
func (a *assigner) taggedChildrenMatchService(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	refersAndPublishes := b.ID == a.balancerID && a.claim.Recorded && a.hasAddress(b, a.claim.Shown)
	membersFit := len(members) == 0 || spec.UsesPodMembers(a.service) || len(a.membersThatAreNodes(b, members)) > 0
	hasPort := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return slices.Contains(l.Tags, name) && slices.Contains(a.claim.Keys, l.Key())
	})
	return refersAndPublishes && membersFit && hasPort
}

// isTagFromOtherCluster reports whether a kube_service_* tag on b seems to come from another cluster: it contains an
// unknown cluster name, and its pool members are not nodes or pods of this cluster.
func (a *assigner) isTagFromOtherCluster(b *tree.Balancer, name string) bool {
	if name == a.generatedName || owner.ClusterOfBalancerName(name) == owner.ClusterOfBalancerName(b.Name) {
		return false
	}
	members := membersOf(b, name)
	if len(members) == 0 || spec.UsesPodMembers(a.service) {
		return false
	}
	return a.nodeOfPod(members[0]) == nil && len(a.membersThatAreNodes(b, members)) == 0
}

// statusHasAddressOf reports whether the Service's status has an address of b. That suggests that the Service really
// uses b, because copying a manifest copies the annotations but not the status.
//
// If the status has only host names, there is no address to compare. The result is then true unless the Service already
// has a load balancer with this cluster's tag.
func (a *assigner) statusHasAddressOf(b *tree.Balancer) bool {
	ingress := a.service.Status.LoadBalancer.Ingress
	if !slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return i.IP != "" }) {
		return len(ingress) > 0 && !slices.ContainsFunc(a.balancersMatchingService(), func(b *tree.Balancer) bool { return a.isNamedForService(b) && a.hasClusterTag(b) })
	}
	return slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return a.hasAddress(b, i.IP) })
}

// membersOf returns the pool members of the Service with this kube_service_* tag.
func membersOf(b *tree.Balancer, name string) (members []tree.Member) {
	for _, pool := range b.AllPools() {
		if slices.Contains(pool.Tags, name) || strings.HasSuffix(pool.Name, "_"+name) {
			members = append(members, pool.Members...)
		}
	}
	return members
}

// membersAreNodes reports whether the pools with this kube_service_* tag have members, and all of them are nodes of
// this cluster.
func (a *assigner) membersAreNodes(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	return len(members) > 0 && len(a.membersThatAreNodes(b, members)) == len(members)
}

// hasMemberInCluster reports whether the pools with this kube_service_* tag contain a node or pod of this cluster. One
// such member is enough, because the nodes or pods of the other members might have been deleted.
//
// Clusters in different networks can have the same pod CIDRs, so a pod counts only if its node is in the VIP's subnet.
func (a *assigner) hasMemberInCluster(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	subnetsOf := a.nodeSubnets()
	inVIPSubnet := func(at v1.NodeAddress) bool { return slices.Contains(subnetsOf[at.Address], b.VIP.SubnetID) }
	hasNodesName := func(m tree.Member) bool {
		return slices.ContainsFunc(a.Nodes, func(node *v1.Node) bool { return node.Name == m.Name })
	}
	isOurPod := func(m tree.Member) bool {
		node := a.nodeOfPod(m)
		return node != nil && slices.ContainsFunc(node.Status.Addresses, inVIPSubnet)
	}
	return slices.ContainsFunc(a.membersThatAreNodes(b, members), hasNodesName) || slices.ContainsFunc(members, isOurPod)
}

// nodeOfPod returns the node whose pod CIDRs contain the member's address, or nil.
func (a *assigner) nodeOfPod(m tree.Member) *v1.Node {
	return lists.Find(a.Nodes, func(node *v1.Node) bool {
		return slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return (&neutron.Subnet{CIDR: cidr}).Contains(m.Address) })
	})
}

// membersThatAreNodes returns the members that are nodes of this cluster. Another cluster can use the same addresses,
// so a member must match a node in both address and subnet. If the member's address lies outside its subnet, it is
// reached through a router, and only the address is compared.
func (a *assigner) membersThatAreNodes(b *tree.Balancer, members []tree.Member) []tree.Member {
	ours, subnetsOf := spec.NodeAddresses(a.Nodes), a.nodeSubnets()
	return slices.DeleteFunc(slices.Clone(members), func(m tree.Member) bool {
		id := b.VIP.SubnetID
		if m.SubnetID != nil {
			id = cmp.Or(*m.SubnetID, id)
		}
		elsewhere := len(subnetsOf[m.Address]) > 0 && !slices.Contains(subnetsOf[m.Address], id) &&
			slices.ContainsFunc(a.Subnets, func(s neutron.Subnet) bool { return s.ID == id && s.Contains(m.Address) })
		return !ours[m.Address] || elsewhere
	})
}

// sharesOtherClusterBalancer reports whether the Service already uses b, a load balancer of another cluster.
// kubernetes/cloud-provider-openstack allows such sharing.
func (a *assigner) sharesOtherClusterBalancer(b *tree.Balancer) bool {
	if a.matchesServiceName(b.Name) || a.Cluster.HandedOver(b.Tags) || !slices.Contains(b.Tags, a.generatedName) {
		return false
	}
	return len(a.membersThatAreNodes(b, membersOf(b, a.generatedName))) > 0 || a.statusHasAddressOf(b)
}

// ClusterUID infers the cluster UID from load balancer tags, for a process that is not allowed to read the UID from
// Kubernetes. It returns the UID on more than half of the Services' tagged load balancers, or "" if there is no such
// majority.
//
// A load balancer counts only if its address is in its Service's status. That excludes Services whose manifest was
// copied from another cluster.
func ClusterUID(in *Input) string {
	l := newLookup(in)
	votes := map[string]int{}
	total := 0
	for _, service := range in.Services {
		b := l.balancer(spec.BalancerID(service))
		if b == nil {
			continue
		}
		a := newAssigner(l, service)
		ours := a.isNamedForService(b) && a.statusHasAddressOf(b) && !a.mayBeHandedOver(b)
		if uid := owner.MarkedCluster(b.Tags, b.Description); ours && uid != "" {
			votes[uid]++
			total++
		}
	}
	for uid, n := range votes {
		if 2*n > total {
			return uid
		}
	}
	return ""
}
