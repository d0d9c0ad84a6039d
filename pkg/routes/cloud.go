package routes

import (
	"context"
	"net/netip"
	"time"

	"underlay/internal/neutron"
)

// Route is one static route of a Neutron router, in Neutron's own spelling:
// a route is removed only by the exact pair of strings that it was added with.
// Routes written by this package are canonical (netip.Prefix.Masked, netip.Addr).
type Route struct {
	Destination string // CIDR
	NextHop     string // IP address
}

// Router is a Neutron router as far as routes are concerned.
type Router struct {
	ID, Name string
	// ProjectID is the project that owns it, "" if Neutron does not report it.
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

// Interface is one address of the router on one subnet: next hops may be on that subnet.
type Interface struct {
	SubnetID, NetworkID string
	// CIDR is the subnet's range, canonical.
	CIDR string
	// Address is the router's own address there; never a legal next hop.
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
	// Routes: "extraroute"; without it a router has no static routes at all.
	Routes bool
	// AtomicRoutes: "extraroute-atomic"; add_extraroutes and remove_extraroutes may exist.
	// Where they do not, the first call returns cloud.ErrUnsupported, and this is false from then on.
	AtomicRoutes bool
	// AddressPairs: "allowed-address-pairs".
	AddressPairs bool
}

// Cloud is the cloud API that a Controller needs.
type Cloud interface {
	RouterAPI
	PortAPI
}

// RouterAPI is the cloud API that the route table needs. Errors have the classes of internal/cloud.
type RouterAPI interface {
	OwnerAPI
	// Features reads the extension list; cached by the implementation for an hour.
	Features(ctx context.Context) (Features, error)
	// Router reads one router. One call.
	Router(ctx context.Context, id string) (Router, error)
	// RoutersOn finds the ids of the routers that have an interface on any of
	// the subnets, sorted. One call for each 50 subnets.
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	// AddRoutes is PUT …/add_extraroutes: one call; exact duplicates are harmless.
	AddRoutes(ctx context.Context, routerID string, routes []Route) (Router, error)
	// RemoveRoutes is PUT …/remove_extraroutes: one call; missing ones are harmless.
	RemoveRoutes(ctx context.Context, routerID string, routes []Route) (Router, error)
	// SetRoutes replaces the whole list if the router still has this revision
	// (If-Match), else cloud.ErrBusy. One call.
	SetRoutes(ctx context.Context, routerID string, revision int, routes []Route) (Router, error)
}

// LookupAPI is an optional part of Cloud. Without it, only the shared port list shows the next hops of other routes, and
// the nodes of deleted servers keep their routes on a full router.
type LookupAPI interface {
	// PortsWithAddresses lists the visible ports of any project that have one of the addresses. One call for each 40.
	PortsWithAddresses(ctx context.Context, addresses []netip.Addr) ([]Port, error)
	// ServerDeleted reports whether Nova answers that the server does not exist. One call.
	ServerDeleted(ctx context.Context, id string) (bool, error)
}

// PortAPI is the cloud API for managing address pairs.
type PortAPI interface {
	// Ports lists at least the ports of the nodes and of Controller.PortScope, from a shared list at most maxAge old
	// (0 = read now). One call when it reads. The caller must not modify it.
	Ports(ctx context.Context, maxAge time.Duration) ([]Port, error)
	// SetAddressPairs replaces the port's pairs if it still has this revision (If-Match), else cloud.ErrBusy. One call.
	// It updates the shared list with the result.
	SetAddressPairs(ctx context.Context, portID string, revision int, pairs []AddressPair) (Port, error)
	// Port reads one port. One call.
	Port(ctx context.Context, id string) (Port, error)
}
