package plan

import (
	"slices"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Each step is one API call. A step refers to a resource that an earlier step creates through a PoolRef or GroupRef,
// because the ID is not known yet.
//
// Several steps have these fields: Why is the reason for the step, and Label is the name or ID of the load balancer.
// Both appear in messages. Key is the protocol and port of a listener.

// PoolRef refers to an existing pool by ID. If ID is empty, it refers to the pool that this plan creates for the
// listener with Key.
type PoolRef struct {
	ID  string
	Key tree.Key
}

// GroupRef refers to an existing security group by ID. If ID is empty, it refers to the group that this plan creates.
type GroupRef struct{ ID string }

// Steps on load balancers.
type (
	// CreateLoadBalancer creates a load balancer together with the child resources in Desired.
	CreateLoadBalancer struct {
		Desired tree.Balancer
		// Why describes the load balancer that the new one replaces. It is empty if none is replaced.
		Why string
	}
	// UpdateLoadBalancer updates a load balancer. Nil fields are left unchanged.
	UpdateLoadBalancer struct {
		ID, Label           string
		Name, Description   *string
		Tags                []string
		VIPSecurityGroupIDs []string
		Why                 string
	}
	// DeleteLoadBalancer deletes a load balancer, including its child resources if Cascade is true.
	DeleteLoadBalancer struct {
		ID, Label string
		Cascade   bool
		Why       string
	}
	// FailoverLoadBalancer triggers a failover, which keeps the load balancer and replaces its backing resources.
	FailoverLoadBalancer struct{ ID, Label, Why string }
)

// Steps on listeners.
type (
	// CreateListener creates a listener. Pool is its default pool, or nil if it has none.
	CreateListener struct {
		Label   string // Label is the name or ID of the load balancer, for messages.
		Desired tree.Listener
		Pool    *PoolRef
		// PoolHasCertificates is true if the listener gets a pool with a client certificate or a CA.
		PoolHasCertificates bool
	}
	// UpdateListener updates a listener. Nil fields are left unchanged.
	UpdateListener struct {
		ID       string
		Key      tree.Key
		Name     *string
		Tags     []string
		Settings tree.ListenerSettings
		Pool     *PoolRef
		Why      string
		// PoolHasCertificates is true if the listener gets a pool with a client certificate or a CA.
		PoolHasCertificates bool
	}
	// DeleteListener deletes a listener.
	DeleteListener struct {
		// For is the step that will recreate the listener, or nil. Package apply first tests whether Octavia accepts
		// that request, and keeps the listener if not.
		For *CreateListener

		ID  string
		Key tree.Key
		Why string
	}
)

// Steps on pools, members and monitors.
type (
	// CreatePool creates an empty pool for the listener at Key.
	CreatePool struct {
		Label   string // Label is the name or ID of the load balancer, for messages.
		Key     tree.Key
		Desired tree.Pool
	}
	// UpdatePool updates a pool. Nil fields are left unchanged.
	UpdatePool struct {
		Pool     PoolRef
		Name     *string
		Tags     []string
		Settings tree.PoolSettings
		Why      string
	}
	// DeletePool deletes a pool with its members and monitor.
	DeletePool struct {
		ID, Name string
		Why      string
	}
	// SetMembers replaces all members of a pool. Added, Removed and Changed summarize the difference.
	SetMembers struct {
		Pool                    PoolRef
		Members                 []tree.Member
		Added, Removed, Changed []tree.Target
		// AddFirst is true if no member may be removed before the new ones are added. With ovn, they are then added one
		// by one.
		AddFirst bool
	}
	// CreateMonitor creates a pool's health monitor.
	CreateMonitor struct {
		Pool    PoolRef
		Desired tree.Monitor
	}
	// UpdateMonitor updates a health monitor. Nil fields of Change are left unchanged.
	UpdateMonitor struct {
		ID     string
		Pool   PoolRef
		Change tree.Monitor
		Why    string
	}
	// DeleteMonitor deletes a health monitor.
	DeleteMonitor struct {
		ID   string
		Pool PoolRef
		Why  string
	}
)

// Steps on floating IPs. The VIP port belongs to the load balancer and is created with it.
type (
	// CreateFloatingIP creates a floating IP and attaches it to the VIP port, unless Unattached is true. Unattached is
	// used when the port still has an old floating IP, which is removed only after the new one exists.
	CreateFloatingIP struct {
		Intent     tree.DesiredFloatingIP
		Unattached bool
	}
	// AttachFloatingIP attaches a floating IP to the VIP port. ID is empty if an earlier step creates the floating IP.
	AttachFloatingIP struct {
		ID, Address, NetworkID string
		// Moves is true if the floating IP is taken from a previous load balancer that still has a listener of the
		// Service.
		Moves bool
	}
	// DetachFloatingIP detaches a floating IP from its port.
	DetachFloatingIP struct{ ID, Address, Why string }
	// DescribeFloatingIP sets the description of a floating IP.
	DescribeFloatingIP struct{ ID, Address, Description, Why string }
	// DeleteFloatingIP deletes a floating IP, which releases its address.
	DeleteFloatingIP struct{ ID, Address, Why string }
)

// Steps on security groups and ports.
type (
	// CreateSecurityGroup creates the Service's managed security group, and deletes the rules that Neutron adds to it.
	CreateSecurityGroup struct {
		Name, Description string
		Stateless         bool
	}
	// CreateRules adds rules to a security group.
	CreateRules struct {
		Group       GroupRef
		Description string
		Rules       []neutron.RuleMatch
		// AsManyAsFit is true if the rules are created one by one, in their order, when the quota has no room for all.
		// The obsolete rules with the IDs in Replaces are then deleted as the room is needed.
		AsManyAsFit bool
		Replaces    []string
	}
	// DeleteRule removes one rule.
	DeleteRule struct {
		ID   string
		Rule neutron.RuleMatch
	}
	// DeleteDefaultRule removes a rule that Neutron added to the security group when it created the group.
	DeleteDefaultRule tree.DefaultRule
	// SetPortGroups updates the security groups of a Neutron port. It adds the group Add, if set, and removes the
	// groups in Remove.
	SetPortGroups struct {
		PortID   string
		Revision int
		GroupIDs []string // GroupIDs are the port's security groups as observed at Revision.
		Add      *GroupRef
		Remove   []string
		// BeforeJoining is true if the port's node should become a member only after this step.
		BeforeJoining bool
		// RemovalCanWait is true if the members that such nodes replace still forward traffic.
		RemovalCanWait bool
	}
	// DeleteSecurityGroup deletes a security group that no port uses any more.
	DeleteSecurityGroup struct{ ID, Name string }
	// DescribePort sets the description of the VIP port. PortID is empty if an earlier step creates the load balancer.
	DescribePort struct{ PortID, Description string }
)

// Groups returns the security groups that the port has after the step, preserving their order. id is the resolved ID of
// the group that Add refers to.
func (s SetPortGroups) Groups(id string) []string {
	groups := slices.DeleteFunc(slices.Clone(s.GroupIDs), func(g string) bool { return slices.Contains(s.Remove, g) })
	if s.Add != nil && !slices.Contains(groups, id) {
		groups = append(groups, id)
	}
	return groups
}
