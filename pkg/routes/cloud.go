package routes

import (
	"context"
	"net/netip"
	"time"

	"underlay/internal/neutron"
)

// Route is one static route of a Neutron router, spelled as Neutron has it. The spelling matters, because Neutron removes
// a route only when it gets the exact strings that the route was added with. Routes written by this package are canonical
// (netip.Prefix.Masked, netip.Addr).
type Route struct {
	Destination string // CIDR
	NextHop     string // IP address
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
	// GatewayNetworkID is the external network, or "". GatewayIPs are the router's addresses there.
	GatewayNetworkID string
	GatewayIPs       []FixedIP
	// Tags is nil if the router has none.
	Tags []string
}

// Interface is one address of the router on one subnet. Neutron accepts next hops on that subnet.
type Interface struct {
	SubnetID, NetworkID string
	// CIDR is the subnet's range, canonical.
	CIDR string
	// Address is the router's own address on the subnet, which is never a valid next hop.
	Address string
}

// Port is a Neutron port.
type Port = neutron.Port

// FixedIP is one address of a port.
type FixedIP = neutron.FixedIP

// AddressPair is one entry of a port's allowed_address_pairs.
type AddressPair = neutron.AddressPair

// Features are the extensions of Neutron that routes depend on.
type Features struct {
	// Routes is true if Neutron has the extension "extraroute". Without it, routers have no static routes.
	Routes bool
	// AtomicRoutes is true if add_extraroutes and remove_extraroutes (the extension "extraroute-atomic") may exist. If
	// they do not, the first call returns cloud.ErrUnsupported, and AtomicRoutes is false from then on.
	AtomicRoutes bool
	// AddressPairs is true if Neutron has the extension "allowed-address-pairs".
	AddressPairs bool
}

// Cloud is the cloud API that a Controller needs.
type Cloud interface {
	RouterAPI
	PortAPI
}

// RouterAPI is the cloud API for managing a router's routes. Its errors can be classified with errors.Is and the errors
// of internal/cloud.
type RouterAPI interface {
	OwnerAPI
	// Features returns the extensions that Neutron has. The implementation caches them for an hour.
	Features(ctx context.Context) (Features, error)
	// Router reads one router with one API call.
	Router(ctx context.Context, id string) (Router, error)
	// RoutersOn returns the sorted IDs of the routers that have an interface on any of the subnets. It makes one call for
	// every 50 subnets.
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	// AddRoutes makes one call to PUT …/add_extraroutes. Adding a route that exists with the same spelling is harmless.
	AddRoutes(ctx context.Context, routerID string, routes []Route) (Router, error)
	// RemoveRoutes makes one call to PUT …/remove_extraroutes. Removing a route that does not exist is harmless.
	RemoveRoutes(ctx context.Context, routerID string, routes []Route) (Router, error)
	// SetRoutes replaces all routes of the router with one call. It returns cloud.ErrBusy if the router is no longer at
	// this revision (If-Match).
	SetRoutes(ctx context.Context, routerID string, revision int, routes []Route) (Router, error)
}

// LookupAPI is an optional part of Cloud. If a Cloud does not implement it, the next hops of routes that this cluster
// does not own are looked up only in the shared port list. In addition, the nodes of deleted servers then keep their
// routes when the router is at its limit.
type LookupAPI interface {
	// PortsWithAddresses lists the visible ports of any project that have one of the addresses. It makes one call for
	// every 40 addresses.
	PortsWithAddresses(ctx context.Context, addresses []netip.Addr) ([]Port, error)
	// ServerDeleted reports whether Nova answers that the server does not exist. It makes one API call.
	ServerDeleted(ctx context.Context, id string) (bool, error)
}

// PortAPI is the cloud API for managing address pairs.
type PortAPI interface {
	// Ports lists at least the ports of the nodes and those in Controller.PortScope. It returns a shared list if that is
	// at most maxAge old, and otherwise makes one call; a maxAge of 0 forces the call. The caller must not modify the
	// list.
	Ports(ctx context.Context, maxAge time.Duration) ([]Port, error)
	// SetAddressPairs replaces the port's address pairs with one call, and updates the shared list with the result. It
	// returns cloud.ErrBusy if the port is no longer at this revision (If-Match).
	SetAddressPairs(ctx context.Context, portID string, revision int, pairs []AddressPair) (Port, error)
	// Port reads one port with one API call.
	Port(ctx context.Context, id string) (Port, error)
}
