package explain

import (
	"context"
	"errors"
	"slices"
	"time"

	"underlay/cli/snapshot"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// errDryRunWrite is the result of every write through a dryRunCloud.
var errDryRunWrite = errors.New("a dry run must not change the cloud")

// dryRunCloud is the cloud as a dry run sees it. It answers reads from the snapshot where it can, passes the other reads
// to the client, and refuses all writes.
//
// It does not embed the client, so that a method that is added to cloudapi.Cloud cannot reach the cloud unnoticed.
type dryRunCloud struct {
	client Cloud
	read   *snapshot.Snapshot
}

// DryRunCloud returns a cloud that answers reads from the snapshot where it can, and refuses all writes.
func DryRunCloud(client Cloud, read *snapshot.Snapshot) cloudapi.Cloud {
	return dryRunCloud{client, read}
}

func cloneResult[T any](r result[[]T]) ([]T, error) { return slices.Clone(r.Value), r.Err }

// LoadBalancers implements cloudapi.Cloud.
func (c dryRunCloud) LoadBalancers(ctx context.Context, q cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	if q != (cloudapi.BalancerQuery{ID: q.ID}) {
		return c.client.LoadBalancers(ctx, q)
	}
	return cloneResult(c.read.Balancers(ctx, q.ID))
}

// Listeners implements cloudapi.Cloud.
func (c dryRunCloud) Listeners(ctx context.Context, id string) ([]tree.Listener, error) {
	return cloneResult(c.read.Listeners(ctx, id))
}

// Pools implements cloudapi.Cloud.
func (c dryRunCloud) Pools(ctx context.Context, id string) ([]tree.Pool, error) {
	return cloneResult(c.read.Pools(ctx, id))
}

// Members implements cloudapi.Cloud.
func (c dryRunCloud) Members(ctx context.Context, poolID string) ([]tree.Member, error) {
	return cloneResult(c.read.Members(ctx, poolID))
}

// Monitors implements cloudapi.Cloud.
func (c dryRunCloud) Monitors(ctx context.Context) ([]tree.Monitor, error) {
	return cloneResult(c.read.Monitors(ctx))
}

// Monitor implements cloudapi.Cloud.
func (c dryRunCloud) Monitor(ctx context.Context, id string) (tree.Monitor, error) {
	if found := readMonitor(ctx, c.client, c.read, id).Value; found != nil {
		return *found, nil
	}
	return c.client.Monitor(ctx, id)
}

// FloatingIPs implements cloudapi.Cloud.
func (c dryRunCloud) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	if portID == "" {
		return cloneResult(c.read.FloatingIPs(ctx))
	}
	return cloneResult(c.read.FloatingIPsOn(ctx, portID))
}

// SecurityGroups implements cloudapi.Cloud.
func (c dryRunCloud) SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error) {
	if name == "" {
		return cloneResult(c.read.Groups(ctx))
	}
	return cloneResult(c.read.GroupsNamed(ctx, name))
}

// StoredCertificates implements cloudapi.Certificates.
func (c dryRunCloud) StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error) {
	return cloneResult(snapshot.Optional(ctx, c.read, "certificates "+name, func(ctx context.Context) ([]tree.Certificate, error) {
		return c.client.StoredCertificates(ctx, name)
	}))
}

// APIVersion implements cloudapi.Cloud.
func (c dryRunCloud) APIVersion(ctx context.Context) (tree.Version, error) {
	return c.client.APIVersion(ctx)
}

// StatusMembers implements cloudapi.Cloud.
func (c dryRunCloud) StatusMembers(ctx context.Context, balancerID string) (map[string][]tree.Member, error) {
	return c.client.StatusMembers(ctx, balancerID)
}

// Statistics implements cloudapi.Cloud.
func (c dryRunCloud) Statistics(ctx context.Context, balancerID string) (tree.Statistics, error) {
	return c.client.Statistics(ctx, balancerID)
}

// ExternalNetworks implements cloudapi.Cloud.
func (c dryRunCloud) ExternalNetworks(ctx context.Context) ([]neutron.Network, error) {
	return c.client.ExternalNetworks(ctx)
}

// UsableNetworks implements cloudapi.Cloud.
func (c dryRunCloud) UsableNetworks(ctx context.Context) ([]string, error) {
	return c.client.UsableNetworks(ctx)
}

// Subnets implements cloudapi.Cloud.
func (c dryRunCloud) Subnets(ctx context.Context) ([]neutron.Subnet, error) {
	return c.client.Subnets(ctx)
}

// Gateways implements cloudapi.Cloud.
func (c dryRunCloud) Gateways(ctx context.Context, subnetID string) (tree.Gateways, error) {
	return c.client.Gateways(ctx, subnetID)
}

// LacksSecurityGroups implements cloudapi.Cloud.
func (c dryRunCloud) LacksSecurityGroups() bool {
	return c.client.LacksSecurityGroups()
}

// Ports implements cloudapi.Cloud.
func (c dryRunCloud) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	return c.client.Ports(ctx, maxAge)
}

// CreateLoadBalancer implements cloudapi.Cloud.
func (dryRunCloud) CreateLoadBalancer(context.Context, tree.Balancer) (tree.Balancer, error) {
	return tree.Balancer{}, errDryRunWrite
}

// UpdateLoadBalancer implements cloudapi.Cloud.
func (dryRunCloud) UpdateLoadBalancer(context.Context, string, cloudapi.BalancerChange) error {
	return errDryRunWrite
}

