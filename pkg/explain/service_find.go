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

// holding returns what the Service has. Usually it names its own load balancer, and no other is looked at.
func (s *tracer) holding(ctx context.Context, service *v1.Service) (Holding, error) {
	id := spec.BalancerID(service)
	go s.read.Parts(ctx, id) // they do not wait for the load balancer
	named, err := s.livingBalancers(ctx, id)
	if err != nil {
		return Holding{}, err
	}
	in := *s.ownInputs.get(func() *assign.Input { return s.newInput(ctx) })
	if s.read.ClusterUID(ctx).Err != nil && id != "" && len(named) > 0 { // the user may not read it
		in.Cluster.UID = owner.MarkedCluster(named[0].Tags, named[0].Description)
	}
	in.Balancers, in.Services = named, []*v1.Service{service}
	_ = s.addTrees(ctx, &in, service) // the hops of the parts report it
	if assign.Of(&in, service, false).Owned {
		return HoldingOf(&in, service), nil
	}
	return s.holdingInProject(ctx, service, &in)
}

// holdingInProject looks at all load balancers and Services. own is the input with what the Service names.
func (s *tracer) holdingInProject(ctx context.Context, service *v1.Service, own *assign.Input) (Holding, error) {
	project := s.project.get(func() result[*assign.Input] {
		in := s.newInput(ctx)
		var err error
		in.Balancers, err = s.livingBalancers(ctx, "")
		in.Services = s.allServices(ctx)
		in.Cluster.Alias = Alias(in.Services)
		return result[*assign.Input]{Value: in, Err: err}
	})
	if project.Err != nil {
		return Holding{}, project.Err
	}
	in := *project.Value
	in.Cluster.UID = own.Cluster.UID
	if len(in.Services) == 0 {
		in.Services = own.Services
	}
	if named := own.Balancers; spec.BalancerID(service) != "" && len(named) > 0 && !s.read.ListsBalancer(ctx, named[0].ID) {
		in.Balancers = slices.Concat(named, in.Balancers)
	}
	if err := s.addTrees(ctx, &in, service); err != nil {
		return Holding{}, err
	}
	return HoldingOf(&in, service), nil
}

// newInput returns what the inputs of all Services share. Its index knows each list by its slice.
func (s *tracer) newInput(ctx context.Context) *assign.Input {
	return &assign.Input{
		Cluster:     owner.Cluster{Name: s.ClusterName, UID: s.read.ClusterUID(ctx).Value},
		Config:      s.Config.LoadBalancer,
		Classes:     s.Config.LoadBalancerClasses,
		Nodes:       Pointers(s.read.Nodes(ctx).Value),
		FloatingIPs: Pointers(s.read.FloatingIPs(ctx).Value),
		Groups:      Pointers(s.read.Groups(ctx).Value),
		Index:       &assign.Index{},
		Now:         s.now,
	}
}

// allServices returns those of the cluster; none for a user who may list only one namespace.
func (s *tracer) allServices(ctx context.Context) []*v1.Service {
	return Pointers(s.read.Services(ctx, metav1.NamespaceAll).Value)
}

// livingBalancers returns the load balancer with an ID, or for "" all of the project, unless they are deleted.
func (s *tracer) livingBalancers(ctx context.Context, id string) ([]*tree.Balancer, error) {
	found := s.living.Get(id, func() result[[]*tree.Balancer] {
		listed := s.read.Balancers(ctx, id)
		living := lists.Filter(Pointers(listed.Value), func(b *tree.Balancer) bool { return b.Provisioning != tree.Deleted })
		return result[[]*tree.Balancer]{Value: living, Err: listed.Err}
	})
	if found.Err != nil {
		return nil, fmt.Errorf("list load balancers: %w", found.Err)
	}
	return found.Value, nil
}

// addTrees adds the parts of the Service's candidates, as far as they can be read, and what proves whose they are.
func (s *tracer) addTrees(ctx context.Context, in *assign.Input, service *v1.Service) (err error) {
	in.Trees = map[string]*tree.Balancer{}
	for _, b := range assign.Candidates(in, service) {
		p := s.read.Parts(ctx, b.ID)
		in.Trees[b.ID] = WithParts(*b, p.Listeners.Value, p.Pools.Value, p.Members.Value)
		err = cmp.Or(err, p.Listeners.Err)
	}
	if assign.NeedsProof(in) {
		in.Ports, in.Subnets = s.read.Ports(ctx).Value, s.read.Subnets(ctx).Value
	}
	return err
}
