package explain

import (
	"cmp"
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/snapshot"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// balancersToPlan returns the load balancers that a dry run needs. If only one Service is checked, and it names a load
// balancer with the cluster's tag and all of the Service's addresses, these are the load balancers that have the tag of
// the cluster or of the Service. Otherwise they are all load balancers of the project.
func (s *checker) balancersToPlan(ctx context.Context, service *v1.Service) ([]tree.Balancer, error) {
	id := spec.BalancerID(service)
	if s.snapshot.Whole || id == "" {
		return cloneResult(s.snapshot.Balancers(ctx, ""))
	}
	cluster := owner.Cluster{Name: s.ClusterName, UID: s.snapshot.ClusterUID(ctx).Value}
	named := s.snapshot.Balancers(ctx, id).Value
	if cluster.UID == "" || len(named) == 0 || !slices.Contains(named[0].Tags, cluster.Tag()) {
		return cloneResult(s.snapshot.Balancers(ctx, ""))
	}
	if !s.hasAddressesOf(ctx, &named[0], service) { // any load balancer may have the missing address
		return cloneResult(s.snapshot.Balancers(ctx, ""))
	}
	withTag := func(tag string) *snapshot.Future[[]tree.Balancer] {
		return snapshot.Begin(ctx, func(ctx context.Context) ([]tree.Balancer, error) {
			return s.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{Tag: tag})
		})
	}
	first, second := withTag(cluster.Tag()), withTag(cluster.BalancerName(spec.ServiceOf(service)))
	ofCluster, ofService := first.Await(ctx), second.Await(ctx)
	if err := cmp.Or(ofCluster.Err, ofService.Err); err != nil {
		if ctx.Err() == nil {
			snapshot.Record(ctx, snapshot.Octavia, err)
		}
		return nil, err
	}
	all := slices.Concat(ofCluster.Value, ofService.Value)
	slices.SortFunc(all, func(a, b tree.Balancer) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b tree.Balancer) bool { return a.ID == b.ID }), nil
}

// hasAddressesOf reports whether a load balancer has all addresses that a Service requests or publishes, and the VIP port
// that it requests.
func (s *checker) hasAddressesOf(ctx context.Context, b *tree.Balancer, service *v1.Service) bool {
	own := sets.New[string]()
	for _, vip := range b.VIPs() {
		own.Insert(vip.Address, vip.PortID)
		if vip.PortID == "" {
			continue
		}
		for _, ip := range s.snapshot.FloatingIPsOn(ctx, vip.PortID).Value {
			own.Insert(ip.Address)
		}
	}
	return own.HasAll(spec.MentionsOf(service).Addresses...)
}

// narrowedCloud is a dryRunCloud that lists only the result of balancersToPlan.
type narrowedCloud struct {
	dryRunCloud
	balancers *snapshot.Future[[]tree.Balancer]
}

// LoadBalancers implements cloudapi.Reader.
func (c narrowedCloud) LoadBalancers(ctx context.Context, q cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	if q != (cloudapi.BalancerQuery{}) {
		return c.dryRunCloud.LoadBalancers(ctx, q)
	}
	return cloneResult(c.balancers.Await(ctx))
}