// DeleteLoadBalancer implements cloudapi.Cloud.
func (dryRunCloud) DeleteLoadBalancer(context.Context, string, bool) error {
	return errDryRunWrite
}

// FailoverLoadBalancer implements cloudapi.Cloud.
func (dryRunCloud) FailoverLoadBalancer(context.Context, string) error {
	return errDryRunWrite
}

// CreateListener implements cloudapi.Cloud.
func (dryRunCloud) CreateListener(context.Context, string, string, tree.Listener) (tree.Listener, error) {
	return tree.Listener{}, errDryRunWrite
}

// UpdateListener implements cloudapi.Cloud.
func (dryRunCloud) UpdateListener(context.Context, string, cloudapi.ListenerChange) error {
	return errDryRunWrite
}

// DeleteListener implements cloudapi.Cloud.
func (dryRunCloud) DeleteListener(context.Context, string) error {
	return errDryRunWrite
}

// CreatePool implements cloudapi.Cloud.
func (dryRunCloud) CreatePool(context.Context, string, tree.Pool) (tree.Pool, error) {
	return tree.Pool{}, errDryRunWrite
}

// UpdatePool implements cloudapi.Cloud.
func (dryRunCloud) UpdatePool(context.Context, string, cloudapi.PoolChange) error {
	return errDryRunWrite
}

// DeletePool implements cloudapi.Cloud.
func (dryRunCloud) DeletePool(context.Context, string) error {
	return errDryRunWrite
}

// SetMembers implements cloudapi.Cloud.
func (dryRunCloud) SetMembers(context.Context, string, []tree.Member) error {
	return errDryRunWrite
}

// AddMembers implements cloudapi.Cloud.
func (dryRunCloud) AddMembers(context.Context, string, []tree.Member) error {
	return errDryRunWrite
}

// CreateMember implements cloudapi.Cloud.
func (dryRunCloud) CreateMember(context.Context, string, tree.Member) error {
	return errDryRunWrite
}

// UpdateMember implements cloudapi.Cloud.
func (dryRunCloud) UpdateMember(context.Context, string, string, tree.Member) error {
	return errDryRunWrite
}

// DeleteMember implements cloudapi.Cloud.
func (dryRunCloud) DeleteMember(context.Context, string, string) error {
	return errDryRunWrite
}

// CreateMonitor implements cloudapi.Cloud.
func (dryRunCloud) CreateMonitor(context.Context, string, tree.Monitor) (tree.Monitor, error) {
	return tree.Monitor{}, errDryRunWrite
}

// UpdateMonitor implements cloudapi.Cloud.
func (dryRunCloud) UpdateMonitor(context.Context, string, tree.Monitor) error {
	return errDryRunWrite
}

// DeleteMonitor implements cloudapi.Cloud.
func (dryRunCloud) DeleteMonitor(context.Context, string) error {
	return errDryRunWrite
}

// CreateFloatingIP implements cloudapi.Cloud.
func (dryRunCloud) CreateFloatingIP(context.Context, cloudapi.FloatingIPRequest) (tree.FloatingIP, error) {
	return tree.FloatingIP{}, errDryRunWrite
}

// UpdateFloatingIP implements cloudapi.Cloud.
func (dryRunCloud) UpdateFloatingIP(context.Context, string, *tree.VIP, *string) (tree.FloatingIP, error) {
	return tree.FloatingIP{}, errDryRunWrite
}

// DeleteFloatingIP implements cloudapi.Cloud.
func (dryRunCloud) DeleteFloatingIP(context.Context, string) error {
	return errDryRunWrite
}

// UpdateUnchangedFloatingIP implements cloudapi.Cloud.
func (dryRunCloud) UpdateUnchangedFloatingIP(context.Context, tree.FloatingIP, *tree.VIP, *string) (tree.FloatingIP, error) {
	return tree.FloatingIP{}, errDryRunWrite
}

// DeleteUnchangedFloatingIP implements cloudapi.Cloud.
func (dryRunCloud) DeleteUnchangedFloatingIP(context.Context, tree.FloatingIP) error {
	return errDryRunWrite
}

// CreateSecurityGroup implements cloudapi.Cloud.
func (dryRunCloud) CreateSecurityGroup(context.Context, string, string, bool) (neutron.SecurityGroup, error) {
	return neutron.SecurityGroup{}, errDryRunWrite
}

// DeleteSecurityGroup implements cloudapi.Cloud.
func (dryRunCloud) DeleteSecurityGroup(context.Context, string) error {
	return errDryRunWrite
}

// CreateRules implements cloudapi.Cloud.
func (dryRunCloud) CreateRules(context.Context, string, string, []neutron.RuleMatch) error {
	return errDryRunWrite
}

// DeleteRule implements cloudapi.Cloud.
func (dryRunCloud) DeleteRule(context.Context, string) error {
	return errDryRunWrite
}

// SetPortGroups implements cloudapi.Cloud.
func (dryRunCloud) SetPortGroups(context.Context, string, int, []string) error {
	return errDryRunWrite
}

// DescribePort implements cloudapi.Cloud.
func (dryRunCloud) DescribePort(context.Context, string, string) error {
	return errDryRunWrite
}

// StoreCertificate implements cloudapi.Certificates.
func (dryRunCloud) StoreCertificate(context.Context, tree.Certificate, []byte) (string, error) {
	return "", errDryRunWrite
}

// DeleteCertificate implements cloudapi.Certificates.
func (dryRunCloud) DeleteCertificate(context.Context, string) error {
	return errDryRunWrite
}
