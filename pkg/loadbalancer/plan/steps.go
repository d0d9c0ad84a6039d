package plan

import (
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// The steps, each one API call. They refer to what does not exist yet by key or name, never by a future id: PoolRef and
// GroupRef.

// PoolRef names a pool: by ID when it exists, else as the one that serves Key
// in this plan.
type PoolRef struct {
	ID  string
	Key tree.Key
}

// GroupRef names a security group: by ID when it exists, else as the managed
// one of this plan.
type GroupRef struct{ ID string }

// Steps on load balancers.
type (
	// CreateLoadBalancer creates the load balancer with what is in Desired.
	CreateLoadBalancer struct {
		Desired tree.Balancer
		// Why names the load balancer that it replaces; "" for none.
		Why string
	}
	// UpdateLoadBalancer writes what is not nil.
	UpdateLoadBalancer struct {
		ID, Label           string
		Name, Description   *string
		Tags                []string
		VIPSecurityGroupIDs []string
		Why                 string
	}
	// DeleteLoadBalancer deletes it, with everything on it when Cascade.
	DeleteLoadBalancer struct {
		// For is the replacement load balancer, or nil. If Octavia would refuse the replacement, a load balancer that
		// still serves traffic is kept.
		For *CreateLoadBalancer

		ID, Label string
		Cascade   bool
		Why       string
	}
	// FailoverLoadBalancer replaces its backing resources; the load balancer itself stays.
	FailoverLoadBalancer struct{ ID, Label, Why string }
)

// Steps on listeners.
type (
	// CreateListener creates a listener over Pool (nil: none).
	CreateListener struct {
		Label   string // of the load balancer
		Desired tree.Listener
		Pool    *PoolRef
	}
	// UpdateListener writes what is not nil.
	UpdateListener struct {
		ID       string
		Key      tree.Key
		Name     *string
		Tags     []string
		Settings tree.ListenerSettings
		Pool     *PoolRef
		Why      string
	}
	// DeleteListener deletes a listener.
	DeleteListener struct {
		// For is the replacement listener, or nil. If Octavia would refuse the replacement, this one is kept.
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
		Label   string // of the load balancer
		Key     tree.Key
		Desired tree.Pool
	}
	// UpdatePool writes what is not nil.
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
	}
	// CreateMonitor creates a pool's health monitor.
	CreateMonitor struct {
		Pool    PoolRef
		Desired tree.Monitor
	}
	// UpdateMonitor writes what is not nil in Change.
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
	// CreateFloatingIP creates a floating IP on the VIP port or, if Unattached, on no port: the old one is still
	// attached, and is removed only when the new one exists.
	CreateFloatingIP struct {
		Intent     tree.DesiredFloatingIP
		Unattached bool
	}
	// AttachFloatingIP attaches an existing floating IP to the VIP port. ID is "" for the one that this plan creates.
	AttachFloatingIP struct {
		ID, Address, NetworkID string
		// Moves: the floating IP leaves a former load balancer that has listeners of the Service.
		Moves bool
	}
	// DetachFloatingIP detaches it from its port.
	DetachFloatingIP struct{ ID, Address, Why string }
	// DescribeFloatingIP writes its description.
	DescribeFloatingIP struct{ ID, Address, Description string }
	// DeleteFloatingIP releases the address.
	DeleteFloatingIP struct{ ID, Address, Why string }
)

// Steps on security groups and ports.
type (
	// CreateSecurityGroup creates the managed group.
	CreateSecurityGroup struct {
		Name, Description string
		Stateless         bool
	}
	// CreateRules adds rules to a group.
	CreateRules struct {
		Group       GroupRef
		Description string
		Rules       []tree.RuleMatch
	}
	// DeleteRule removes one rule.
	DeleteRule struct {
		ID   string
		Rule tree.RuleMatch
	}
	// SetPortGroups adds the managed group to a port or removes it: the list is the port's groups as observed at
	// Revision, with GroupRef added (Add) or the ids in Remove taken out.
	SetPortGroups struct {
		PortID   string
		Revision int
		GroupIDs []string // observed
		Add      *GroupRef
		Remove   []string
	}
	// DeleteSecurityGroup deletes a group that no port carries any more.
	DeleteSecurityGroup struct{ ID, Name string }
	// DescribePort writes the description of the VIP port; PortID is "" for the load balancer that this plan creates.
	DescribePort struct{ PortID, Description string }
)

// Groups is the list of groups that the port is to carry, id being the one that
// Add stands for: the observed ones in their order, without Remove.
func (s SetPortGroups) Groups(id string) []string {
	groups := slices.DeleteFunc(slices.Clone(s.GroupIDs), func(g string) bool { return slices.Contains(s.Remove, g) })
	if s.Add != nil && !slices.Contains(groups, id) {
		groups = append(groups, id)
	}
	return groups
}
