package leftovers

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Spare computes Project.Spared: the resources that must not be deleted because another cluster might need them, as a
// map from ID to reason. It makes no API calls.
func Spare(p Project, owners Owners) map[string]string {
	s := &protectionSearch{
		Project: p, owners: owners, index: indexServers(p), reasons: map[string]string{},
		ambiguousClusterNames: sets.New[string](), protectedServices: sets.New[string](), deletableServices: sets.New[string](), unreadableServices: sets.New[string](),
	}
	for _, b := range lists.Pointers(p.balancersWithChildren()) {
		s.protectBalancerIfNeeded(b)
	}
	for _, group := range lists.Pointers(p.Groups) {
		s.protectGroupIfNeeded(group)
	}
	for _, address := range lists.Pointers(p.FloatingIPs) {
		s.protectFloatingIPIfNeeded(address)
	}
	return s.reasons
}

// protectionSearch collects the resources that must not be deleted because another cluster might need them.
type protectionSearch struct {
	Project
	owners  Owners
	index   *serverIndex
	reasons map[string]string
	// ambiguousClusterNames are the cluster names on protected resources. More than one cluster might be using each of them.
	ambiguousClusterNames sets.Set[string]
	// protectedServices has the kube_service_* tags of the Services whose load balancer or pool must stay. deletable has the
	// tags of those whose load balancer or pool can be deleted. A Service with resources of both kinds is in both sets.
	protectedServices, deletableServices sets.Set[string]
	// unreadableServices has the kube_service_* tags of the Services whose pool members could not be read.
	unreadableServices sets.Set[string]
}

const onlyByNamePrefix = "it matches only by cluster name, and "

// protectBalancerIfNeeded protects the load balancer and its pools from deletion if another cluster might need them. It
// never protects a resource that has a cluster UID, because the UID proves which cluster the resource belongs to.
func (s *protectionSearch) protectBalancerIfNeeded(b *tree.Balancer) {
	info := ownerOfBalancer(b)
	for _, pool := range lists.Pointers(b.Pools) {
		if poolOwner := ownerOfPool(b, pool); len(poolOwner.uids) == 0 {
			life, services := s.index.serversOfPool(b, pool), serviceTagsOf(pool.Tags, pool.Name)
			if len(services) == 0 {
				services = []string{b.Name}
			}
			if life.Unread {
				s.unreadableServices.Insert(services...)
			}
			s.recordProtection(pool.ID, s.poolProtectionReason(b, life), poolOwner.clusterName, services...)
		}
	}
	var why string
	switch user := s.findServiceUsing(b, s.owners.fromKubernetes.OtherServices); {
	case len(info.uids) > 0:
	case user != nil:
		why = onlyByNamePrefix + "Service " + spec.ServiceOf(user).String() + " of the cluster in your kubeconfig uses it"
	case s.owners.unreadableServicesMessage() != "":
		why = onlyByNamePrefix + s.owners.unreadableServicesMessage()
	}
	s.recordProtection(b.ID, why, info.clusterName, b.Name)
}

// recordProtection stores why the resource with this ID is protected from deletion. An empty why means that the
// resource can be deleted. cluster is the resource's cluster name, and services are the kube_service_* tags of its
// Services.
func (s *protectionSearch) recordProtection(id, why, cluster string, services ...string) {
	if why == "" {
		s.deletableServices.Insert(services...)
		return
	}
	s.reasons[id] = why
	s.ambiguousClusterNames.Insert(cluster)
	s.protectedServices.Insert(services...)
}

// poolProtectionReason returns why a pool that matches only by cluster name must not be deleted, or "".
func (s *protectionSearch) poolProtectionReason(b *tree.Balancer, life Life) string {
	if life.Unread {
		return onlyByNamePrefix + "its members could not be read"
	}
	served := life.backendServers()
	if len(ownerOfBalancer(b).uids) > 0 {
		served = life.Members
	}
	if otherServers := served.Difference(s.owners.Own); otherServers.Len() > 0 {
		return s.servesOtherClusterMessage(otherServers)
	}
	return ""
}

