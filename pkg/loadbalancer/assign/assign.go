// Package assign decides which cloud resources belong to which Service: the load balancer that a Service uses, the ports
// and addresses that it may have there, and the reason if its request is refused. It also finds orphaned resources. The
// package makes no API calls. A plan may change only the resources that this package has assigned to the Service.
//
// Several Services can share a load balancer. The Service for which it was created is its owner, and the others are
// guests. A Service is identified on a load balancer by its generated name, kube_service_CLUSTER_NAMESPACE_NAME, which is
// used in names and tags. An address is published if a Service has it in its status.
//
//	ownership.go   which cluster and Service own a load balancer
//	balancers.go   which load balancer a Service uses
//	standby.go     which of two load balancers is in use during a replacement
//	handover.go    load balancers that move from one cluster to another
//	sharing.go     the rules for Services that share a load balancer
//	claims.go      which Service gets an address that several Services claim
//	addresses.go   the addresses of one Service, for which package address then selects actions
//	orphans.go     resources whose Service no longer exists
package assign

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Input is the state of the cluster and the cloud from which resources are assigned. This package does not modify it.
type Input struct {
	Cluster owner.Cluster
	Config  config.LoadBalancer
	Classes map[string]*config.LoadBalancerClass
	// Services and Nodes are all Services and nodes of the cluster.
	Services []*v1.Service
	Nodes    []*v1.Node
	// Balancers are all load balancers of the project, and any other load balancer that a Service refers to. Trees has
	// the load balancers that Candidates returned, including their child resources, keyed by ID.
	Balancers []*tree.Balancer
	Trees     map[string]*tree.Balancer
	// FloatingIPs are all floating IPs of the project. Unlisted are the floating IPs, from any project, that are attached
	// to the ports that DoubtfulPorts returned.
	FloatingIPs, Unlisted []*tree.FloatingIP
	Groups                []*tree.SecurityGroup
	// Ports and Subnets are used to check whether pool members are nodes of this cluster. They are required only if
	// NeedsProof returns true.
	Ports   []tree.Port
	Subnets []tree.Subnet
	// Index caches lookups between calls. If it is nil, each call indexes all lists again.
	Index *Index
}

// Grant describes the cloud resources that are assigned to one Service, which the Service may use and change.
type Grant struct {
	// Actual has the observed load balancers, floating IPs and security groups of the Service, and its claims to
	// addresses.
	tree.Actual
	// Input is the state from which this result was computed.
	Input *Input
	Role  Role
	// Refused explains why the Service cannot use the load balancer or VIP port that it specifies. The Service stays on
	// its current load balancer. If it has none, it is assigned no addresses.
	Refused error
	// Standby are the load balancers that take part in a replacement but serve no traffic: the new one before it takes
	// over, the old one afterwards, or a temporary one that tests whether creation works.
	Standby []*tree.Balancer
	// Unproven are load balancers that have the Service's generated name, but are not proven to belong to this cluster.
	// They are never changed.
	Unproven []*tree.Balancer
	// Copied is true if the annotation load-balancer-id was copied from another Service, and is therefore not a request
	// to share that load balancer.
	Copied bool
	// Outside is true if the Service stays on a shared load balancer that restrict=sharing in cloud.conf would not let it
	// join now.
	Outside bool
	// Exposed is true if the Service is internal, but its load balancer has a floating IP that the Service may not
	// remove.
	Exposed bool
	// Reserved has the Service's ports that have no listener yet, but are reserved for another Service on the load
	// balancer. Each value is the generated name of that Service.
	Reserved map[tree.Key]string
	// Known is the address that clients know: the published address of the Service or, failing that, of its guest
	// Services. It may be empty.
	Known string
	// Lost are the addresses that are still in the Service's status, but no longer belong to the Service.
	Lost []string
	// ExemptAddresses are the floating IPs that restrict=addresses would refuse if the Service did not have them already.
	ExemptAddresses []string
	// Departing are the generated names of the Services that are still on the load balancer, but no longer need it.
	Departing []string
	// Neighbours are the related Services: they share a load balancer with this Service or claim one of its addresses, so
	// they may be waiting for it.
	Neighbours []*v1.Service
}

// Role says what a Service does when a shared load balancer or its floating IP has to be restored.
type Role int

const (
	// Member is the default role: the Service does not depend on any other Service.
	Member Role = iota
	// Deputy is a guest Service that reattaches the floating IP of a shared load balancer, because the owner has left.
	Deputy
	// Follower is a Service that waits until another Service has restored the shared load balancer or its floating IP.
	Follower
	// Retired is a Service whose load balancer was handed over to another cluster. Nothing is changed for it.
	Retired
)

// assigner computes which cloud resources are assigned to one Service.
type assigner struct {
	*lookup
	claimant
	// generatedName is the name that this cluster gives the Service's load balancer. legacyName is the older form of that
	// name, which is derived from the Service's UID.
	name, legacy string
	leaving      bool
	// usedBalancers are the load balancers that the Service owns, or on which it has a tag or child resources. The
	// Service's own load balancer comes first.
	used []*tree.Balancer
	// nodeSubnets returns the subnet IDs for each node address.
	nodeSubnets func() map[string][]string
	grant       Grant
}

func newAssigner(w *lookup, service *v1.Service) *assigner {
	p := w.parse(service)
	a := &assigner{lookup: w, claimant: *p, name: w.Cluster.BalancerName(p.who), legacy: owner.LegacyBalancerName(p.who)}
	a.nodeSubnets = sync.OnceValue(func() map[string][]string { return spec.NodeSubnets(w.Nodes, w.Ports) })
	a.followReplacement()
	a.followHandover()
	return a
}

