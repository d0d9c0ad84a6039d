// Package cloudapi defines the Octavia, Neutron and Barbican calls that the load balancer controller uses.
//
// Every method makes one API call unless documented otherwise, except that lists of over 1,000 objects are paginated.
// Errors are classified by package internal/cloud. A write to a load balancer that is not ACTIVE returns cloud.ErrBusy.
// The caller is allowed to modify all results unless documented otherwise.
package cloudapi

import (
	"context"
	"fmt"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// CreateLoadBalancer returns these errors. Each wraps a more general error of package cloud.
var (
	// ErrAddressTaken means that Octavia reports the requested address as in use.
	ErrAddressTaken = fmt.Errorf("%w for its address", cloud.ErrInvalid)
	// ErrTLSProhibited means that the cloud's administrator prohibits a requested cipher or TLS version.
	ErrTLSProhibited = fmt.Errorf("%w for its TLS settings", cloud.ErrInvalid)
	// ErrProvider means that Octavia's provider driver failed with an internal error.
	ErrProvider = fmt.Errorf("%w by its provider", cloud.ErrUnavailable)
)

// ErrNoGateway means that no router connects the port's subnet to the floating IP's network.
var ErrNoGateway = fmt.Errorf("%w without a router", cloud.ErrInvalid)

// Reader has the calls to Octavia and Neutron that change nothing. A list method that is given an empty ID lists the
// whole project.
type Reader interface {
	// APIVersion returns the newest API version that Octavia supports. The implementation caches it for an hour.
	APIVersion(ctx context.Context) (tree.Version, error)
	// LoadBalancers lists load balancers without their listeners and pools. If Octavia omits the port of an additional
	// VIP, it is taken from the cached Neutron ports.
	LoadBalancers(ctx context.Context, query BalancerQuery) ([]tree.Balancer, error)
	// Listeners lists the listeners of a load balancer. In each listener's Pool, only the ID is set.
	Listeners(ctx context.Context, balancerID string) ([]tree.Listener, error)
	// Pools lists the pools of a load balancer. MemberIDs, MonitorID and UpdatedAt are set; Members and Monitor are nil.
	Pools(ctx context.Context, balancerID string) ([]tree.Pool, error)
	Members(ctx context.Context, poolID string) ([]tree.Member, error)
	// Monitors lists all health monitors of the project.
	Monitors(ctx context.Context) ([]tree.Monitor, error)
	Monitor(ctx context.Context, id string) (tree.Monitor, error)
	// StatusMembers returns the members in the load balancer's status tree, by pool ID. Only the address, port, name
	// and statuses of each member are set; the optional fields are nil.
	StatusMembers(ctx context.Context, balancerID string) (map[string][]tree.Member, error)
	// Statistics returns the traffic counters of a load balancer.
	Statistics(ctx context.Context, balancerID string) (tree.Statistics, error)

	// FloatingIPs lists the floating IPs attached to a port, whichever project owns them. If portID is empty, it lists
	// all floating IPs of this project.
	FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error)
	// ExternalNetworks lists router:external networks; cached for ten minutes.
	ExternalNetworks(ctx context.Context) ([]neutron.Network, error)
	// UsableNetworks lists the IDs of the networks that the project can use: its own, those shared with it, and
	// external ones. That excludes the other projects' networks that a role such as admin can see. The result is cached
	// for ten minutes.
	UsableNetworks(ctx context.Context) ([]string, error)
	// Subnets lists all subnets that the project sees; cached for ten minutes.
	Subnets(ctx context.Context) ([]neutron.Subnet, error)
	// Gateways returns the external networks of the routers on a subnet. It makes one call to list the router ports, and
	// one call for each router.
	Gateways(ctx context.Context, subnetID string) (tree.Gateways, error)

	// SecurityGroups lists the security groups with this name, including their rules. An empty name matches all groups of
	// the project.
	SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error)
	// LacksSecurityGroups reports whether the last call of SecurityGroups found that Neutron has no API for security
	// groups. It makes no API call.
	LacksSecurityGroups() bool
	// Ports lists the project's ports from a shared cache that is at most maxAge old. A maxAge of 0 forces a fresh read.
	// The caller must not modify the result.
	Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
}

