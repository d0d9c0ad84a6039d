package assign

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// ownership says who owns a load balancer, from the point of view of one Service.
type ownership int

const (
	// unrelated means that the load balancer was created neither for the Service nor by another cluster. The Service can
	// only share it.
	unrelated ownership = iota
	// ownedByOtherCluster means that the load balancer has the tag of another cluster.
	ownedByOtherCluster
	// unproven means that the load balancer has the Service's generated name, but could belong to another cluster with
	// the same cluster name.
	unproven
	// ownedByService means that the load balancer was created for the Service.
	ownedByService
)

// ownerOf decides who owns a load balancer. The first matching row applies:
//
//	it has the tag of another cluster                                       → ownedByOtherCluster
//	it has this cluster's tag, and the Service in its name or description   → ownedByService
//	it has the legacy name, which contains the Service's UID                → ownedByService
//	it has the generated name under any cluster name, and there is proof    → ownedByService
//	it has the generated name under the current cluster name                → unproven
//	anything else                                                           → unrelated
func (a *assigner) ownerOf(b *tree.Balancer) ownership {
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

// hasOwnershipProof reports whether a load balancer without a cluster tag was created for this Service, and not for a
// Service of the same name in another cluster. One proof is that all members are nodes of this cluster. The other is that
// the Service has the load balancer's address in its status, and either has a member there or refers to its ID.
func (a *assigner) hasOwnershipProof(b *tree.Balancer) bool {
	switch {
	case a.membersAreNodes(b, b.Name):
		return true
	case !a.publishesAddressOf(b):
		return false
	case a.hasMemberInCluster(b, b.Name):
		return true
	case b.ID != a.balancerID:
		return false
	case b.Name == a.generatedName:
		return true
	default:
		// The load balancer has another cluster name, so the annotation may be a request to share it.
		return a.hasAddress(b, a.claim.Shown) && !a.isGuestOfSameNamedService(b)
	}
}

// isGuestOfSameNamedService reports whether this Service is only a guest on b, whose owner is a Service with the same
// namespace and name under another cluster name.
func (a *assigner) isGuestOfSameNamedService(b *tree.Balancer) bool {
	for name := range servicesOn(b) {
		if name != b.Name && a.matchesServiceName(name) {
			return true
		}
	}
	return a.wasGuest()
}

// isNamedForService reports whether a load balancer has the generated or legacy name of the Service. A load balancer with
// this cluster's tag also matches if it was named under another --cluster-name, or if somebody has renamed it.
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

// matchesServiceName reports whether a name or tag is the Service's generated name under any cluster name.
func (a *assigner) matchesServiceName(name string) bool {
	return name == a.generatedName || a.serviceRef.MatchesBalancerName(name)
}

// servicesOn returns the generated Service names in the tags of a load balancer and its child resources. A value is true
// if that Service has child resources there.
func servicesOn(b *tree.Balancer) map[string]bool {
	users := map[string]bool{}
	for _, name := range owner.ServicesOfPart(b.Tags, "") {
		users[name] = false
	}
	for _, name := range slices.Concat(b.ServicesOfParts()...) {
		users[name] = true
	}
	return users
}

// ownNamesOn returns the generated names under which the Service uses a load balancer, and whether the Service has child
// resources there.
func (a *assigner) ownNamesOn(b *tree.Balancer) (names []string, hasChildren bool) {
	users := servicesOn(b)
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if a.isOwnNameOn(b, name) {
			names = append(names, name)
			hasChildren = hasChildren || users[name]
		}
	}
	return names, hasChildren
}

// hasChildrenOn reports whether the Service has a listener or a pool on a load balancer.
func (a *assigner) hasChildrenOn(b *tree.Balancer) bool {
	_, hasChildren := a.ownNamesOn(b)
	return hasChildren
}

// isOwnNameOn reports whether a generated name on a load balancer identifies this Service. If the load balancer lacks
// this cluster's tag, the name could belong to a Service of another cluster. In that case a member must be a node or pod
// of this cluster, or the Service must refer to the load balancer.
func (a *assigner) isOwnNameOn(b *tree.Balancer, name string) bool {
	switch {
	case name == a.legacyName:
		return true
	case !a.matchesServiceName(name):
		return false
	case a.hasClusterTag(b) && !a.isNameFromOtherCluster(b, name):
		return true
	case name == a.generatedName && b.ID == a.balancerID, name == b.Name && a.ownerOf(b) == ownedByService:
		return true
	default:
		return a.membersAreNodes(b, name) || a.hasMemberInCluster(b, name) || a.usesBalancerUnderName(b, name)
	}
}

// usesBalancerUnderName reports whether the Service evidently uses b under the given generated name. The Service must
// refer to b and have its address in the status, and a listener with that tag must have one of the Service's ports. One
// member must be a node of this cluster, unless there are no members or the Service uses pods as members.
func (a *assigner) usesBalancerUnderName(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	refersAndPublishes := b.ID == a.balancerID && a.claim.Recorded && a.hasAddress(b, a.claim.Shown)
	membersFit := len(members) == 0 || spec.UsesPodMembers(a.service) || len(a.nodesAmong(b, members)) > 0
	hasPort := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return slices.Contains(l.Tags, name) && slices.Contains(a.claim.Keys, l.Key())
	})
	return refersAndPublishes && membersFit && hasPort
}

