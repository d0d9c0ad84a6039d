package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// partReads are the reads of the parts of one load balancer.
type partReads struct {
	listeners *future[[]tree.Listener]
	pools     *future[[]tree.Pool]
	members   *future[map[string][]tree.Member]
}

// balancerSearch finds the load balancer of one Service. It is for one goroutine.
type balancerSearch struct {
	*Reader
	service  *v1.Service
	uid      *future[string]
	nodes    *future[[]v1.Node]
	floating *future[[]tree.FloatingIP]
	ports    *future[[]tree.Port]
	groups   *future[[]tree.SecurityGroup]
	subnets  *future[[]tree.Subnet]
	parts    map[string]partReads
}

// partsOf begins to read the parts of a load balancer, once. Of "" there are none.
func (s *balancerSearch) partsOf(ctx context.Context, id string) partReads {
	if _, begun := s.parts[id]; !begun {
		s.parts[id] = partReads{beginPart(ctx, id, s.Cloud.Listeners), beginPart(ctx, id, s.Cloud.Pools), beginPart(ctx, id, s.Cloud.StatusMembers)}
	}
	return s.parts[id]
}

func beginPart[T any](ctx context.Context, id string, read func(context.Context, string) (T, error)) *future[T] {
	return begin(ctx, func(ctx context.Context) (none T, err error) {
		if id == "" {
			return none, nil
		}
		found, err := read(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			return none, nil
		}
		return found, err
	})
}

// find returns what the Service has. Usually it names its own load balancer, and nothing else is listed.
func (s *balancerSearch) find(ctx context.Context) (Holding, error) {
	id := spec.BalancerID(s.service)
	in := &assign.Input{Config: s.Config.LoadBalancer, Classes: s.Config.LoadBalancerClasses, Services: []*v1.Service{s.service}}
	s.partsOf(ctx, id)
	if err := s.addBalancers(ctx, in, id); err != nil {
		return Holding{}, err
	}
	uid := s.uid.await(ctx)
	in.Cluster = owner.Cluster{Name: s.ClusterName, UID: uid.value}
	if uid.err != nil && id != "" && len(in.Balancers) > 0 { // the user may not read it
		in.Cluster.UID = owner.MarkedCluster(in.Balancers[0].Tags, in.Balancers[0].Description)
	}
	in.Nodes, in.FloatingIPs = Pointers(s.nodes.await(ctx).value), Pointers(s.floating.await(ctx).value)
	in.Groups = Pointers(s.groups.await(ctx).value)
	_ = s.addTrees(ctx, in) // the hops of the parts report it
	if assign.Of(in, s.service, false).Owned {
		return HoldingOf(in, s.service), nil
	}
	if id != "" {
		if err := s.addBalancers(ctx, in, ""); err != nil {
			return Holding{}, err
		}
	}
	// A user who may list only one namespace still sees what the cloud shows.
	if all, err := s.Kubernetes.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{}); err == nil {
		in.Services = Pointers(all.Items)
		in.Cluster.Alias = Alias(in.Services)
	}
	if err := s.addTrees(ctx, in); err != nil {
		return Holding{}, err
	}
	return HoldingOf(in, s.service), nil
}

// addBalancers adds the load balancer with that ID, or all of the project.
func (s *balancerSearch) addBalancers(ctx context.Context, in *assign.Input, id string) error {
	found := begin(ctx, func(ctx context.Context) ([]tree.Balancer, error) {
		return s.Cloud.LoadBalancers(ctx, loadbalancer.BalancerQuery{ID: id})
	}).await(ctx)
	if found.err != nil && !errors.Is(found.err, cloud.ErrNotFound) {
		return fmt.Errorf("list load balancers: %w", found.err)
	}
	known := in.Balancers
	for _, b := range Pointers(found.value) {
		if b.Provisioning != tree.Deleted && !slices.ContainsFunc(known, func(k *tree.Balancer) bool { return k.ID == b.ID }) {
			in.Balancers = append(in.Balancers, b)
		}
	}
	return nil
}

// addTrees adds the parts of the Service's candidates, as far as they can be read, and what proves whose they are.
func (s *balancerSearch) addTrees(ctx context.Context, in *assign.Input) (err error) {
	in.Trees = map[string]*tree.Balancer{}
	for _, b := range assign.Candidates(in, s.service) {
		reads := s.partsOf(ctx, b.ID)
		listeners := reads.listeners.await(ctx)
		in.Trees[b.ID], err = WithParts(*b, listeners.value, reads.pools.await(ctx).value, reads.members.await(ctx).value), cmp.Or(err, listeners.err)
	}
	if assign.NeedsProof(in) {
		in.Ports, in.Subnets = s.ports.await(ctx).value, s.subnets.await(ctx).value
	}
	return err
}
