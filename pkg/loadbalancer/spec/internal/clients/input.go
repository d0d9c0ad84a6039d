// Package clients answers the question of who may connect to a Service.
//
// Decide restricts the clients of an internal Service, looks for ways around the restrictions, and refuses the ports that
// would lack a protection. Enforce turns the resulting Policy into the allowed CIDRs of the listeners and the rules of the
// managed security group.
package clients

import (
	"net/netip"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Request holds what a Service and its cluster specify about the clients.
type Request struct {
	Ranges source.Ranges
	// HasSourceRanges is true if the Service specifies source ranges.
	HasSourceRanges bool
	// IPv6InternetRanges lists the source ranges that cover the IPv6 internet, separated by commas.
	IPv6InternetRanges string
	// BehindFloatingIP is true if Confine has restricted an internal Service to internal clients because its load
	// balancer has a floating IP.
	BehindFloatingIP bool
	// UnknownKeys may request protections that the Service does not have. UnknownInternalKey is set if an unknown
	// annotation may mean that the Service is internal, and only internal-lb makes it so.
	UnknownKeys        []UnknownKey
	UnknownInternalKey *UnknownKey
	// AnyNodePublic is true if cloud.conf sets internal-lb and any node has a public IPv4 address, even one that is
	// excluded from load balancers.
	AnyNodePublic bool
	// ClusterCIDRs is the value of --cluster-cidr.
	ClusterCIDRs []netip.Prefix
}

// NewRequest returns the request of a Service with these source ranges.
func NewRequest(ranges source.Ranges) Request {
	internet := lists.Map(lists.Filter(ranges.Value, ips.IPv6Internet), netip.Prefix.String)
	return Request{Ranges: ranges, HasSourceRanges: len(ranges.Value) > 0, IPv6InternetRanges: strings.Join(internet, ",")}
}

// UnknownKey is an annotation or a key of cloud.conf that has no effect, but may request a protection.
type UnknownKey struct {
	// Problem is reported for a port that is refused, and Warning for a port that already serves.
	Problem problem.Problem
	Warning problem.Notice
}

// Port is a port of the Service.
type Port struct {
	Key tree.Key
	// MemberPorts are the port numbers to which the load balancer sends the traffic.
	MemberPorts []int
	// HealthCheckNodePort is the port at which kube-proxy reports whether a node has a pod, or 0.
	HealthCheckNodePort int
	// Exists is true if the port has a listener, or a pool whose listener was deleted. A pool of another protocol does
	// not count, because it may have been created for a listener with TLS that was never added.
	Exists bool
	// ManualCIDRs are the allowed CIDRs that an operator set directly in Octavia, if HasManualCIDRs is true.
	ManualCIDRs    string
	HasManualCIDRs bool
	// TerminatesTLS is true if the port's listener will terminate TLS.
	TerminatesTLS bool
	// TLSConflict is set if the port requests TLS to its members, and cannot have it.
	TLSConflict *TLSConflict
}

// TLSConflict says why a port would send plain text to its members.
type TLSConflict struct {
	// Key is the annotation that has no effect. Setting is its name if it is one that turns on TLS, and otherwise "".
	Key, Setting  string
	Cause, Advice string
}

// Config holds the keys of cloud.conf that affect access.
type Config struct{ InternalLB, ManageSecurityGroups, AllowUnenforcedRanges bool }

// Input is what the allowed clients depend on.
type Input struct {
	Request
	Cluster owner.Cluster
	Service owner.Service
	Config  Config
	// Internal is true if the Service gets no floating IP, and AnnotatedInternal if its own annotation says so.
	Internal, AnnotatedInternal bool
	// Families lists the Service's IP families.
	Families []v1.IPFamily
	Ports    []Port
	// VIPGroups are the user's security groups for the VIP port.
	VIPGroups setting.Value[[]string]
	// HasMetrics is true if the Service requests a Prometheus listener, which MetricsRanges may reach.
	HasMetrics    bool
	MetricsRanges source.Ranges
	// NoImplicitSources is true if another controller created the managed security group from the source ranges alone.
	NoImplicitSources bool
	// Oversized is true if the Service exceeds a size limit. Its listeners and rules are not updated then.
	Oversized bool

	Nodes nodes.List
	// PodRoutes is true if pod addresses are routable from outside the cluster.
	PodRoutes bool
	// MemberSubnetID is the configured subnet of the members, or "".
	MemberSubnetID string

	// Placement is the result of address.Place, and Backends that of members.Find.
	Placement *address.Placement
	Backends  []members.Backend

	// HasIngress is true if the Service has a load balancer ingress in its status. Published holds its addresses, and
	// PublishesHostname is true if it has a host name instead.
	HasIngress, PublishesHostname bool
	Published                     map[v1.IPFamily]string
	// HasFloatingIP is true if a floating IP is attached to the load balancer.
	HasFloatingIP bool
	// Last is the load-balancer-settings annotation as the last reconcile wrote it.
	Last     *stored.Settings
	Existing existing.Resources
	Facts    facts.Facts
	Caps     tree.Capabilities
}
