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

// ownership is who owns a load balancer, from a Service's point of view.
type ownership int

const (
	// unrelated: neither created for the Service nor by another cluster. It can only be shared.
	unrelated ownership = iota
	// foreign: created by another cluster.
	foreign
	// unproven: it has the Service's name, which another cluster with the same name would also generate.
	unproven
	// own: created for the Service.
	own
)

// ownerOf decides who owns a load balancer. The first matching row applies:
//
//	it has the mark of another cluster                                        → foreign
//	it has our mark, and the Service in its name or description               → own
//	it has the legacy name, which contains the Service's UID                  → own
//	it does not have the generated name                                       → unrelated
//	the Service's pools on it have members, all of them our nodes             → own
//	the Service's annotation and its status both refer to it                  → own
//	anything else                                                             → unproven
func (a *assigner) ownerOf(b *tree.Balancer) ownership {
	switch {
	case a.foreign(b):
		return foreign
	case a.marked(b) && a.hasName(b), b.Name == a.legacy:
		return own
	case b.Name != a.name:
		return unrelated
	case a.membersAreNodes(b, a.name), b.ID == a.named && a.showsAddressOf(b):
		return own
	}
	return unproven
}

func (a *assigner) marked(b *tree.Balancer) bool { return a.Cluster.Marked(b.Tags, b.Description) }

func (a *assigner) foreign(b *tree.Balancer) bool {
	uid := owner.MarkedCluster(b.Tags, b.Description)
	return uid != "" && uid != a.Cluster.UID && !a.Cluster.Awaits(b.Tags)
}

// hasName reports whether a load balancer has a generated name of the Service or, with our mark, had one: under another
// --cluster-name, or before somebody renamed it.
func (a *assigner) hasName(b *tree.Balancer) bool {
	if b.Name == a.name || b.Name == a.legacy {
		return true
	}
	if b.ID == a.named && !strings.HasPrefix(b.Name, owner.ServicePrefix) {
		_, service := owner.ParseDescription(b.Description)
		return service == a.who.String() && a.marked(b)
	}
	return a.mayBeName(b.Name) && a.marked(b)
}

// mayBeName reports whether a name or tag is the Service's in a cluster of any name.
func (a *assigner) mayBeName(name string) bool {
	return name == a.name || strings.HasSuffix(name, a.suffix) && strings.HasPrefix(name, owner.ServicePrefix)
}

// usersOf returns the generated names in the tags of a load balancer and of its parts, each with whether it has parts.
func usersOf(b *tree.Balancer) map[string]bool {
	users := map[string]bool{}
	for _, name := range owner.ServicesOfPart(b.Tags, "") {
		users[name] = false
	}
	for _, name := range slices.Concat(b.ServicesOfParts()...) {
		users[name] = true
	}
	return users
}

// namesOn returns the names under which the Service uses a load balancer. On one without our mark another cluster may
// have a Service of the same name: there a member must be our node or pod, or the Service must name it.
func (a *assigner) namesOn(b *tree.Balancer) (names []string, hasParts bool) {
	users := usersOf(b)
	for _, name := range slices.Sorted(maps.Keys(users)) {
		mine := name == a.legacy || a.mayBeName(name) && (a.marked(b) && !a.ofAnotherCluster(b, name) || name == a.name && b.ID == a.named || a.membersAreNodes(b, name) || a.hasOurMember(b, name) || a.servedUnder(b, name))
		if mine {
			names, hasParts = append(names, name), hasParts || users[name]
		}
	}
	return names, hasParts
}

// servedUnder reports whether the Service names and shows a load balancer on which this name has one of its ports,
// with one of our nodes as a member, or with members that prove nothing: none, or pods.
func (a *assigner) servedUnder(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	return b.ID == a.named && a.claim.Recorded && a.hasAddress(b, a.claim.Shown) && (len(members) == 0 || spec.UsesPodMembers(a.service) || len(a.nodesAmong(b, members)) > 0) &&
		slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
			return slices.Contains(l.Tags, name) && slices.Contains(a.claim.Keys, l.Key())
		})
}

