// Package cloudapi has the calls that load balancers need of Octavia, Neutron and Barbican.
//
// Every method is one API call unless it says otherwise (a list over 1,000 objects pages). Errors are classified as
// internal/cloud says; a write to a load balancer that is not ACTIVE gives cloud.ErrBusy. The caller owns all results
// unless stated otherwise.
package cloudapi

import (
	"context"
	"fmt"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
)

// Errors of CreateLoadBalancer for which the error class alone is not specific enough.
var (
	// ErrAddressTaken: Octavia reports that the address is in use.
	ErrAddressTaken = fmt.Errorf("%w for its address", cloud.ErrInvalid)
	// ErrProvider: the provider failed for a reason of its own.
	ErrProvider = fmt.Errorf("%w by its provider", cloud.ErrUnavailable)
)

// ErrNoGateway means that no router connects the port's subnet to the floating IP's network.
var ErrNoGateway = fmt.Errorf("%w without a router", cloud.ErrInvalid)

// Cloud has the calls of Octavia and Neutron. In those that list, an empty id means: all of the project.
type Cloud interface {
	// APIVersion is the newest API version; cached by the implementation for an hour.
	APIVersion(ctx context.Context) (tree.Version, error)
	// LoadBalancers lists without listeners and pools. If an additional VIP has its own port and Octavia does not
	// report it, it is looked up in the shared list of ports.
	LoadBalancers(ctx context.Context, query BalancerQuery) ([]tree.Balancer, error)
	// Listeners lists with Pool set to one that has its ID only.
	Listeners(ctx context.Context, balancerID string) ([]tree.Listener, error)
	// Pools lists with MemberIDs, MonitorID and UpdatedAt, Members and Monitor nil.
	Pools(ctx context.Context, balancerID string) ([]tree.Pool, error)
	Members(ctx context.Context, poolID string) ([]tree.Member, error)
	// Monitors lists those of the project.
	Monitors(ctx context.Context) ([]tree.Monitor, error)
	Monitor(ctx context.Context, id string) (tree.Monitor, error)
	// StatusMembers reads the status tree: the members of every pool by pool id,
	// with target, name and statuses; their other fields are nil.
	StatusMembers(ctx context.Context, balancerID string) (map[string][]tree.Member, error)

	// CreateLoadBalancer creates the whole tree in one call. The result has the ids that Octavia returns, including the
	// VIP's port and address.
	CreateLoadBalancer(ctx context.Context, desired tree.Balancer) (tree.Balancer, error)
	// UpdateLoadBalancer writes the fields that are not nil.
	UpdateLoadBalancer(ctx context.Context, id string, change BalancerChange) error
	DeleteLoadBalancer(ctx context.Context, id string, cascade bool) error
	// FailoverLoadBalancer replaces its backing resources, such as amphorae; usually admin only.
	FailoverLoadBalancer(ctx context.Context, id string) error

	// CreateListener creates a listener over an existing pool ("": none).
	CreateListener(ctx context.Context, balancerID, poolID string, desired tree.Listener) (tree.Listener, error)
	// UpdateListener writes settings, tags and default pool where not nil.
	UpdateListener(ctx context.Context, id string, change ListenerChange) error
	DeleteListener(ctx context.Context, id string) error

	// CreatePool creates an empty pool on the load balancer.
	CreatePool(ctx context.Context, balancerID string, desired tree.Pool) (tree.Pool, error)
	UpdatePool(ctx context.Context, id string, change PoolChange) error
	DeletePool(ctx context.Context, id string) error
	// SetMembers replaces all members (identity: tree.Target).
	SetMembers(ctx context.Context, poolID string, members []tree.Member) error
	// CreateMember, UpdateMember and DeleteMember are for providers without batch updates; an update writes what is not
	// nil.
	CreateMember(ctx context.Context, poolID string, member tree.Member) error
	UpdateMember(ctx context.Context, poolID, id string, member tree.Member) error
	DeleteMember(ctx context.Context, poolID, id string) error
	CreateMonitor(ctx context.Context, poolID string, desired tree.Monitor) (tree.Monitor, error)
	UpdateMonitor(ctx context.Context, id string, change tree.Monitor) error
	DeleteMonitor(ctx context.Context, id string) error

	// FloatingIPs lists those of any project that are attached to a port, or all of the project ("").
	FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error)
	// CreateFloatingIP creates it on the port; subnetID "" and address "" mean any.
	CreateFloatingIP(ctx context.Context, intent FloatingIPRequest) (tree.FloatingIP, error)
	// UpdateFloatingIP attaches it to the port and address of a VIP, detaches it (no port)
	// or leaves it (nil), and writes the description where not nil.
	UpdateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) (tree.FloatingIP, error)
	DeleteFloatingIP(ctx context.Context, id string) error
	// ExternalNetworks lists router:external networks; cached for ten minutes.
	ExternalNetworks(ctx context.Context) ([]tree.Network, error)
	// UsableNetworks lists the ids of the networks that are the project's, shared with it or external; cached for ten
	// minutes. Only roles such as admin see others.
	UsableNetworks(ctx context.Context) ([]string, error)
	// Subnets lists all subnets that the project sees; cached for ten minutes.
	Subnets(ctx context.Context) ([]tree.Subnet, error)
	// Gateways returns the external networks of the routers on a subnet: a call for their
	// ports, and one for each router.
	Gateways(ctx context.Context, subnetID string) (tree.Gateways, error)

	// SecurityGroups lists with rules: those of this name, or all of the project ("").
	SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error)
	CreateSecurityGroup(ctx context.Context, name, description string, stateless bool) (tree.SecurityGroup, error)
	DeleteSecurityGroup(ctx context.Context, id string) error
	// CreateRules creates all rules in one call, or none.
	CreateRules(ctx context.Context, groupID, description string, rules []tree.RuleMatch) error
	DeleteRule(ctx context.Context, id string) error
	// Ports lists the project's ports, from a shared list at most maxAge
	// old (0: read now). The caller must not modify it.
	Ports(ctx context.Context, maxAge time.Duration) ([]tree.Port, error)
	// SetPortGroups replaces the port's groups if it still has this revision (If-Match), else cloud.ErrBusy. The shared
	// list is updated with the result.
	SetPortGroups(ctx context.Context, portID string, revision int, groupIDs []string) error
	// DescribePort writes a port's description.
	DescribePort(ctx context.Context, portID, description string) error
}

