package neutron

// RouterState is what decides whether a router forwards packets.
type RouterState struct {
	ID, Name    string
	Description string
	ProjectID   string
	Disabled    bool
	// Failed: its status is ERROR.
	Failed bool
	// GatewayNetworkID is its external network, or "". GatewayIPs are its addresses there.
	GatewayNetworkID string
	GatewayIPs       []FixedIP
	// NoSNAT: the router has a gateway, and lets packets out with their private addresses (enable_snat=false).
	NoSNAT bool
	Routes []Route
}

// Router has the fields of a Neutron router that matter for routes.
type Router struct {
	ID, Name string
	// ProjectID is the project that owns the router, or "" if Neutron does not report it.
	ProjectID string
	// Revision is Neutron's revision_number; a write with If-Match on it fails
	// with cloud.ErrBusy when the router has changed since.
	Revision int
	Routes   []Route
	// Disabled is true if admin_state_up is false. The router then forwards no traffic.
	Disabled bool
	// GatewayNetworkID is the external network, or "". GatewayIPs are the router's addresses there.
	GatewayNetworkID string
	GatewayIPs       []FixedIP
	// Tags is nil if the router has none.
	Tags []string
}

// Route is a static route of a router, or a host route of a subnet, spelled as Neutron has it. The spelling matters,
// because Neutron removes a route only when it gets the exact strings that the route was added with.
type Route struct{ Destination, NextHop string }

// OfRouter reports whether the port is an interface of a router on an inner subnet.
func (p *Port) OfRouter() bool {
	switch p.DeviceOwner {
	case "network:router_interface", DistributedInterface, HAInterface:
		return true
	}
	return false
}
