package tree

import (
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/neutron"
	"underlay/internal/owner"
)

// Desired is the desired state of all cloud resources of one Service.
type Desired struct {
	Cluster owner.Cluster
	Service owner.Service
	// BalancerName is kube_service_<cluster>_<namespace>_<name>. It is the name of the Service's own load balancer, and
	// the tag that identifies the Service on every load balancer that it uses.
	BalancerName string
	Capabilities Capabilities

	// Balancer is the desired load balancer. Its Listeners field has only this Service's listeners. Its Tags field has
	// the required tags; the actual load balancer is allowed to have more.
	Balancer Balancer
	// Gone is true if the Service is deleted or no longer needs a load balancer. Balancer then holds only the ID of a
	// user-created VIP port, if any. Such a port and its floating IP outlive the load balancer.
	Gone bool
	// DepartingServices has the kube_service_* tags of the other Services that are being removed from the load
	// balancer.
	DepartingServices []string
	// Shared is the ID of the load balancer that the Service uses without owning it. It is empty if the Service has its
	// own load balancer.
	Shared string

	// AdmittedPorts are the ports that are served while a protection that the Service requests cannot be provided. It is
	// nil if no protection is missing, and empty if all ports are refused.
	AdmittedPorts []Key
	// Refusal explains why the other ports of the Service have no listener in Balancer, or is nil.
	Refusal error
	// ClientLimit explains to the user why a public address admits only internal clients although the Service lists no source
	// ranges, and how to change that. It is empty if the controller applies no such limit.
	ClientLimit string

	// ObsoleteTags are removed from the Service's own load balancer.
	ObsoleteTags []string
	// ObsoleteListenerTags and ObsoletePoolTags are removed from the Service's listeners and pools.
	ObsoleteListenerTags, ObsoletePoolTags []string
	// PortDescription, when not nil, is written on the VIP port.
	PortDescription *string
	// FloatingIP is nil for an internal Service. An existing floating IP is then removed.
	FloatingIP *DesiredFloatingIP
	// ReservedAddress is a floating IP that the Service requests but cannot use, because the load balancer has no IPv4
	// VIP. The floating IP is not released.
	ReservedAddress string
	// KnownAddress is the IPv4 address in the Service's status, or "" if it has none. An unattached floating IP with
	// this address belongs to the Service, unless its description identifies another owner.
	KnownAddress string
	// SecurityGroup is nil where security groups are not managed.
	SecurityGroup *DesiredSecurityGroup
	// Selection describes how the members were chosen.
	Selection MemberSelection

	// KeepFloatingIP is true if the floating IP stays allocated to the project when the Service is deleted.
	KeepFloatingIP bool
	// PinnedAddress, if not empty, is a floating IP that stays allocated even without KeepFloatingIP, because the
	// Service requests it by address.
	PinnedAddress string
	// CascadeDelete is true if the load balancer and its child resources are deleted in one call.
	CascadeDelete bool
	// Serial is true if the provider requires listeners and pools to be created in separate calls, after the load
	// balancer.
	Serial bool
}

// MemberSelection describes the choice of a Service's members.
type MemberSelection struct {
	// ByNodeStatus is true if the members are nodes that are chosen by their status, and not by where the pods run.
	ByNodeStatus bool
	// Limited is true if there are more nodes than the Service's limit.
	Limited bool
	// Reselected is true if members are exchanged because of their node's condition or their health checks.
	Reselected bool
	// RemovalCanWait is true if nodes cease to get connections, and all of them still work, as after a cordon.
	RemovalCanWait bool
	// HasUnreachableMember is true if a node still gets connections although its kubelet has stopped reporting.
	HasUnreachableMember bool
	// HasOptionalMembers is true if a pool would do with fewer members, should Octavia's quota refuse these.
	HasOptionalMembers bool
	// RecheckAfter is the time after which the choice may change although no node does, or 0.
	RecheckAfter time.Duration
	// PodsFirst is true if the nodes without a pod are left to the next plan. They keep the security group if they have it.
	PodsFirst bool
	// WatchesPods is true if the members depend on where the pods run, because an amphora cannot report all nodes.
	WatchesPods bool
	// OmittedPods has the names of the pods that are not members because an amphora could not report them.
	OmittedPods sets.Set[string]
}

