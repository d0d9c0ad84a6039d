package tree

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"

	"underlay/internal/lists"
	"underlay/internal/owner"
)

// Balancer is an Octavia load balancer with its child resources: listeners, pools, members and health monitors.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#load-balancers
type Balancer struct {
	ID, Name, Description string
	// Tags are sorted; nil where the API is older than 2.5.
	Tags []string
	// Provider, FlavorID and AvailabilityZone are set once, at creation. In a
	// desired value "" means the cloud's default.
	Provider, FlavorID, AvailabilityZone string
	VIP                                  VIP
	// AdditionalVIPs has at most one address per subnet, all in the same network as VIP (API 2.26).
	AdditionalVIPs []VIP
	// VIPSecurityGroupIDs are the user's own security groups on the VIP port (API 2.29).
	VIPSecurityGroupIDs []string
	// VIPQoSPolicyID is set by users directly in Octavia. The controller only copies it when it replaces a load balancer.
	VIPQoSPolicyID string
	AdminUp        *bool

	Provisioning Provisioning
	Operating    Operating
	// UpdatedAt is the time of the last change to the load balancer or a child resource, by the cloud's clock.
	UpdatedAt string

	// Listeners are sorted by Key. Pools contains only the pools that are not the default pool of any listener, sorted
	// by ID. An interrupted change can leave such a pool behind.
	Listeners []Listener
	Pools     []Pool
}

// VIP is one address of a load balancer. It cannot be changed after the load balancer is created.
type VIP struct {
	NetworkID, SubnetID string
	// PortID is the ID of the VIP port. In a desired value it is set only for a user-created port.
	PortID string
	// Address is the IP address in canonical form. In a desired value, "" lets Neutron choose the address.
	Address string
	// Kept is true if Address is only a preference: the Service had the address before, but the user did not request
	// it. If the address is taken, any other is acceptable. Kept is set only in the desired state.
	Kept bool
}

// Label returns the name of the load balancer, or its ID if it has no name.
func (b *Balancer) Label() string { return cmp.Or(b.Name, b.ID) }

// Origin returns which load balancer b replaces and why, as recorded in its tags or description.
func (b *Balancer) Origin() owner.Origin { return owner.OriginOf(b.Tags, b.Description) }

// VIPs returns the primary VIP, followed by the additional VIPs.
func (b *Balancer) VIPs() []VIP { return append([]VIP{b.VIP}, b.AdditionalVIPs...) }

// HasVIP reports whether the address is the primary or an additional VIP of the load balancer.
func (b *Balancer) HasVIP(address string) bool {
	return address != "" && slices.ContainsFunc(b.VIPs(), func(vip VIP) bool { return vip.Address == address })
}

// Public returns the VIP to which a floating IP is attached: the first IPv4 VIP, or else the primary VIP. The result
// includes the ID of that VIP's port. The ovn provider gives each VIP its own port (ovn_octavia_provider/helper.py,
// create_vip_port); other providers use one port for all VIPs.
func (b *Balancer) Public() VIP {
	for _, vip := range b.VIPs() {
		if address, err := netip.ParseAddr(vip.Address); err == nil && address.Unmap().Is4() {
			vip.PortID = cmp.Or(vip.PortID, b.VIP.PortID)
			return vip
		}
	}
	return b.VIP
}

// Behind reports whether the load balancer is behind the floating IP f, that is, whether f is attached to one of its
// VIPs. Both the port and the fixed IP must match, because a user-created VIP port can have addresses that are not
// VIPs.
func (b *Balancer) Behind(f FloatingIP) bool {
	return f.PortID != "" && f.PortID == b.Public().PortID && (f.FixedIP == "" || b.VIP.Address == "" || b.HasVIP(f.FixedIP))
}

// WithoutKeptAddresses returns a copy of b that lets Neutron choose the VIPs instead of reusing the Service's previous
// addresses. Addresses that the user requested stay. The bool is true if an address was cleared.
func (b Balancer) WithoutKeptAddresses() (Balancer, bool) {
	return b.WithoutKeptAddressesIn(func(string) bool { return true })
}

// WithoutKeptAddressesIn is like WithoutKeptAddresses, but clears only the VIPs in selected subnets. subnet reports
// whether the subnet with the given ID is selected.
func (b Balancer) WithoutKeptAddressesIn(subnet func(id string) bool) (_ Balancer, dropped bool) {
	b.AdditionalVIPs = slices.Clone(b.AdditionalVIPs)
	for _, vip := range append(lists.Pointers(b.AdditionalVIPs), &b.VIP) {
		if vip.Kept && subnet(vip.SubnetID) {
			vip.Address, vip.Kept, dropped = "", false, true
		}
	}
	return b, dropped
}

// Provisioning is Octavia's provisioning_status.
type Provisioning string

// The provisioning statuses. Only an ACTIVE load balancer can be changed; one in
// ERROR can be deleted or failed over.
// Source: octavia/common/constants.py, SUPPORTED_PROVISIONING_STATUSES.
const (
	Active        Provisioning = "ACTIVE"
	PendingCreate Provisioning = "PENDING_CREATE"
	PendingUpdate Provisioning = "PENDING_UPDATE"
	PendingDelete Provisioning = "PENDING_DELETE"
	Failed        Provisioning = "ERROR"
	Deleted       Provisioning = "DELETED"
)

// Pending reports whether the status is a PENDING state, in which Octavia rejects every change.
func (p Provisioning) Pending() bool {
	return p == PendingCreate || p == PendingUpdate || p == PendingDelete
}

// Operating is Octavia's operating_status, which describes health, not provisioning.
type Operating string

// The operating statuses. Source: octavia/common/constants.py.
const (
	Online    Operating = "ONLINE"
	Offline   Operating = "OFFLINE"
	Degraded  Operating = "DEGRADED"
	Unhealthy Operating = "ERROR"
	Draining  Operating = "DRAINING"
	NoMonitor Operating = "NO_MONITOR"
)

// Listener returns the listener with the given key, or nil. Listeners must be sorted.
func (b *Balancer) Listener(key Key) *Listener {
	if i, found := sort.Find(len(b.Listeners), func(i int) int { return key.Compare(b.Listeners[i].Key()) }); found {
		return &b.Listeners[i]
	}
	return nil
}

// Serves reports whether the operating status indicates that the load balancer passes traffic, even if Octavia's last
// operation failed. The operating status ERROR counts as serving if a member is down, because Octavia also reports
// ERROR for a working load balancer when the members of one pool are down.
func (b *Balancer) Serves() bool {
	if b.Operating == Unhealthy {
		return slices.ContainsFunc(b.AllPools(), (*Pool).HasMemberDown)
	}
	return b.Operating == Online || b.Operating == Degraded || b.Operating == NoMonitor
}

// HasMemberDown reports whether a member fails its health check.
func (p *Pool) HasMemberDown() bool {
	return slices.ContainsFunc(p.Members, func(m Member) bool { return m.Operating == Unhealthy })
}