func (s *protectionSearch) servesOtherClusterMessage(otherServers sets.Set[string]) string {
	return onlyByNamePrefix + "it serves " + s.DescribeServers(otherServers) + ". They may belong to another cluster"
}

// protectGroupIfNeeded protects a security group from deletion if servers of another cluster might depend on it.
func (s *protectionSearch) protectGroupIfNeeded(group *neutron.SecurityGroup) {
	info := ownerOfSecurityGroup(group)
	if len(info.uids) > 0 || info.clusterName == "" {
		return
	}
	service := owner.Cluster{Name: info.clusterName}.BalancerName(parseServiceName(info.service))
	otherServers := s.index.serversByGroup[group.ID].Difference(s.owners.Own)
	switch {
	case s.protectedServices.Has(service) && otherServers.Len() > 0, s.unreadableServices.Has(service):
		s.recordProtection(group.ID, "the load balancer of its Service is kept", info.clusterName)
	case !s.deletableServices.Has(service) && otherServers.Len() > 0:
		s.recordProtection(group.ID, s.servesOtherClusterMessage(otherServers), info.clusterName)
	}
}

// protectFloatingIPIfNeeded protects a floating IP from deletion in two cases:
//   - A Service of another cluster requests it, or that cluster's Services could not be read.
//   - It is unattached and has no cluster UID, and another cluster might be using its cluster name.
func (s *protectionSearch) protectFloatingIPIfNeeded(address *tree.FloatingIP) {
	info := ownerOfFloatingIP(address)
	unattached := len(info.uids) == 0 && address.PortID == ""
	if why := cmp.Or(s.owners.requestedByOtherClusterMessage(address.Address), s.owners.unreadableServicesMessage()); why != "" {
		s.reasons[address.ID] = why
	} else if unattached && s.ambiguousClusterNames.Has(info.clusterName) {
		s.reasons[address.ID] = onlyByNamePrefix + "another cluster may have that name"
	}
}

// findServiceUsing returns the Service that uses b, or nil. A Service uses b if any of these holds:
//   - It refers to b's ID.
//   - It has b's floating IP in its status.
//   - b is named after it and has no pool members. If b has members, they identify its cluster better than a name.
func (p Project) findServiceUsing(b *tree.Balancer, services []*v1.Service) *v1.Service {
	hasMembers := slices.ContainsFunc(b.Pools, func(pool tree.Pool) bool { return len(pool.MemberIDs) > 0 })
	public := lists.First(p.FloatingIPs, b.Behind)
	return lists.Find(services, func(service *v1.Service) bool {
		publishes := public != nil && spec.ShownAddress(service) == public.Address
		nameMatches := !hasMembers && spec.ServiceOf(service).MatchesBalancerName(b.Name)
		return spec.BalancerID(service) == b.ID || publishes || nameMatches
	})
}

// NamesOnly reports whether a cluster name identifies only one cluster: the one with the given nodes (server IDs) and
// Services. It examines the load balancers that have this cluster name and no cluster UID. There must be at least one,
// and each must be used by one of the Services or have one of the nodes as a member.
func NamesOnly(p Project, name string, nodes sets.Set[string], services []*v1.Service) bool {
	index, found := indexServers(p), false
	for _, b := range lists.Pointers(p.balancersWithChildren()) {
		if !ownerOfBalancer(b).belongsTo(Selector{Name: name}) {
			continue
		}
		servesNodes := func(pool tree.Pool) bool { return index.serversOfPool(b, &pool).Members.Intersection(nodes).Len() > 0 }
		if p.findServiceUsing(b, services) == nil && !slices.ContainsFunc(b.Pools, servesNodes) {
			return false
		}
		found = true
	}
	return found
}
