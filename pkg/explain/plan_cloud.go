package explain

import (
	"context"
	"slices"

	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// dryRunCloud answers the reads of a dry run from the snapshot.
type dryRunCloud struct {
	Cloud
	read *snapshot.Snapshot
}

func owned[T any](r result[[]T]) ([]T, error) { return slices.Clone(r.Value), r.Err }

// LoadBalancers implements cloudapi.Cloud.
func (c dryRunCloud) LoadBalancers(ctx context.Context, q cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	if q != (cloudapi.BalancerQuery{ID: q.ID}) {
		return c.Cloud.LoadBalancers(ctx, q)
	}
	return owned(c.read.Balancers(ctx, q.ID))
}

// Listeners implements cloudapi.Cloud.
func (c dryRunCloud) Listeners(ctx context.Context, id string) ([]tree.Listener, error) {
	return owned(c.read.Listeners(ctx, id))
}

// Pools implements cloudapi.Cloud.
func (c dryRunCloud) Pools(ctx context.Context, id string) ([]tree.Pool, error) {
	return owned(c.read.Pools(ctx, id))
}

// Members implements cloudapi.Cloud.
func (c dryRunCloud) Members(ctx context.Context, poolID string) ([]tree.Member, error) {
	return owned(c.read.Members(ctx, poolID))
}

// Monitors implements cloudapi.Cloud.
func (c dryRunCloud) Monitors(ctx context.Context) ([]tree.Monitor, error) {
	return owned(c.read.Monitors(ctx))
}

// Monitor implements cloudapi.Cloud.
func (c dryRunCloud) Monitor(ctx context.Context, id string) (tree.Monitor, error) {
	if found := c.read.Monitor(ctx, id).Value; found != nil {
		return *found, nil
	}
	return c.Cloud.Monitor(ctx, id)
}

// FloatingIPs implements cloudapi.Cloud.
func (c dryRunCloud) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	if portID == "" {
		return owned(c.read.FloatingIPs(ctx))
	}
	return owned(c.read.FloatingIPsOn(ctx, portID))
}

// SecurityGroups implements cloudapi.Cloud.
func (c dryRunCloud) SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error) {
	if name == "" {
		return owned(c.read.Groups(ctx))
	}
	return owned(c.read.GroupsNamed(ctx, name))
}

// StoredCertificates implements cloudapi.Certificates.
func (c dryRunCloud) StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error) {
	return owned(snapshot.Optional(ctx, c.read, "certificates "+name, func(ctx context.Context) ([]tree.Certificate, error) {
		return c.Cloud.StoredCertificates(ctx, name)
	}))
}