// ofAnotherCluster reports whether a name on one of our load balancers is that of a Service like this one in a cluster
// that shares it: it is not of a cluster name that we are known to have had, and its members are not our nodes or pods.
func (a *assigner) ofAnotherCluster(b *tree.Balancer, name string) bool {
	members := membersOf(b, name)
	return name != a.name && owner.ClusterOfBalancerName(name) != owner.ClusterOfBalancerName(b.Name) &&
		len(members) > 0 && !spec.UsesPodMembers(a.service) && a.nodeOfPod(members[0]) == nil && len(a.nodesAmong(b, members)) == 0
}

// showsAddressOf reports whether the Service's status shows an address of the load balancer. A copy of a Service brings
// its annotations along, but never its status. A status with host names only is accepted while no load balancer carries
// our mark for this Service.
func (a *assigner) showsAddressOf(b *tree.Balancer) bool {
	ingress := a.service.Status.LoadBalancer.Ingress
	if !slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return i.IP != "" }) {
		return len(ingress) > 0 && !slices.ContainsFunc(a.Balancers, func(b *tree.Balancer) bool { return a.hasName(b) && a.marked(b) })
	}
	return slices.ContainsFunc(ingress, func(i v1.LoadBalancerIngress) bool { return a.hasAddress(b, i.IP) })
}

// membersOf returns those in the pools with this Service name.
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

// hasOurMember reports whether a member under this name is our node (address and name) or our pod; others may have
// left. Clusters in other networks have the same pod CIDRs, so the load balancer has to be in the subnet of the pod's node.
func (a *assigner) hasOurMember(b *tree.Balancer, name string) bool {
	members, subnetsOf := membersOf(b, name), spec.NodeSubnets(a.Nodes, a.Ports)
	near := func(at v1.NodeAddress) bool { return slices.Contains(subnetsOf[at.Address], b.VIP.SubnetID) }
	return slices.ContainsFunc(a.nodesAmong(b, members), func(m tree.Member) bool {
		return slices.ContainsFunc(a.Nodes, func(node *v1.Node) bool { return node.Name == m.Name })
	}) || slices.ContainsFunc(members, func(m tree.Member) bool {
		node := a.nodeOfPod(m)
		return node != nil && slices.ContainsFunc(node.Status.Addresses, near)
	})
}

// nodeOfPod returns the node that has the member in a pod CIDR, or nil.
func (a *assigner) nodeOfPod(m tree.Member) *v1.Node {
	return lists.Find(a.Nodes, func(node *v1.Node) bool {
		return slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return (&tree.Subnet{CIDR: cidr}).Contains(m.Address) })
	})
}

// nodesAmong returns the members that are nodes of this cluster. Those of another cluster may have the same addresses
// in another subnet. A member's subnet that does not contain its address proves nothing: it is reached through a router.
func (a *assigner) nodesAmong(b *tree.Balancer, members []tree.Member) []tree.Member {
	ours, subnetsOf := spec.NodeAddresses(a.Nodes), spec.NodeSubnets(a.Nodes, a.Ports)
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
// kubernetes/cloud-provider-openstack allows: it has its tag there, and one of our nodes as a member or the address in
// its status.
func (a *assigner) alreadyShares(b *tree.Balancer) bool {
	return !a.mayBeName(b.Name) && !a.Cluster.HandedOver(b.Tags) && slices.Contains(b.Tags, a.name) && (len(a.nodesAmong(b, membersOf(b, a.name))) > 0 || a.showsAddressOf(b))
}

// preferred sorts duplicates: one that serves first, then by id, so that the choice is stable.
func preferred(a, b *tree.Balancer) int {
	rank := map[tree.Provisioning]int{tree.PendingCreate: 1, tree.Failed: 2, tree.PendingDelete: 3}
	return cmp.Or(rank[a.Provisioning]-rank[b.Provisioning], strings.Compare(a.ID, b.ID))
}

// ClusterUID returns the cluster UID in the marks of this cluster's load balancers, for a process that may not read it;
// "" where none has one. Such a load balancer has the generated name of one of our Services, which names it in its
// annotation and shows its address. A copy of a Service in another cluster never does both. If they carry different
// UIDs, it is the one on more than half of them.
func ClusterUID(in *Input) string {
	votes, total := map[string]int{}, 0
	for _, service := range in.Services {
		a := newAssigner(in, service)
		if b := a.balancer(a.named); b != nil && a.hasName(b) && a.showsAddressOf(b) && owner.MarkedCluster(b.Tags, b.Description) != "" && !a.mayHaveLeft(b) {
			votes[owner.MarkedCluster(b.Tags, b.Description)]++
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
