package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// findBalancer finds the Service's load balancer and listeners. Usually the Service's annotation names a load balancer that
// it owns, and then no other load balancer is read.
func (s *checker) findBalancer(ctx context.Context, service *v1.Service) (Assignment, error) {
	id := spec.BalancerID(service)
	go s.snapshot.Parts(ctx, id) // prefetch the listeners, pools and members
	named, err := s.existingBalancers(ctx, id)
	if err != nil {
		return Assignment{}, err
	}
	in := *s.baseInput.get(func() *assign.Input { return s.newInput(ctx) })
	if s.snapshot.ClusterUID(ctx).Err != nil && id != "" && len(named) > 0 { // the user may lack the permission to read the cluster's UID
		in.Cluster.UID = owner.MarkedCluster(named[0].Tags, named[0].Description)
	}
	in.Balancers, in.Services = named, []*v1.Service{service}
	_ = s.addTrees(ctx, &in, service) // the hops for the listeners and pools report this error
	if assign.Of(&in, service, false).Owned {
		return AssignmentOf(&in, service), nil
	}
	return s.findBalancerInProject(ctx, service, &in)
}

// findBalancerInProject searches all load balancers of the project, and takes all Services into account. own is the input
// that has only the Service and the load balancer that it names.
func (s *checker) findBalancerInProject(ctx context.Context, service *v1.Service, own *assign.Input) (Assignment, error) {
	project := s.projectInput.get(func() result[*assign.Input] {
		in := s.newInput(ctx)
		var err error
		in.Balancers, err = s.existingBalancers(ctx, "")
		in.Services = s.allServices(ctx)
		in.Cluster.Alias = Alias(in.Services)
		return result[*assign.Input]{Value: in, Err: err}
	})
	if project.Err != nil {
		return Assignment{}, project.Err
	}
	in := *project.Value
	in.Cluster.UID = own.Cluster.UID
	if len(in.Services) == 0 {
		in.Services = own.Services
	}
	if named := own.Balancers; spec.BalancerID(service) != "" && len(named) > 0 && !s.snapshot.ListsBalancer(ctx, named[0].ID) {
		in.Balancers = slices.Concat(named, in.Balancers)
	}
	if err := s.addTrees(ctx, &in, service); err != nil {
		return Assignment{}, err
	}
	return AssignmentOf(&in, service), nil
}

// newInput returns the part of assign.Input that is the same for all Services. Its Index identifies each list by its
// slice, so the slices must be reused rather than copied.
func (s *checker) newInput(ctx context.Context) *assign.Input {
	return &assign.Input{
		Cluster:     owner.Cluster{Name: s.ClusterName, UID: s.snapshot.ClusterUID(ctx).Value},
		Config:      s.Config.LoadBalancer,
		Classes:     s.Config.LoadBalancerClasses,
		Nodes:       lists.Pointers(s.snapshot.Nodes(ctx).Value),
		FloatingIPs: lists.Pointers(s.snapshot.FloatingIPs(ctx).Value),
		Groups:      lists.Pointers(s.snapshot.Groups(ctx).Value),
		Index:       &assign.Index{},
		Now:         s.now,
	}
}

// allServices returns all Services of the cluster. It returns none if the user may list only one namespace.
func (s *checker) allServices(ctx context.Context) []*v1.Service {
	return lists.Pointers(s.snapshot.Services(ctx, metav1.NamespaceAll).Value)
}

// existingBalancers returns the load balancer with an ID, or all load balancers of the project if id is "". It omits
// those with the status DELETED.
func (s *checker) existingBalancers(ctx context.Context, id string) ([]*tree.Balancer, error) {
	found := s.balancersByID.Get(id, func() result[[]*tree.Balancer] {
		listed := s.snapshot.Balancers(ctx, id)
		living := lists.Filter(lists.Pointers(listed.Value), func(b *tree.Balancer) bool { return b.Provisioning != tree.Deleted })
		return result[[]*tree.Balancer]{Value: living, Err: listed.Err}
	})
	if found.Err != nil {
		return nil, fmt.Errorf("list load balancers: %w", found.Err)
	}
	return found.Value, nil
}

// addTrees reads the listeners, pools and members of each load balancer that may belong to the Service, and keeps what
// it could read after an error. It also adds the ports and subnets if they are needed to prove ownership.
func (s *checker) addTrees(ctx context.Context, in *assign.Input, service *v1.Service) (err error) {
	in.Trees = map[string]*tree.Balancer{}
	for _, b := range assign.Candidates(in, service) {
		p := s.snapshot.Parts(ctx, b.ID)
		in.Trees[b.ID] = WithParts(*b, p.Listeners.Value, p.Pools.Value, p.Members.Value)
		err = cmp.Or(err, p.Listeners.Err)
	}
	if assign.NeedsProof(in) {
		in.Ports, in.Subnets = s.snapshot.Ports(ctx).Value, s.snapshot.Subnets(ctx).Value
	}
	return err
}
