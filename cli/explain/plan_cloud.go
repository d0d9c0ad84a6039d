package explain

import (
	"context"
	"slices"

	"underlay/cli/snapshot"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// dryRunCloud is the cloud as a dry run sees it. It answers reads from the snapshot where it can, and passes the others
// to the client.
type dryRunCloud struct {
	cloudapi.Reader
	client Cloud
	read   *snapshot.Snapshot
}

// DryRunCloud returns a reader that answers from the snapshot where it can.
func DryRunCloud(client Cloud, read *snapshot.Snapshot) cloudapi.Reader {
	return newDryRunCloud(client, read)
}

func newDryRunCloud(client Cloud, read *snapshot.Snapshot) dryRunCloud {
	return dryRunCloud{Reader: client, client: client, read: read}
}

func cloneResult[T any](r result[[]T]) ([]T, error) { return slices.Clone(r.Value), r.Err }

// LoadBalancers implements cloudapi.Reader.
func (c dryRunCloud) LoadBalancers(ctx context.Context, q cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	if q != (cloudapi.BalancerQuery{ID: q.ID}) {
		return c.client.LoadBalancers(ctx, q)
	}
	return cloneResult(c.read.Balancers(ctx, q.ID))
}

// Listeners implements cloudapi.Reader.
func (c dryRunCloud) Listeners(ctx context.Context, id string) ([]tree.Listener, error) {
	return cloneResult(c.read.Listeners(ctx, id))
}

// Pools implements cloudapi.Reader.
func (c dryRunCloud) Pools(ctx context.Context, id string) ([]tree.Pool, error) {
	return cloneResult(c.read.Pools(ctx, id))
}

// Members implements cloudapi.Reader.
func (c dryRunCloud) Members(ctx context.Context, poolID string) ([]tree.Member, error) {
	return cloneResult(c.read.Members(ctx, poolID))
}

// Monitors implements cloudapi.Reader.
func (c dryRunCloud) Monitors(ctx context.Context) ([]tree.Monitor, error) {
	return cloneResult(c.read.Monitors(ctx))
}

// Monitor implements cloudapi.Reader.
func (c dryRunCloud) Monitor(ctx context.Context, id string) (tree.Monitor, error) {
	if found := readMonitor(ctx, c.client, c.read, id).Value; found != nil {
		return *found, nil
	}
	return c.client.Monitor(ctx, id)
}

// FloatingIPs implements cloudapi.Reader.
func (c dryRunCloud) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	if portID == "" {
		return cloneResult(c.read.FloatingIPs(ctx))
	}
	return cloneResult(c.read.FloatingIPsOn(ctx, portID))
}

// SecurityGroups implements cloudapi.Reader.
func (c dryRunCloud) SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error) {
	if name == "" {
		return cloneResult(c.read.Groups(ctx))
	}
	return cloneResult(c.read.GroupsNamed(ctx, name))
}

// StoredCertificates implements cloudapi.CertificateReader.
func (c dryRunCloud) StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error) {
	return cloneResult(snapshot.Optional(ctx, c.read, "certificates "+name, func(ctx context.Context) ([]tree.Certificate, error) {
		return c.client.StoredCertificates(ctx, name)
	}))
}
