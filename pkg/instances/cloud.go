package instances

import (
	"context"
	"time"

	"underlay/internal/neutron"
)

// Address is one address of a server as Nova lists it.
type Address struct {
	// Network is the name of the network, the key of Nova's "addresses" map.
	Network string
	// MAC distinguishes several interfaces on one network. It is "" if the cloud does not report it.
	MAC     string
	Address string
	// Floating is true if OS-EXT-IPS:type is "floating". Otherwise the address is a fixed IP.
	Floating bool
}

// Server has the fields of a Nova server that matter for a Node.
type Server struct {
	ID, Name string
	// Status is the server's status in Nova, such as ACTIVE, SHUTOFF, SHELVED_OFFLOADED or ERROR.
	Status string
	// VMState is OS-EXT-STS:vm_state, and PowerState OS-EXT-STS:power_state. They are zero if the cloud hides them.
	VMState    string
	PowerState int
	// TaskState is OS-EXT-STS:task_state. It points to "" if no task is running, and is nil if the cloud hides the field.
	TaskState *string
	// HostStatus is the state of the compute service. By default Nova shows it only to administrators.
	HostStatus string
	Locked     bool
	// Updated is when Nova last changed the server's record, as it does for each start and stop.
	Updated time.Time
	// FlavorName is flavor.original_name (microversion 2.47 and later).
	FlavorName string
	Zone       string // OS-EXT-AZ:availability_zone
	// Hostname is OS-EXT-SRV-ATTR:hostname, or "" if the cloud hides it.
	Hostname string
	// HostID is Nova's hash of the project and the physical host. It is "" while the server is not on a host.
	HostID                 string
	AccessIPv4, AccessIPv6 string
	// Addresses are in Nova's order: grouped by network, and in the order of the server's interfaces.
	Addresses []Address
	Metadata  map[string]string
}

// Cloud is the part of the OpenStack API that this package needs. Its errors can be classified with errors.Is and the
// errors of internal/cloud.
type Cloud interface {
	// Servers returns the project's servers from a shared list that is at most maxAge old. A maxAge of 0 forces a new
	// read. The caller must not modify the result. A server that is not in the list may still exist, because the list can
	// lack the servers of an unreachable cell.
	Servers(ctx context.Context, maxAge time.Duration) ([]Server, error)
	// Server reads one server with one GET. It returns cloud.ErrNotFound if the response is 404.
	Server(ctx context.Context, id string) (Server, error)
	// Ports returns at least the ports of the servers in Instances.ServerIDs. They come from a list that is shared with
	// the route controller and is at most maxAge old.
	Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
	// NetworkNames returns the names of the given networks, keyed by ID. It omits networks that the project cannot see,
	// and makes one API call for every 50 IDs.
	NetworkNames(ctx context.Context, ids []string) (map[string]string, error)
	// Readable checks with one small request that the project can be read. A 404 for a server is trusted only if Readable
	// returns nil.
	Readable(ctx context.Context) error
}
