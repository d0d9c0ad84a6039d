// Package assign decides what belongs to whom: which load balancer serves a Service, which ports and addresses it may
// have there, why it is refused, and what belongs to nobody. It is pure. A plan may touch only what it grants.
//
//	ownership.go   whose a load balancer is
//	balancers.go   which load balancer serves a Service
//	standby.go     which of two serves during a replacement
//	group.go       what the Services on one load balancer owe each other
//	claims.go      which of all Services holds an address
//	addresses.go   what that means for one Service; package fate makes each address's fate of it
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

// Input is the cluster and the cloud. It is not modified.
type Input struct {
	Cluster owner.Cluster
	Config  config.LoadBalancer
	Classes map[string]*config.LoadBalancerClass
	// Services and Nodes are all of the cluster.
	Services []*v1.Service
	Nodes    []*v1.Node
	// Balancers are all of the project, and any other that a Service names. Trees has those of Candidates with their
	// parts, by id.
	Balancers []*tree.Balancer
	Trees     map[string]*tree.Balancer
	// FloatingIPs are all of the project. Unlisted are those of any project on DoubtfulPorts.
	FloatingIPs, Unlisted []*tree.FloatingIP
	Groups                []*tree.SecurityGroup
	// Ports and Subnets show whether members are nodes of this cluster. They are needed where NeedsProof says so.
	Ports   []tree.Port
	Subnets []tree.Subnet
	// Index may be nil; each call then indexes all lists.
	Index *Index
}

// Grant is what one Service may use and change.
type Grant struct {
	// Actual has the Service's load balancers, floating IPs and security groups as they were observed, and its claims.
	tree.Actual
	// Input is what the grant was decided from.
	Input *Input
	Role  Role
	// Refused is why the Service cannot have the load balancer that it names. It stays on the one that it has, if any;
	// without one it holds nothing.
	Refused error
	// Standby are the load balancers of a replacement that serve no clients: a new one, a trial, or the old one.
	Standby []*tree.Balancer
	// Unproven have the Service's name, but nothing proves that they are this cluster's. They are left alone.
	Unproven []*tree.Balancer
	// Copied: the annotation load-balancer-id was copied from another Service; it is no request to share.
	Copied bool
	// Outside: the Service stays on a load balancer that restrict=sharing would not let it join.
	Outside bool
	// Exposed: the Service is internal, and its load balancer has a floating IP that it may not remove.
	Exposed bool
	// Reserved are ports without a listener to which another Service has a better claim, with that Service's name.
	Reserved map[tree.Key]string
	// Known is the address by which the Service or else its guests are known, or "".
	Known string
	// Lost are the addresses that the Service shows and no longer has.
	Lost []string
	// ExemptAddresses are the floating IPs that restrict=addresses would refuse if the Service did not have them already.
	ExemptAddresses []string
	// Departing are the names of other Services on the load balancer that no longer need it.
	Departing []string
	// Neighbours are the Services that may be waiting for what the Service has or gives up.
	Neighbours []*v1.Service
}

// Role is the part of a Service in restoring what its group has lost.
type Role int

const (
	// Member depends on no other Service.
	Member Role = iota
	// Deputy is a guest that attaches the group's floating IP again, because the owner has left.
	Deputy
	// Follower waits until another Service has restored the group's load balancer or floating IP.
	Follower
	// Retired has handed its load balancer over to another cluster, and changes nothing.
	Retired
)

// assigner decides for one Service.
type assigner struct {
	*lookup
	claimant
	// name is the generated name of the Service's load balancer, legacy the older one.
	name, legacy string
	leaving      bool
	// used are the load balancers on which the Service has something, its own first.
	used []*tree.Balancer
	// nodeSubnets returns the subnets of the nodes' addresses.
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

// Wants reports whether a Service is to have a load balancer of this controller.
func Wants(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass == nil && service.DeletionTimestamp == nil
}

// Served reports whether a Service, or the one that it is a copy of, has ever had an address from us.
func Served(service *v1.Service) bool {
	return len(service.Status.LoadBalancer.Ingress) > 0 || service.Annotations[spec.LoadBalancerAddress] != ""
}

// Candidates returns the load balancers whose parts Of needs for the Service. It does not depend on Input.Services.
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

// NeedsProof reports whether Of needs Input.Ports and Input.Subnets.
func NeedsProof(in *Input) bool {
	for _, b := range in.Trees {
		if !in.Cluster.Marked(b.Tags, b.Description) {
			return true
		}
	}
	return false
}

// DoubtfulPorts returns the VIP ports in Input.Trees that have no floating IP of the project, although a Service there
// had one. An administrator may have attached the floating IP of another project.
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

// Of returns the grant of a Service. leaving: it no longer wants a load balancer.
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

// namesakes returns the load balancers that the Service names, or that may have one of its names as a name or tag, by id.
func (a *assigner) namesakes() []*tree.Balancer {
	return sortedByID(a.balancers.find(key{byBalancer, a.named}, key{byName, a.who.String()}, keyOfName(a.name), key{byName, a.legacy}))
}

// others is parties without the Service.
func (a *assigner) others(keys ...key) []*claimant {
	return slices.DeleteFunc(a.claimantsByKey(keys...), a.is)
}

// otherNamed returns the other Service that wants a load balancer and has this generated name, or nil.
func (a *assigner) otherNamed(name string) *claimant {
	return lists.Find(a.others(keyOfName(name)), func(p *claimant) bool { return p.who.MatchesBalancerName(name) })
}

// addSharers adds the Services that name one of the Service's load balancers, or a predecessor, to its neighbours.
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
