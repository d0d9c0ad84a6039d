package leftovers

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Spare returns the value for Project.Spared: the resources that are protected from deletion. These are the resources
// without a cluster UID that another cluster may need, and the floating IPs that another cluster requests or may request.
// Spare makes no API calls.
func Spare(p Project, owners Owners) map[string]string {
	s := &sparing{
		Project: p, owners: owners, index: indexServers(p), reasons: map[string]string{},
		sharedNames: sets.New[string](), kept: sets.New[string](), free: sets.New[string](), unread: sets.New[string](),
	}
	for _, b := range lists.Pointers(p.balancersWithParts()) {
		s.balancer(b)
	}
	for _, group := range lists.Pointers(p.Groups) {
		s.group(group)
	}
	for _, address := range lists.Pointers(p.FloatingIPs) {
		s.floatingIP(address)
	}
	return s.reasons
}

// protectionSearch collects the resources that must not be deleted because another cluster may need them.
type sparing struct {
	Project
	owners  Owners
	index   *serverIndex
	reasons map[string]string
	// sharedNames are the cluster names on protected resources. Another cluster may be using these names.
	sharedNames sets.Set[string]
	// protected has the generated names of the Services with a protected resource, and deletable has the names of the
	// Services with an unprotected resource. A Service can be in both sets.
	kept, free sets.Set[string]
	// unreadable has the Services whose members could not be read.
	unread sets.Set[string]
}

const onlyByName = "it matches only by cluster name, and "

func (s *sparing) balancer(b *tree.Balancer) {
	m := markOfBalancer(b)
	for _, pool := range lists.Pointers(b.Pools) {
		if of := markOfPool(b, pool); len(of.uids) == 0 {
			life, services := s.index.ofPool(b, pool), servicesOf(pool.Tags, pool.Name)
			if len(services) == 0 {
				services = []string{b.Name}
			}
			if life.Unread {
				s.unread.Insert(services...)
			}
			s.note(pool.ID, s.poolReason(b, life), of.name, services...)
		}
	}
	var why string
	switch user := s.userOf(b, s.owners.witness.OtherServices); {
	case len(m.uids) > 0:
	case user != nil:
		why = onlyByName + "Service " + spec.ServiceOf(user).String() + " of the cluster in your kubeconfig uses it"
	case s.owners.whyMayBeUsed() != "":
		why = onlyByName + s.owners.whyMayBeUsed()
	}
	s.note(b.ID, why, m.name, b.Name)
}

// record stores why a resource of the given Services is protected from deletion. An empty reason means that the resource
// may be deleted.
func (s *sparing) note(id, why, cluster string, services ...string) {
	if why == "" {
		s.free.Insert(services...)
		return
	}
	s.reasons[id] = why
	s.sharedNames.Insert(cluster)
	s.kept.Insert(services...)
}

// poolProtectionReason returns why a pool without a cluster UID must not be deleted, or "". If the load balancer has a
// cluster UID, newer servers that have only reused a member's address are ignored.
func (s *sparing) poolReason(b *tree.Balancer, life Life) string {
	if life.Unread {
		return onlyByName + "its members could not be read"
	}
	served := life.served()
	if len(markOfBalancer(b).uids) > 0 {
		served = life.Members
	}
	if strangers := served.Difference(s.owners.Own); strangers.Len() > 0 {
		return s.serves(strangers)
	}
	return ""
}

func (s *sparing) serves(strangers sets.Set[string]) string {
	return onlyByName + "it serves " + s.DescribeServers(strangers) + ". They may belong to another cluster"
}

// checkSecurityGroup protects a security group that is used by servers which may belong to another cluster, unless the
// load balancer of its Service may be deleted.
func (s *sparing) group(group *tree.SecurityGroup) {
	m := markOfGroup(group)
	if len(m.uids) > 0 || m.name == "" {
		return
	}
	service := owner.Cluster{Name: m.name}.BalancerName(serviceOf(m.service))
	strangers := s.index.carriers[group.ID].Difference(s.owners.Own)
	switch {
	case s.kept.Has(service) && strangers.Len() > 0, s.unread.Has(service):
		s.note(group.ID, "the load balancer of its Service is kept", m.name)
	case !s.free.Has(service) && strangers.Len() > 0:
		s.note(group.ID, s.serves(strangers), m.name)
	}
}

func (s *sparing) floatingIP(address *tree.FloatingIP) {
	m := markOfFloatingIP(address)
	idle := len(m.uids) == 0 && address.PortID == ""
	if why := cmp.Or(s.owners.whyAskedFor(address.Address), s.owners.whyMayBeUsed()); why != "" {
		s.reasons[address.ID] = why
	} else if idle && s.sharedNames.Has(m.name) {
		s.reasons[address.ID] = onlyByName + "another cluster may have that name"
	}
}

// serviceUsing returns the Service that refers to a load balancer or has its floating IP in the status, or nil. If the
// load balancer has no members that could identify its cluster, a Service with a matching name also counts.
func (p Project) userOf(b *tree.Balancer, services []*v1.Service) *v1.Service {
	hasMembers := slices.ContainsFunc(b.Pools, func(pool tree.Pool) bool { return len(pool.MemberIDs) > 0 })
	public := lists.First(p.FloatingIPs, b.Behind)
	return lists.Find(services, func(service *v1.Service) bool {
		shows := public != nil && spec.ShownAddress(service) == public.Address
		namesake := !hasMembers && spec.ServiceOf(service).MatchesBalancerName(b.Name)
		return spec.BalancerID(service) == b.ID || shows || namesake
	})
}

// NamesOnly reports whether a cluster name is unambiguous: it matches at least one load balancer, and all matching load
// balancers belong to the cluster that has these nodes and Services.
func NamesOnly(p Project, name string, nodes sets.Set[string], services []*v1.Service) bool {
	index, found := indexServers(p), false
	for _, b := range lists.Pointers(p.balancersWithParts()) {
		if !markOfBalancer(b).belongsTo(Selector{Name: name}) {
			continue
		}
		servesNodes := func(pool tree.Pool) bool { return index.ofPool(b, &pool).Members.Intersection(nodes).Len() > 0 }
		if p.userOf(b, services) == nil && !slices.ContainsFunc(b.Pools, servesNodes) {
			return false
		}
		found = true
	}
	return found
}
