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
//
// foreign_status.go recognizes an address that another implementation has published.
package assign

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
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
	// Balancers are all load balancers of the project, and any other load balancer that a Service refers to.
	// Trees has the load balancers that Candidates returned, with their listeners, pools and members, keyed by ID.
	Balancers []*tree.Balancer
	Trees     map[string]*tree.Balancer
	// FloatingIPs are all floating IPs of the project.
	// Unlisted adds those that might belong to other projects: the caller finds them by querying each port that
	// DoubtfulPorts returns.
	FloatingIPs, Unlisted []*tree.FloatingIP
	Groups                []*neutron.SecurityGroup
	// Ports and Subnets are used to check whether pool members are nodes of this cluster. They are required only if
	// NeedsProof returns true.
	Ports   []neutron.Port
	Subnets []neutron.Subnet
	// Settings is the value that the controller last wrote to the load-balancer-settings annotation of the Service that is
	// passed to Of, or "".
	Settings string
	// Index caches lookups between calls. If it is nil, each call indexes all lists again.
	Index *Index
	// Now is the time of the observation.
	Now time.Time
}

// Grant describes the cloud resources that are assigned to one Service, which the Service is allowed to use and change.
type Grant struct {
	// Actual has the Service's load balancers, floating IPs and security groups, and says which addresses it can use.
	tree.Actual
	// Input is the state from which this result was computed.
	Input *Input
	Role  Role
	// Refused explains why the Service cannot use the load balancer or VIP port that it specifies. The Service stays on
	// its current load balancer. If it has none, it is assigned no addresses.
	Refused error
	// Standby are the load balancers that exist only because the Service's load balancer is being replaced, and that no
	// Service uses: the new one before it takes over, the old one afterwards, or a temporary one that tests whether
	// creation works. The name is unrelated to the ACTIVE_STANDBY topology.
	Standby []*tree.Balancer
	// Unproven are load balancers that are named after the Service, but might belong to another cluster. They are never
	// changed.
	Unproven []*tree.Balancer
	// Copied is true if the annotation load-balancer-id was copied from another Service, and is therefore not a request
	// to share that load balancer.
	Copied bool
	// Outside is true if the Service shares a load balancer that restrict=sharing in cloud.conf would not let it join.
	// The Service is allowed to stay because it already uses that load balancer.
	Outside bool
	// Exposed is true if the Service is internal, but its load balancer has a floating IP that the Service is not
	// allowed to detach.
	Exposed bool
	// Reserved has the ports on which the Service must not create a listener, because another Service on the load
	// balancer has priority. Each value is the kube_service_* tag of that Service.
	Reserved map[tree.Key]string
	// Known is the address at which clients reach the Service, or "". It is the address in the Service's status, or
	// else the floating IP in the status of the Services that share its load balancer.
	Known string
	// Lost are the addresses that are still in the Service's status, but no longer belong to the Service.
	Lost []string
	// ExemptAddresses are floating IPs that violate restrict=addresses in cloud.conf. The Service is allowed to keep
	// them because it already uses them.
	ExemptAddresses []string
	// Departing are the kube_service_* tags of the Services that are still on the load balancer, but no longer need it.
	Departing []string
	// Neighbours are the Services that might be waiting for this one, because they share its load balancer or need one
	// of its addresses.
	Neighbours []*v1.Service
}

// Role says what a Service does when a shared load balancer or its floating IP has to be restored.
type Role int

const (
	// Member is the default role: the Service neither waits for another Service to restore a shared load balancer or
	// its floating IP, nor reattaches that floating IP for the owner. The name is unrelated to pool members.
	Member Role = iota
	// Deputy is a Service that reattaches the floating IP of a shared load balancer in place of the owner, because the
	// owner no longer uses the load balancer.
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
	// generatedName is kube_service_<cluster>_<namespace>_<name>, which is both the name of the Service's load balancer
	// and the Service's tag. legacyName is the older form, derived from the Service's UID.
	generatedName, legacyName string
	// cleaningUp is true if the Service no longer needs a load balancer.
	cleaningUp bool
	// usedBalancers are the load balancers that the Service owns, or on which it has a tag or child resources. The
	// Service's own load balancer comes first.
	usedBalancers []*tree.Balancer
	// nodeSubnets returns a map from each node IP address to the subnet IDs of its Neutron ports.
	nodeSubnets func() map[string][]string
	// assigned is the result that is being built.
	assigned Grant
}