// Cloud is the interface to Octavia and Neutron.
type Cloud interface {
	Reader

	// CreateLoadBalancer creates a load balancer with all its child resources in one call. The result has the IDs that
	// Octavia returns, and the VIP's port and address.
	CreateLoadBalancer(ctx context.Context, desired tree.Balancer) (tree.Balancer, error)
	// UpdateLoadBalancer writes the fields that are not nil.
	UpdateLoadBalancer(ctx context.Context, id string, change BalancerChange) error
	DeleteLoadBalancer(ctx context.Context, id string, cascade bool) error
	// FailoverLoadBalancer replaces the load balancer's backing resources, such as amphorae. It usually requires the
	// admin role.
	FailoverLoadBalancer(ctx context.Context, id string) error

	// CreateListener creates a listener with an existing pool as its default pool, or without a pool if poolID is empty.
	CreateListener(ctx context.Context, balancerID, poolID string, desired tree.Listener) (tree.Listener, error)
	// UpdateListener writes the fields of change that are not nil.
	UpdateListener(ctx context.Context, id string, change ListenerChange) error
	DeleteListener(ctx context.Context, id string) error

	// CreatePool creates an empty pool on the load balancer.
	CreatePool(ctx context.Context, balancerID string, desired tree.Pool) (tree.Pool, error)
	UpdatePool(ctx context.Context, id string, change PoolChange) error
	DeletePool(ctx context.Context, id string) error
	// SetMembers replaces all members of the pool. Existing members are matched by address and port.
	SetMembers(ctx context.Context, poolID string, members []tree.Member) error
	// AddMembers creates or updates several members, and leaves the pool's other members. It requires Octavia 2.11.
	AddMembers(ctx context.Context, poolID string, members []tree.Member) error
	// CreateMember, UpdateMember and DeleteMember are for providers without batch updates. UpdateMember writes the fields
	// that are not nil.
	CreateMember(ctx context.Context, poolID string, member tree.Member) error
	UpdateMember(ctx context.Context, poolID, id string, member tree.Member) error
	DeleteMember(ctx context.Context, poolID, id string) error
	CreateMonitor(ctx context.Context, poolID string, desired tree.Monitor) (tree.Monitor, error)
	UpdateMonitor(ctx context.Context, id string, change tree.Monitor) error
	DeleteMonitor(ctx context.Context, id string) error

	// CreateFloatingIP creates a floating IP on the requested port. If SubnetID or Address is empty, Neutron chooses it.
	CreateFloatingIP(ctx context.Context, intent FloatingIPRequest) (tree.FloatingIP, error)
	// UpdateFloatingIP changes the attachment and the description of a floating IP. A nil argument leaves that property
	// unchanged. The argument "to" is the VIP to attach the floating IP to; a VIP without a PortID detaches it.
	UpdateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) (tree.FloatingIP, error)
	DeleteFloatingIP(ctx context.Context, id string) error
	// UpdateUnchangedFloatingIP and DeleteUnchangedFloatingIP write only if the floating IP has not changed since it was
	// observed, and otherwise return cloud.ErrBusy. They might make extra calls to read the floating IP's revision.
	UpdateUnchangedFloatingIP(ctx context.Context, observed tree.FloatingIP, to *tree.VIP, description *string) (tree.FloatingIP, error)
	DeleteUnchangedFloatingIP(ctx context.Context, observed tree.FloatingIP) error

	// CreateSecurityGroup returns the new group with the default rules that Neutron has added to it.
	CreateSecurityGroup(ctx context.Context, name, description string, stateless bool) (neutron.SecurityGroup, error)
	DeleteSecurityGroup(ctx context.Context, id string) error
	// CreateRules creates all rules atomically in one call.
	CreateRules(ctx context.Context, groupID, description string, rules []neutron.RuleMatch) error
	DeleteRule(ctx context.Context, id string) error
	// SetPortGroups replaces the port's security groups and updates the port cache. It returns cloud.ErrBusy if the port
	// no longer has the given revision (If-Match).
	SetPortGroups(ctx context.Context, portID string, revision int, groupIDs []string) error
	// DescribePort writes a port's description.
	DescribePort(ctx context.Context, portID, description string) error
}

// BalancerQuery selects load balancers; empty fields match all.
type BalancerQuery struct {
	ID, Name string
	Tag      string
	// StatusOnly requests only the ID and the statuses, which is enough for polling.
	StatusOnly bool
}

// BalancerChange is an update of a load balancer. Nil fields are left unchanged.
type BalancerChange struct {
	Name, Description   *string
	Tags                []string
	VIPSecurityGroupIDs []string
}

// ListenerChange is an update of a listener. Nil fields are left unchanged.
type ListenerChange struct {
	Settings tree.ListenerSettings
	Name     *string
	Tags     []string
	PoolID   *string
}

// PoolChange is an update of a pool. Nil fields are left unchanged.
type PoolChange struct {
	Settings tree.PoolSettings
	Name     *string
	Tags     []string
}

// FloatingIPRequest is a floating IP to be created. FixedIP is the port address that it maps to.
type FloatingIPRequest struct{ NetworkID, SubnetID, Address, PortID, FixedIP, Description string }

// CertificateReader has the calls to Barbican that change nothing.
type CertificateReader interface {
	// StoredCertificates lists the certificates with this name, whichever cluster stored them. An empty name matches all
	// certificates of the project.
	StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error)
}

// Certificates is the interface to Barbican, from which Octavia reads TLS certificates.
type Certificates interface {
	CertificateReader
	// StoreCertificate stores a PKCS #12 file without a password, and returns its reference.
	StoreCertificate(ctx context.Context, desired tree.Certificate, pkcs12 []byte) (ref string, err error)
	DeleteCertificate(ctx context.Context, ref string) error
}
