package tree

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"

	"underlay/internal/lists"
	"underlay/internal/owner"
)

// Balancer is an Octavia load balancer with all its parts.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#load-balancers
type Balancer struct {
	ID, Name, Description string
	// Tags are sorted; nil where the API is older than 2.5.
	Tags []string
	// Provider, FlavorID and AvailabilityZone are set once, at creation. In a
	// desired value "" means the cloud's default.
	Provider, FlavorID, AvailabilityZone string
	VIP                                  VIP
	// AdditionalVIPs: one per subnet, all in the network of VIP (API 2.26).
	AdditionalVIPs []VIP
	// VIPSecurityGroupIDs are the tenant's own groups on the VIP port (API 2.29).
	VIPSecurityGroupIDs []string
	// VIPQoSPolicyID is set by hand. A replacement gets that of the old load balancer.
	VIPQoSPolicyID string
	AdminUp        *bool

	Provisioning Provisioning
	Operating    Operating
	// UpdatedAt moves with every change of the load balancer or a part of it, by the cloud's clock.
	UpdatedAt string

	// Listeners are sorted by Key. Pools are those that are no listener's
	// default pool, sorted by ID: ours where an unfinished change left them.
	Listeners []Listener
	Pools     []Pool
}

// VIP is one address of a load balancer. All of it is immutable.
type VIP struct {
	NetworkID, SubnetID string
	// PortID, in a desired value, is a user-created port.
	PortID string
	// Address is canonical; "" in a desired value: any.
	Address string
	// Kept, in a desired value: Address was not requested, it is the Service's previous address. If it is taken, any
	// other will do.
	Kept bool
}

// Label is its name or, without one, its id.
func (b *Balancer) Label() string { return cmp.Or(b.Name, b.ID) }

// Origin says which load balancer it replaces, and why.
func (b *Balancer) Origin() owner.Origin { return owner.OriginOf(b.Tags, b.Description) }

// VIPs returns all addresses, VIP first.
func (b *Balancer) VIPs() []VIP { return append([]VIP{b.VIP}, b.AdditionalVIPs...) }

// HasVIP reports whether the address is one of the load balancer's own.
func (b *Balancer) HasVIP(address string) bool {
	return address != "" && slices.ContainsFunc(b.VIPs(), func(vip VIP) bool { return vip.Address == address })
}

// Public is the address that a floating IP maps to, with its port: the first IPv4 VIP. The provider ovn gives each
// address a port of its own (ovn_octavia_provider/helper.py, create_vip_port), others have one port for all.
func (b *Balancer) Public() VIP {
	for _, vip := range b.VIPs() {
		if address, err := netip.ParseAddr(vip.Address); err == nil && address.Unmap().Is4() {
			vip.PortID = cmp.Or(vip.PortID, b.VIP.PortID)
			return vip
		}
	}
	return b.VIP
}

// Behind reports whether a floating IP leads to the load balancer. A user-created port may have other addresses, too.
func (b *Balancer) Behind(f FloatingIP) bool {
	return f.PortID != "" && f.PortID == b.Public().PortID && (f.FixedIP == "" || b.VIP.Address == "" || b.HasVIP(f.FixedIP))
}

// WithoutKeptAddresses drops the addresses that are only kept; false when there are none.
func (b Balancer) WithoutKeptAddresses() (Balancer, bool) {
	return b.WithoutKeptAddressesIn(func(string) bool { return true })
}

// WithoutKeptAddressesIn is WithoutKeptAddresses for the subnets that match, by id.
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

// Pending reports whether Octavia is still at work and refuses every change.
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

// Listener finds the listener at a key, or nil. It relies on the order of Listeners.
func (b *Balancer) Listener(key Key) *Listener {
	if i, found := sort.Find(len(b.Listeners), func(i int) int { return key.Compare(b.Listeners[i].Key()) }); found {
		return &b.Listeners[i]
	}
	return nil
}

// Serves reports whether the load balancer still passes traffic, even if Octavia's last operation failed. Its operating
// status is ERROR as soon as the members of one pool are down, which is no fault of the load balancer.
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
