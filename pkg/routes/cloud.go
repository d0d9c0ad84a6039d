package routes

import (
	"context"
	"net/netip"
	"time"

	"underlay/internal/neutron"
)

// Interface is one address of the router on one subnet. Neutron accepts next hops on that subnet.
type Interface struct {
	SubnetID, NetworkID string
	// CIDR is the subnet's range, canonical.
	CIDR string
	// Address is the router's own address on the subnet, which is never a valid next hop.
	Address string
}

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
	// NetworkCIDRs lists the ranges of the network's visible subnets with one API call.
	NetworkCIDRs(ctx context.Context, networkID string) ([]string, error)
	// PortsWithAddresses lists the visible ports of any project that have one of the addresses. It makes one call for
	// every 40 addresses.
	PortsWithAddresses(ctx context.Context, addresses []netip.Addr) ([]neutron.Port, error)
	// ServerDeleted reports whether Nova answers that the server does not exist. It makes one API call.
	ServerDeleted(ctx context.Context, id string) (bool, error)
}

// RouterAPI is the cloud API for managing a router's routes. Its errors can be classified with errors.Is and the errors
// of internal/cloud.
type RouterAPI interface {
	OwnerAPI
	// Features returns the extensions that Neutron has. The implementation caches them for an hour.
	Features(ctx context.Context) (Features, error)
	// Router reads one router with one API call.
	Router(ctx context.Context, id string) (neutron.Router, error)
	// RoutersOn returns the sorted IDs of the routers that have an interface on any of the subnets. It makes one call for
	// every 50 subnets.
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	// AddRoutes makes one call to PUT …/add_extraroutes. Adding a route that exists with the same spelling is harmless.
	AddRoutes(ctx context.Context, routerID string, routes []neutron.Route) (neutron.Router, error)
	// RemoveRoutes makes one call to PUT …/remove_extraroutes. Removing a route that does not exist is harmless.
	RemoveRoutes(ctx context.Context, routerID string, routes []neutron.Route) (neutron.Router, error)
	// SetRoutes replaces all routes of the router with one call. It returns cloud.ErrBusy if the router is no longer at
	// this revision (If-Match).
	SetRoutes(ctx context.Context, routerID string, revision int, routes []neutron.Route) (neutron.Router, error)
	// AddRouterTag and RemoveRouterTag change one tag of the router with one call, and keep the others.
	AddRouterTag(ctx context.Context, routerID, tag string) error
	RemoveRouterTag(ctx context.Context, routerID, tag string) error
}

// PortAPI is the cloud API for managing address pairs.
type PortAPI interface {
	// Ports lists at least the ports of the nodes and those in Controller.PortScope. It returns a shared list if that is
	// at most maxAge old, and otherwise makes one call; a maxAge of 0 forces the call. The caller must not modify the
	// list.
	Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
	// SetAddressPairs replaces the port's address pairs with one call, and updates the shared list with the result. It
	// returns cloud.ErrBusy if the port is no longer at this revision (If-Match).
	SetAddressPairs(ctx context.Context, portID string, revision int, pairs []neutron.AddressPair) (neutron.Port, error)
	// Port reads one port with one API call.
	Port(ctx context.Context, id string) (neutron.Port, error)
}