// isNameFromOtherCluster reports whether a generated name on a load balancer of this cluster belongs to a Service of the
// same name in another cluster. That is assumed if this cluster is not known to have used that cluster name, and the
// members are not its nodes or pods.
func (a *assigner) isNameFromOtherCluster(b *tree.Balancer, name string) bool {
	if name == a.generatedName || owner.ClusterOfBalancerName(name) == owner.ClusterOfBalancerName(b.Name) {
		return false
	}
	members := membersOf(b, name)
	if len(members) == 0 || spec.UsesPodMembers(a.service) {
		return false
	}
	return a.nodeOfPod(members[0]) == nil && len(a.nodesAmong(b, members)) == 0
}

// publishesAddressOf reports whether the Service has an address of the load balancer in its status. That is evidence of
// ownership, because a copied Service has the annotations of the original but never its status. A status with only host
// names is accepted as long as no load balancer of the Service has this cluster's tag.
func (a *assigner) publishesAddressOf(b *tree.Balancer) bool {
	ingress := a.service.Status.LoadBalancer.Ingress
	if !slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return i.IP != "" }) {
		return len(ingress) > 0 && !slices.ContainsFunc(a.matchingBalancers(), func(b *tree.Balancer) bool { return a.isNamedForService(b) && a.hasClusterTag(b) })
	}
	return slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return a.hasAddress(b, i.IP) })
}

// membersOf returns the pool members of the Service with this generated name.
func membersOf(b *tree.Balancer, name string) (members []tree.Member) {
	for _, pool := range b.AllPools() {
		if slices.Contains(pool.Tags, name) || strings.HasSuffix(pool.Name, "_"+name) {
			members = append(members, pool.Members...)
		}
	}
	return members
}

// membersAreNodes reports whether the pools with this Service name have members, and each is a node of this cluster.
func (a *assigner) membersAreNodes(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	return len(members) > 0 && len(a.nodesAmong(b, members)) == len(members)
}

// hasMemberInCluster reports whether at least one member of the named Service's pools is a node or pod of this cluster.
// One is enough, because the others may have been deleted. A node must match by address and name. For a pod, the load
// balancer must be in the subnet of the pod's node, because clusters in other networks can have the same pod CIDRs.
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
	return slices.ContainsFunc(a.nodesAmong(b, members), hasNodesName) || slices.ContainsFunc(members, isOurPod)
}

// nodeOfPod returns the node whose pod CIDRs contain the member's address, or nil.
func (a *assigner) nodeOfPod(m tree.Member) *v1.Node {
	return lists.Find(a.Nodes, func(node *v1.Node) bool {
		return slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return (&tree.Subnet{CIDR: cidr}).Contains(m.Address) })
	})
}

// nodesAmong returns the members that are nodes of this cluster. It also compares subnets, because nodes of another
// cluster may have the same addresses in another subnet. If a member's address is outside its subnet, the member is
// reached through a router, and the subnet is ignored.
func (a *assigner) nodesAmong(b *tree.Balancer, members []tree.Member) []tree.Member {
	ours, subnetsOf := spec.NodeAddresses(a.Nodes), a.nodeSubnets()
	return slices.DeleteFunc(slices.Clone(members), func(m tree.Member) bool {
		id := b.VIP.SubnetID
		if m.SubnetID != nil {
			id = cmp.Or(*m.SubnetID, id)
		}
		elsewhere := len(subnetsOf[m.Address]) > 0 && !slices.Contains(subnetsOf[m.Address], id) &&
			slices.ContainsFunc(a.Subnets, func(s tree.Subnet) bool { return s.ID == id && s.Contains(m.Address) })
		return !ours[m.Address] || elsewhere
	})
}

// alreadyShares reports whether the Service already uses a load balancer of another cluster, which
// kubernetes/cloud-provider-openstack allows. The load balancer must have the Service's tag. In addition, a member must
// be a node of this cluster, or the Service must have the load balancer's address in its status.
func (a *assigner) alreadyShares(b *tree.Balancer) bool {
	if a.matchesServiceName(b.Name) || a.Cluster.HandedOver(b.Tags) || !slices.Contains(b.Tags, a.generatedName) {
		return false
	}
	return len(a.nodesAmong(b, membersOf(b, a.generatedName))) > 0 || a.publishesAddressOf(b)
}

// ClusterUID infers the cluster UID from the tags of this cluster's load balancers, for a process that is not allowed to
// read the UID from Kubernetes. It returns the UID that more than half of the tagged load balancers have, or "".
//
// A load balancer counts if it has the generated name of a Service that both refers to its ID and has its address in the
// status. A Service that was copied from another cluster never does both.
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
		ours := a.isNamedForService(b) && a.publishesAddressOf(b) && !a.mayBeHandedAway(b)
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
