package tree

import "underlay/internal/owner"

// Desired is all that one Service wants of the cloud.
type Desired struct {
	Cluster owner.Cluster
	Service owner.Service
	// BalancerName is the generated name (owner.Cluster.BalancerName): the name
	// of the load balancer that this Service owns, and its tag on any it uses.
	BalancerName string
	Capabilities Capabilities

	// Balancer is what this Service wants of a load balancer. Its Listeners are
	// those of this Service only; its Tags are those that must be there (others
	// may be there too).
	Balancer Balancer
	// ReplacementListeners, when not nil, are those of a load balancer that replaces one in ERROR.
	//
	// Deprecated: The controller does not set it. Put the listeners of a replacement into Balancer.
	ReplacementListeners []Listener
	// Gone: the Service no longer wants a load balancer. In Balancer only VIP.PortID is set, if the user created that
	// port: it outlives the load balancer, with the floating IP on it.
	Gone bool
	// DepartingServices are the names (BalancerName) of other Services on the load balancer that no longer need it.
	DepartingServices []string
	// Recreate allows the plan to delete the Service's own load balancer in ERROR and to
	// recreate it with the same VIP and floating IP. Without it the plan uses a failover.
	//
	// Deprecated: Build the replacement first, with plan.CreateReplacement and plan.Prepare.
	Recreate bool
	// Shared is the id of the load balancer that the Service uses without owning it; "": own.
	Shared string

	// ObsoleteTags are removed from the Service's own load balancer.
	ObsoleteTags []string
	// ObsoleteListenerTags and ObsoletePoolTags are removed from the Service's listeners and pools.
	ObsoleteListenerTags, ObsoletePoolTags []string
	// PortDescription, when not nil, is written on the VIP port.
	PortDescription *string
	// FloatingIP is nil for an internal Service: an existing one is removed.
	FloatingIP *DesiredFloatingIP
	// ReservedAddress is the floating IP that a public Service asks for, if its load balancer has no IPv4 address for one.
	ReservedAddress string
	// KnownAddress is the IPv4 address by which the Service is known, "" while it has none. An idle floating IP of that
	// address belongs to the Service, unless it is marked for another owner.
	KnownAddress string
	// SecurityGroup is nil where security groups are not managed.
	SecurityGroup *DesiredSecurityGroup

	// KeepFloatingIP: the floating IP is kept when the Service is deleted.
	KeepFloatingIP bool
	// PinnedAddress is a floating IP that is kept even without KeepFloatingIP, because the Service names it; or "".
	PinnedAddress string
	// CascadeDelete: delete the whole tree in one call.
	CascadeDelete bool
	// Serial: the provider wants listeners and pools made one by one, never with
	// the load balancer.
	Serial bool
}

// DesiredFloatingIP is the public address that a Service wants.
type DesiredFloatingIP struct {
	// NetworkID is "" if no suitable network is visible to the project: then none is created, and an existing one
	// stays.
	NetworkID string
	// BlockedReason says why none can be created; "" where one can.
	BlockedReason string
	// Unusable: no floating IP can reach the load balancer, or clients use its VIP, so none is attached. An existing one stays.
	Unusable bool
	// Optional: the load balancer's own address may be public, so the Service uses that if Neutron finds no router.
	Optional bool
	// Unreachable are networks whose floating IPs cannot lead to the load balancer.
	Unreachable []string
	// SubnetIDs are tried in turn until one gives an address; empty: any.
	SubnetIDs []string
	// CIDRs are those of SubnetIDs, as far as the project sees the subnets.
	CIDRs []string
	// Address asks for this very floating IP; "": any.
	Address     string
	Description string
}

// DesiredSecurityGroup is the managed group that lets the load balancer in.
type DesiredSecurityGroup struct {
	Name, Description string
	Rules             []RuleMatch // sorted
	// PortIDs are the ports of the member nodes that must carry the group,
	// sorted; every other port that carries it loses it.
	PortIDs []string
	// Stateless is the kind of group that the ports accept; nil: any existing group will do.
	Stateless *bool
}

// Actual is what the cloud has for one Service.
type Actual struct {
	// Balancer is nil while there is none.
	Balancer *Balancer
	// Unresponsive: Balancer is ACTIVE, but takes no change any more. It is repaired like one in ERROR.
	Unresponsive bool
	// MissingID is the load balancer that the Service had and that no longer exists; "" for none.
	MissingID string
	// NeverCreated are the ids of listeners, pools and health monitors that stay PENDING_CREATE on an ACTIVE load
	// balancer: they do not work, and never will.
	NeverCreated []string
	// Owned: the Service owns the load balancer, and may change and delete it as a whole. Otherwise it owns only the
	// listeners that carry its name.
	Owned bool
	// Aliases are the names that the Service has on a load balancer from other values of --cluster-name, by its id.
	Aliases map[string][]string
	// Former are load balancers other than Balancer on which this Service still has parts: a duplicate of its own,
	// caused by a lost response, or one that it shared before. They are read like Balancer, with all their listeners
	// and pools.
	Former []Balancer
	// FloatingIPs are those attached to the VIP port (without a load balancer, to the port that the user created for
	// it), those of this Service by their description, attached or not, and those at the wanted address and at KnownAddress.
	FloatingIPs []FloatingIP
	// Claims are what other Services mean for the Service's addresses.
	Claims Claims
	// SecurityGroups are the groups of this Service: usually one.
	SecurityGroups []SecurityGroup
	// Certificates are those that the controller stored for the Service.
	Certificates []Certificate
	// ServedElsewhere are the references of certificates on a load balancer that is on standby, or was handed over to
	// another cluster.
	ServedElsewhere []string
	// Ports are those that carry one of SecurityGroups or are to, and the VIP port where that is to be written.
	Ports []Port
}
