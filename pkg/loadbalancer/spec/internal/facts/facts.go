// Package facts holds the cloud state from which the desired load balancer is computed, with lookups in it.
package facts

import (
	"cmp"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/tree"
)

// Facts is the cloud state that Resolve depends on. The lists may be in any order.
type Facts struct {
	// Version is the Octavia API version.
	Version tree.Version
	// Balancer is the Service's current load balancer, or nil if it has yet to be created. Resolve keeps its immutable
	// settings (provider, flavor, zone, addresses, subnets) and the names of the Service's child resources.
	Balancer *tree.Balancer
	// Shared is true if the Service uses Balancer but does not own it.
	Shared bool
	// Exposed is true if the Service is internal but its load balancer has a floating IP. The method Intent.Confined
	// then restricts the Service to internal clients.
	Exposed bool
	// The caller must fill in those of the next four lists that Intent.Needs requires. The others can be nil, and
	// settings are then not validated against them.
	ExternalNetworks []neutron.Network
	// UsableNetworks has the IDs of the networks that the project owns, that are shared with it, or that are external.
	UsableNetworks []string
	Subnets        []neutron.Subnet
	Ports          []neutron.Port
	// PortIndex is an index for lookups in Ports, which the caller can reuse for all Services. If it is nil, Resolve
	// builds the index.
	PortIndex *neutron.PortIndex
	// Filters holds the security group rules that apply to Ports. It is nil if they are not needed or cannot be read.
	Filters *neutron.Filters
	// NoSecurityGroups is true if Neutron has no security group API, and so filters no traffic.
	NoSecurityGroups bool
	// Groups are the security groups that the controller manages on the nodes for this Service.
	Groups []neutron.SecurityGroup
	// Services lists all Services of the cluster.
	Services []*v1.Service
	// Certificates maps the name of each Secret in Intent.Secrets to its certificate.
	Certificates map[string]Certificate
	// StoredCertificates lists all certificates that the controller has stored in Barbican for the Service.
	StoredCertificates []tree.Certificate
	// Gateways are the external networks that are reachable from the subnet of the IPv4 VIP.
	Gateways Gateways
	// LocalEndpoints is required if Intent.NeedsLocalEndpoints is true.
	LocalEndpoints LocalEndpoints
	// Previous are the load balancers that the Service is leaving for Balancer, or for a new one.
	Previous []*tree.Balancer
	// Search is what the health checks of Intent.MonitoredPools call for.
	Search NodeSearch
	// RefusedMembers has the addresses that Octavia has rejected as members of the Service.
	RefusedMembers sets.Set[string]
	// MemberQuotaReached is true if Octavia has recently refused members of the Service because of the project's quota.
	MemberQuotaReached bool
	// TLSProhibited is true if Octavia has recently refused a cipher or a TLS version of the Service.
	TLSProhibited bool
	// RejoinDelays holds subset.Node.RejoinDelay by node name.
	RejoinDelays map[string]time.Duration
	// Now is the current time.
	Now time.Time
}

// Gateways lists the external networks that a subnet's routers connect to.
type Gateways struct {
	tree.Gateways
	// Refused lists the IDs of the networks that Neutron reported as unreachable from the subnet.
	Refused []string
}

// LocalEndpoints is what is known about the pods of a Service whose pools follow them.
type LocalEndpoints struct {
	// Slices are the Service's EndpointSlices. If there are none, all nodes are members.
	Slices []*discovery.EndpointSlice
	// Err is the error from reading Slices. The pools then keep their members, unless Forbidden is true.
	Err error
	// Forbidden is true if Err means that the controller has no permission to read EndpointSlices. All nodes are members
	// then, because the controller would never learn that a pod has moved.
	Forbidden bool
}

// NodeSearch is the state of the search for nodes that pass the Service's health checks.
type NodeSearch struct {
	Action subset.Search
	// Failing is true if no member passes a health check, although the Service has ready endpoints.
	Failing bool
	// Health holds subset.Node.Health by member address. It omits the members whose checks have no result yet.
	Health map[string]int
	// NodesWithPods has the names of the nodes with a ready pod of the Service.
	NodesWithPods sets.Set[string]
}

// Certificate is the result of storing a TLS Secret in Barbican for use by listeners.
type Certificate struct {
	// Ref is the Barbican reference of the Secret's current certificate or, if that is unusable, of its previous
	// certificate. It is "" if there is neither.
	Ref string
	// Problem explains why the Secret's current certificate is not used. It is "" if the certificate is used.
	Problem string
}

// CreatesBalancer reports whether a load balancer is about to be created, because there is none or it has failed.
func (f Facts) CreatesBalancer() bool {
	return f.Balancer == nil || f.Balancer.Provisioning == tree.Failed
}

// Needs says which lists in Facts are required to resolve a Service. Each bool stands for the list of the same name.
type Needs struct {
	ExternalNetworks, UsableNetworks, Subnets, Ports bool
	// Port is the ID of a Neutron port that Facts.Ports must include, or "".
	Port string
}

// And returns the lists that n or other requires.
func (n Needs) And(other Needs) Needs {
	return Needs{
		ExternalNetworks: n.ExternalNetworks || other.ExternalNetworks, UsableNetworks: n.UsableNetworks || other.UsableNetworks,
		Subnets: n.Subnets || other.Subnets, Ports: n.Ports || other.Ports, Port: cmp.Or(n.Port, other.Port),
	}
}

// Checks says which optional parts of Facts the caller should read so that Resolve can validate a Service. Subnets and
// external networks are not covered. The caller can omit any part that it fails to read, whereas the parts in Needs are
// required.
type Checks struct {
	// UsableNetworks and Ports are true if the list of the same name in Facts should be read.
	UsableNetworks, Ports bool
	// Filters is true if Facts.Filters should be read, because security group rules determine which clients can reach
	// the Service.
	Filters bool
	// GroupAPI is true if Resolve needs to know whether Neutron has the security group API.
	GroupAPI bool
}