// DesiredFloatingIP describes the floating IP that a Service requests.
type DesiredFloatingIP struct {
	// NetworkID is the external network, or "" if no suitable network is visible to the project. Without a network, no
	// floating IP is created, but an existing one is kept.
	NetworkID string
	// BlockedReason explains why no floating IP can be created. It is empty if creation is possible.
	BlockedReason string
	// Unusable is true if no floating IP can reach the load balancer, or if clients use its VIP directly. No floating
	// IP is attached then, but an existing one is kept.
	Unusable bool
	// Optional is true if the Service can do without a floating IP, because the VIP might itself be a public address.
	// If no router leads to the external network, such a Service uses the VIP instead.
	Optional bool
	// Unreachable lists the external networks whose floating IPs cannot be attached to the load balancer.
	Unreachable []string
	// SubnetIDs are tried in order until one has a free address. If the list is empty, Neutron chooses the subnet.
	SubnetIDs []string
	// CIDRs are the address ranges of the subnets in SubnetIDs that are visible to the project.
	CIDRs []string
	// Address is the specific floating IP that the Service requests, or "" if any address is acceptable.
	Address     string
	Description string
}

// DesiredSecurityGroup is the managed security group that allows traffic from the load balancer to the nodes.
type DesiredSecurityGroup struct {
	Name, Description string
	Rules             []neutron.RuleMatch // sorted
	// FirstSources are the remote prefixes of the rules that come first if the quota has no room for all. If the list is empty,
	// the missing rules are created together or not at all.
	FirstSources []string
	// PortIDs are the sorted IDs of the member nodes' ports that must have the security group. The group is removed
	// from every other port.
	PortIDs []string
	// OtherPortIDs are the sorted IDs of the ports of the nodes that the Service's limit leaves out. They are set only if
	// the group has a rule that the controller did not add, because they may need the group then.
	OtherPortIDs []string
	// Stateless is true if the ports require a stateless group, and false if they require a stateful one. If it is nil,
	// an existing group of either kind is acceptable.
	Stateless *bool
	// DefaultRulesToDelete are the rules that Neutron added to the existing group, and that no port depends on.
	DefaultRulesToDelete []DefaultRule
}

// DefaultRule is a rule that Neutron added to a security group when it created the group.
type DefaultRule struct {
	ID   string
	Rule neutron.RuleMatch
	// Redundant is true if the group is in use, and the rule changes nothing for any port that has or gets the group.
	// Otherwise the rule must be deleted before a port gets the group.
	Redundant bool
}

// Actual is the observed state of all cloud resources of one Service.
type Actual struct {
	// Balancer is the Service's load balancer, or nil if it has none.
	Balancer *Balancer
	// Unresponsive is true if Balancer is ACTIVE but no longer applies changes. It is repaired like a load balancer in
	// ERROR.
	Unresponsive bool
	// MissingID is set if the Service's load balancer no longer exists. It is the ID that the load balancer had.
	MissingID string
	// NeverCreated are the IDs of listeners, pools and health monitors that are stuck in PENDING_CREATE on an ACTIVE
	// load balancer. They will never work.
	NeverCreated []string
	// Owned is true if the Service owns the load balancer, and is allowed to change or delete all of it. Otherwise the
	// Service owns only the listeners whose tags or names identify the Service.
	Owned bool
	// Aliases has the Service's kube_service_* tags and names that were written under a different --cluster-name. The
	// key is the ID of the load balancer on which they were found.
	Aliases map[string][]string
	// Former are the load balancers, other than Balancer, on which the Service still has resources to clean up. They
	// include all their listeners and pools. Each is either a load balancer that the Service has stopped sharing, or a
	// duplicate that was created because the response to a create call was lost.
	Former []Balancer
	// FloatingIPs contains every floating IP that:
	//   - is attached to the VIP port (even a user-created port without a load balancer),
	//   - refers to this Service in its description, or
	//   - has the requested address or Desired.KnownAddress.
	FloatingIPs []FloatingIP
	// Claims says which addresses this Service is allowed to use, given what other Services use or request.
	Claims Claims
	// SecurityGroups are the managed security groups of this Service. There is usually one.
	SecurityGroups []neutron.SecurityGroup
	// Certificates are the certificates that the controller stored in Barbican for the Service.
	Certificates []Certificate
	// ServedElsewhere are the Barbican references of certificates that another load balancer uses, and that must not be
	// deleted. Examples are a load balancer that will replace Balancer, and one that now belongs to another cluster.
	ServedElsewhere []string
	// Ports are the Neutron ports that have or should have one of SecurityGroups, and the VIP port if it has to be
	// updated.
	Ports []neutron.Port
}