func newAssigner(l *lookup, service *v1.Service) *assigner {
	c := l.claimantOf(service)
	a := &assigner{lookup: l, claimant: *c, generatedName: l.Cluster.BalancerName(c.serviceRef), legacyName: owner.LegacyBalancerName(c.serviceRef)}
	a.nodeSubnets = sync.OnceValue(func() map[string][]string { return spec.NodeSubnets(l.Nodes, l.Ports) })
	a.resolveReplacedBalancerID()
	a.useIncomingBalancer()
	return a
}

// Wants reports whether a Service needs a load balancer from this controller: it is of type LoadBalancer, has no
// loadBalancerClass, and is not being deleted.
func Wants(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass == nil && service.DeletionTimestamp == nil
}

// Served reports whether a Service has ever had a load balancer address, judging by its status and its
// load-balancer-address annotation. The result is also true if the annotation was only copied from another Service,
// or if the status is from another implementation, so remove such a status first (see HasForeignStatus).
func Served(service *v1.Service) bool {
	return len(service.Status.LoadBalancer.Ingress) > 0 || service.Annotations[spec.LoadBalancerAddress] != ""
}

// Candidates returns the load balancers that the Service might own, share or have left behind. The caller must read
// their child resources into Input.Trees before it calls Of.
func Candidates(in *Input, service *v1.Service) []*tree.Balancer {
	a := newAssigner(newLookup(in), service)
	found := lists.Filter(a.balancersMatchingService(), func(b *tree.Balancer) bool {
		return b.Name == a.legacyName || a.matchesServiceName(b.Name) || slices.ContainsFunc(b.Tags, a.matchesServiceName)
	})
	found = slices.DeleteFunc(found, a.belongsToOtherCluster)
	if referenced := a.balancer(a.balancerID); referenced != nil {
		found = append(found, referenced)
	} else if a.balancerID != "" {
		found = append(found, a.possibleRecreatedBalancers()...)
	}
	for _, b := range slices.Clone(found) {
		found = append(found, a.inactiveBalancersOf(b)...)
	}
	return sortedByID(append(found, a.orphanedReplacements()...))
}

// NeedsProof reports whether the caller must fill in Input.Ports and Input.Subnets. That is the case if a load balancer
// in Input.Trees lacks this cluster's tag: its owner is then determined by comparing its pool members with the nodes.
func NeedsProof(in *Input) bool {
	for _, b := range in.Trees {
		if !in.Cluster.Marked(b.Tags, b.Description) {
			return true
		}
	}
	return false
}

// DoubtfulPorts returns the IDs of the VIP ports that have no floating IP in Input, although a Service on the load
// balancer seems to have had one. The project's list omits a floating IP that an administrator attached from another
// project, so the caller should query the floating IPs of each port and put them in Input.Unlisted.
func DoubtfulPorts(in *Input, service *v1.Service) (ports []string) {
	l := newLookup(in)
	self := l.claimantOf(service)
	for _, b := range in.Trees {
		if b.Public().PortID == "" || l.hasFloatingIP(b) {
			continue
		}
		hadFloatingIP := func(c *claimant) bool {
			lastAddress := cmp.Or(c.claim.Shown, c.service.Annotations[spec.LoadBalancerAddress])
			wasOnBalancer := c.balancerID == b.ID || c.balancerID == ""
			return wasOnBalancer && lastAddress != "" && !b.HasVIP(lastAddress)
		}
		if hadFloatingIP(self) || slices.ContainsFunc(l.claimantsByKey(key{byBalancer, b.ID}), hadFloatingIP) {
			ports = append(ports, b.Public().PortID)
		}
	}
	return lists.Unique(ports)
}