// Wants reports whether a Service needs a load balancer from this controller.
func Wants(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass == nil && service.DeletionTimestamp == nil
}

// Served reports whether a Service has ever had a load balancer address. It is also true for a copy of such a Service,
// because the copy has the address annotation.
func Served(service *v1.Service) bool {
	return len(service.Status.LoadBalancer.Ingress) > 0 || service.Annotations[spec.LoadBalancerAddress] != ""
}

// Candidates returns the load balancers that may be relevant to the Service. The caller must read their child resources
// into Input.Trees before it calls Of.
func Candidates(in *Input, service *v1.Service) []*tree.Balancer {
	a := newAssigner(newWorld(in), service)
	found := lists.Filter(a.namesakes(), func(b *tree.Balancer) bool {
		return b.Name == a.legacy || a.mayBeName(b.Name) || slices.ContainsFunc(b.Tags, a.mayBeName)
	})
	found = slices.DeleteFunc(found, a.foreign)
	if named := a.balancer(a.named); named != nil {
		found = append(found, named)
	} else if a.named != "" {
		found = append(found, a.possibleSuccessors()...)
	}
	for _, b := range slices.Clone(found) {
		found = append(found, a.standbyOf(b)...)
	}
	return sortedByID(append(found, a.strandedStandby()...))
}

// NeedsProof reports whether a load balancer in Input.Trees lacks this cluster's tag. The function Of then needs
// Input.Ports and Input.Subnets to determine its owner.
func NeedsProof(in *Input) bool {
	for _, b := range in.Trees {
		if !in.Cluster.Marked(b.Tags, b.Description) {
			return true
		}
	}
	return false
}

// DoubtfulPorts returns the VIP ports in Input.Trees that have no floating IP from this project, although a Service on
// the load balancer had a floating IP. The caller should query these ports, because an administrator may have attached a
// floating IP from another project.
func DoubtfulPorts(in *Input, service *v1.Service) (ports []string) {
	w := newWorld(in)
	self := w.parse(service)
	for _, b := range in.Trees {
		if b.Public().PortID == "" || w.hasFloatingIP(b) {
			continue
		}
		hadOne := func(p *claimant) bool {
			had := cmp.Or(p.claim.Shown, p.service.Annotations[spec.LoadBalancerAddress])
			wasThere := p.named == b.ID || p.named == ""
			return wasThere && had != "" && !b.HasVIP(had)
		}
		if hadOne(self) || slices.ContainsFunc(w.claimantsByKey(key{byBalancer, b.ID}), hadOne) {
			ports = append(ports, b.Public().PortID)
		}
	}
	return lists.Unique(ports)
}

// Of returns the resources that are assigned to a Service. cleaningUp is true if the Service no longer needs a load
// balancer.
func Of(in *Input, service *v1.Service, leaving bool) Grant {
	a := newAssigner(newWorld(in), service)
	a.leaving = leaving
	a.grant.Input = in
	a.grant.Claims.To = map[string]tree.Claim{}

	a.hideStandby()
	a.recallAddress()
	a.chooseBalancer()
	a.grantStandby()
	a.joinGroup()

	a.claimPort()
	a.claimVIPs()
	ofGuests := a.guestsAddress()
	a.claimFloatingIPs(ofGuests)
	a.judgeShown(ofGuests)

	a.grantSecurityGroups()
	a.addSharers()
	return a.grant
}

func (a *assigner) grantSecurityGroups() {
	name := owner.SecurityGroupName(a.who)
	for _, g := range a.groups.find(append(keysOfService(a.who), key{byName, name})...) {
		if g.Name == name || a.Cluster.CreatedSecurityGroup(a.who, g.Description) {
			a.grant.SecurityGroups = append(a.grant.SecurityGroups, *g)
		}
	}
	slices.SortFunc(a.grant.SecurityGroups, func(x, y tree.SecurityGroup) int { return strings.Compare(x.ID, y.ID) })
}

// matchingBalancers returns the load balancer that the Service refers to by ID, and the load balancers whose name or tags
// may identify the Service. The result is sorted by ID.
func (a *assigner) namesakes() []*tree.Balancer {
	return sortedByID(a.balancers.find(key{byBalancer, a.named}, key{byName, a.who.String()}, keyOfName(a.name), key{byName, a.legacy}))
}

// otherClaimants returns the other Services that match one of the keys and need a load balancer, oldest first.
func (a *assigner) others(keys ...key) []*claimant {
	return slices.DeleteFunc(a.claimantsByKey(keys...), a.is)
}

// otherServiceByName returns the other Service that has this generated name and needs a load balancer, or nil.
func (a *assigner) otherNamed(name string) *claimant {
	return lists.Find(a.others(keyOfName(name)), func(p *claimant) bool { return p.who.MatchesBalancerName(name) })
}

// addSharingServices records a Service as related if it refers to one of this Service's load balancers, or to a load
// balancer that one of them has replaced.
func (a *assigner) addSharers() {
	keys := []key{{byBalancer, a.grant.MissingID}}
	for _, b := range a.Trees {
		for _, id := range append(b.Origin().Predecessors(), b.ID) {
			keys = append(keys, key{byBalancer, id})
		}
	}
	a.addNeighbours(a.others(keys...))
}

func (a *assigner) addNeighbours(all []*claimant) {
	for _, p := range all {
		if p.who != a.who && !slices.Contains(a.grant.Neighbours, p.service) {
			a.grant.Neighbours = append(a.grant.Neighbours, p.service)
		}
	}
}
