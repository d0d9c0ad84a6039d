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

// Route is a static route of a router, or a host route of a subnet, in Neutron's spelling.
type Route struct{ Destination, NextHop string }

// OfRouter reports whether the port is an interface of a router on an inner subnet.
func (p *Port) OfRouter() bool {
	switch p.DeviceOwner {
	case "network:router_interface", DistributedInterface, HAInterface:
		return true
	}
	return false
}
