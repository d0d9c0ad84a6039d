// Package assign decides what belongs to whom: which load balancer serves a Service, which ports and addresses it may
// have there, why it is refused, and what belongs to nobody. It is pure. A plan may touch only what it grants.
//
// Where two Services want the same, the first row that tells them apart decides:
//
//	who holds it now          it is in the cloud under the Service's name, or the Service shows the address
//	who asks for it by name   an address; for a port, who is on the load balancer already, its owner first
//	the older Service
package assign

import (
	"cmp"
	"maps"
	"slices"
	"strings"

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
	// Unserved reports whether a Service has no load balancer because it asks for something that the cloud lacks. It may be nil.
	Unserved func(*v1.Service) bool
	// Balancers are all of the project, and any other that a Service names. Trees has those of Candidates with their
	// parts, by id.
	Balancers   []*tree.Balancer
	Trees       map[string]*tree.Balancer
	FloatingIPs []*tree.FloatingIP
	Groups      []*tree.SecurityGroup
	// Ports and Subnets show whether members are nodes of this cluster. They are needed where NeedsProof says so.
	Ports   []tree.Port
	Subnets []tree.Subnet
}

// Grant is what one Service may use and change.
type Grant struct {
	// Actual has its load balancers, floating IPs and security groups.
	tree.Actual
	// Refused is why it cannot have the load balancer that it names. It stays on the one that it has, if any; without
	// one it holds nothing.
	Refused error
	// Unproven have its name, but nothing proves that they are this cluster's. They are left alone.
	Unproven []*tree.Balancer
	// Guest: it shared a load balancer at its last reconcile. Copied: the one that it names came with another's manifest.
	Guest, Copied bool
	// Outside: it stays on a load balancer that restrict=sharing would not let it join.
	Outside bool
	// PortTaken: the VIP port that it names for its next load balancer is that of another.
	PortTaken bool
	// Exposed: it is internal, and its load balancer has a floating IP that it may not remove.
	Exposed bool
	// Reserved are ports without a listener that another Service has a better claim to, with the name of that.
	Reserved map[tree.Key]string
	// Withheld is why no floating IP may be attached, Taken why the one that it asks for is not its to have; or "".
	Withheld, Taken string
	// Shown is the address by which it is known; GuestAddress the floating IP that the guests of its load balancer
	// show, unless it shows another; or "".
	Shown, GuestAddress string
	// Lost: the address that it shows is not its own any more. Awaited: it is, but another Service has to restore it.
	Lost, Awaited bool
	// Restores: its load balancer has no owner any more, so it may attach the floating IP that it shows again.
	Restores bool
	// Departing are the names of other Services on its load balancer that no longer need it.
	Departing []string
	// Others are the Services that may be waiting for what this one has or gives up.
	Others []*v1.Service
	// handedOver: the load balancer that it names now belongs to another cluster.
	handedOver bool
}

// assigner decides for one Service.
type assigner struct {
	*Input
	service *v1.Service
	who     owner.Service
	claim   spec.Claim
	// name is the generated name of its load balancer, legacy the older one; suffix ends it under any cluster name.
	name, legacy, suffix string
	// named is the id in its annotation, or of the load balancer that is being handed over to it; or "".
	named   string
	leaving bool
	grant   Grant
}

func newAssigner(in *Input, service *v1.Service) *assigner {
	who := spec.ServiceOf(service)
	a := &assigner{
		Input: in, service: service, who: who, named: spec.BalancerID(service),
		name: in.Cluster.BalancerName(who), legacy: owner.LegacyBalancerName(who), suffix: "_" + who.Namespace + "_" + who.Name,
	}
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

// Candidates returns the load balancers whose parts Of needs for the Service. It does not read Input.Services.
func Candidates(in *Input, service *v1.Service) []*tree.Balancer {
	a := newAssigner(in, service)
	lost := a.named != "" && a.balancer(a.named) == nil
	if lost {
		a.claim = a.claimOf(service)
	}
	return lists.Filter(in.Balancers, func(b *tree.Balancer) bool {
		concerns := a.hasName(b) || slices.ContainsFunc(b.Tags, a.mayBeName) || lost && a.maySucceed(b)
		return b.ID == a.named || concerns && !a.foreign(b)
	})
}

// NeedsProof reports whether Of needs Input.Ports and Input.Subnets.
func NeedsProof(in *Input) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(in.Trees)), func(b *tree.Balancer) bool { return !in.Cluster.Marked(b.Tags, b.Description) })
}

// Of returns the grant of a Service. leaving: it no longer wants a load balancer.
func Of(in *Input, service *v1.Service, leaving bool) Grant {
	a := newAssigner(in, service)
	a.claim, a.leaving = a.claimOf(service), leaving
	a.grant.Guest = a.claim.SharedWith != ""
	a.recallAddress()
	a.chooseBalancer()
	a.freeAddress()
	if b := a.grant.Balancer; b != nil {
		if a.grant.Departing = a.departing(b); !leaving {
			a.shareBalancer(b)
		}
	}
	a.grantAddresses()
	groupName := owner.SecurityGroupName(a.who)
	for _, g := range in.Groups {
		if g.Name == groupName || in.Cluster.CreatedSecurityGroup(a.who, g.Description) {
			a.grant.SecurityGroups = append(a.grant.SecurityGroups, *g)
		}
	}
	a.findOthers()
	return a.grant
}

func (a *assigner) claimOf(service *v1.Service) spec.Claim {
	return spec.ClaimOf(spec.Input{Service: service, Config: a.Config, Classes: a.Classes, Cluster: a.Cluster})
}

func (a *assigner) balancer(id string) *tree.Balancer {
	return lists.Find(a.Balancers, func(b *tree.Balancer) bool { return b.ID == id })
}

// balancerOnPort returns the load balancer with this VIP port, or nil.
func (a *assigner) balancerOnPort(id string) *tree.Balancer {
	return lists.Find(a.Balancers, func(b *tree.Balancer) bool { return id != "" && b.VIP.PortID == id })
}

// others returns the other Services that want a load balancer and match.
func (a *assigner) others(matches func(*v1.Service) bool) []*v1.Service {
	return lists.Filter(a.Services, func(s *v1.Service) bool {
		return Wants(s) && (s.Name != a.who.Name || s.Namespace != a.who.Namespace) && matches(s)
	})
}

// serviceNamed returns the other Service that wants a load balancer and has this generated name, or nil.
func (a *assigner) serviceNamed(name string) *v1.Service { return cmp.Or(a.others(generates(name))...) }

// generates returns the test whether a Service has this generated name.
func generates(name string) func(*v1.Service) bool {
	return func(s *v1.Service) bool {
		return strings.HasSuffix(name, s.Name) && spec.ServiceOf(s).MatchesBalancerName(name)
	}
}

// findOthers sets Grant.Others: the Services that name one of its load balancers.
func (a *assigner) findOthers() {
	a.grant.Others = append(a.grant.Others, a.others(func(s *v1.Service) bool {
		id := s.Annotations[spec.LoadBalancerID]
		return id != "" && (id == a.grant.MissingID || a.Trees[id] != nil)
	})...)
}

// older reports whether a was created before b.
func older(a, b *v1.Service) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Namespace+"/"+a.Name, b.Namespace+"/"+b.Name)) < 0
}