// ConditionalCloud is a Cloud that can write a floating IP on the condition that it is still as it was seen. Otherwise the
// error is cloud.ErrBusy. A write can cost further calls, to learn the floating IP's revision.
type ConditionalCloud interface {
	UpdateUnchangedFloatingIP(ctx context.Context, seen tree.FloatingIP, to *tree.VIP, description *string) (tree.FloatingIP, error)
	DeleteUnchangedFloatingIP(ctx context.Context, seen tree.FloatingIP) error
}

// StatisticsCloud is a Cloud that can read the statistics of a load balancer.
type StatisticsCloud interface {
	Statistics(ctx context.Context, balancerID string) (tree.Statistics, error)
}

// BalancerQuery selects load balancers; empty fields match all.
type BalancerQuery struct {
	ID, Name string
	Tag      string
	// StatusOnly asks for id and statuses alone: what a waiter polls.
	StatusOnly bool
}

// BalancerChange is an update of a load balancer; nil leaves a field.
type BalancerChange struct {
	Name, Description   *string
	Tags                []string
	VIPSecurityGroupIDs []string
}

// ListenerChange is an update of a listener; nil leaves a field.
type ListenerChange struct {
	Settings tree.ListenerSettings
	Name     *string
	Tags     []string
	PoolID   *string
}

// PoolChange is an update of a pool; nil leaves a field.
type PoolChange struct {
	Settings tree.PoolSettings
	Name     *string
	Tags     []string
}

// FloatingIPRequest is a floating IP to be created. FixedIP is the port address that it maps to.
type FloatingIPRequest struct{ NetworkID, SubnetID, Address, PortID, FixedIP, Description string }

// Certificates keeps certificates where Octavia reads them.
type Certificates interface {
	// StoredCertificates lists the certificates with this name, of any cluster, or all in the project ("").
	StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error)
	// StoreCertificate stores a PKCS #12 file without a password, and returns its reference.
	StoreCertificate(ctx context.Context, desired tree.Certificate, pkcs12 []byte) (ref string, err error)
	DeleteCertificate(ctx context.Context, ref string) error
}