// Of returns the resources that are assigned to a Service. cleaningUp is true if the Service no longer needs a load
// balancer.
func Of(in *Input, service *v1.Service, cleaningUp bool) Grant {
	a := newAssigner(newLookup(in), service)
	a.cleaningUp = cleaningUp
	a.assigned.Input = in
	a.assigned.Claims.To = map[string]tree.Claim{}

	a.decideIfInternal()
	a.hideInactiveBalancers()
	a.recoverPublishedAddress()
	a.chooseBalancer()
	a.assignInactiveBalancers()
	a.applySharingRules()

	a.recordRequestedPortClaim()
	a.recordRequestedVIPClaims()
	guestIP := a.floatingIPOfGuests()
	a.assignFloatingIPs(guestIP)
	a.recordKnownAndLostAddresses(guestIP)

	a.assignSecurityGroups()
	a.addSharingServices()
	return a.assigned
}

// decideIfInternal handles a Service whose load-balancer-settings annotation has been erased while an unknown key may mean
// that it is internal. The assignment and the desired state must agree on that, or a shared load balancer's floating IP
// would expose the Service.
func (a *assigner) decideIfInternal() {
	if a.claim.Undecided && a.Settings != "" {
		a.claim.Internal = spec.ClaimOf(spec.Input{Service: a.service, Config: a.Config, Classes: a.Classes, Settings: a.Settings}).Internal
	}
	a.assigned.Claims.StaysInternal = a.claim.Undecided && a.claim.Internal
}

// IsGroupOf reports whether g is a managed security group of the Service.
func IsGroupOf(cluster owner.Cluster, service owner.Service, g *neutron.SecurityGroup) bool {
	return g.Name == owner.SecurityGroupName(service) || cluster.CreatedSecurityGroup(service, g.Description)
}

func (a *assigner) assignSecurityGroups() {
	name := owner.SecurityGroupName(a.serviceRef)
	for _, g := range a.groups.find(append(keysForServiceResources(a.serviceRef), key{byName, name})...) {
		if IsGroupOf(a.Cluster, a.serviceRef, g) {
			a.assigned.SecurityGroups = append(a.assigned.SecurityGroups, *g)
		}
	}
	slices.SortFunc(a.assigned.SecurityGroups, func(x, y neutron.SecurityGroup) int { return strings.Compare(x.ID, y.ID) })
}

// balancersMatchingService returns the load balancers that match the Service by ID, name or tag, sorted by ID.
func (a *assigner) balancersMatchingService() []*tree.Balancer {
	return sortedByID(a.balancers.find(key{byBalancer, a.balancerID}, key{byName, a.serviceRef.String()}, keyOfName(a.generatedName), key{byName, a.legacyName}))
}

// otherClaimants returns the other Services that match one of the keys and need a load balancer, oldest first.
func (a *assigner) otherClaimants(keys ...key) []*claimant {
	return slices.DeleteFunc(a.claimantsByKey(keys...), a.sameService)
}

// otherServiceByName returns the other Service that a kube_service_* name or tag stands for, or nil. It ignores Services
// that need no load balancer.
func (a *assigner) otherServiceByName(name string) *claimant {
	return lists.Find(a.otherClaimants(keyOfName(name)), func(c *claimant) bool { return c.serviceRef.MatchesBalancerName(name) })
}

// addSharingServices adds the Services that share a load balancer with this Service to Grant.Neighbours. That includes
// Services whose annotation load-balancer-id still has the ID from before the load balancer was replaced.
func (a *assigner) addSharingServices() {
	keys := []key{{byBalancer, a.assigned.MissingID}}
	for _, b := range a.Trees {
		for _, id := range append(b.Origin().Predecessors(), b.ID) {
			keys = append(keys, key{byBalancer, id})
		}
	}
	a.addRelatedServices(a.otherClaimants(keys...))
}

// addRelatedServices adds Services to Grant.Neighbours. It skips duplicates and this Service.
func (a *assigner) addRelatedServices(all []*claimant) {
	for _, c := range all {
		if c.serviceRef != a.serviceRef && !slices.Contains(a.assigned.Neighbours, c.service) {
			a.assigned.Neighbours = append(a.assigned.Neighbours, c.service)
		}
	}
}
