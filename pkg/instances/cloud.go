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
	// MAC tells the interfaces on one network apart; "" if the cloud does not report it.
	MAC     string
	Address string
	// Floating is OS-EXT-IPS:type == "floating"; else the address is fixed.
	Floating bool
}

// Server has the fields of a Nova server that matter for a Node.
type Server struct {
	ID, Name string
	// Status is Nova's: ACTIVE, SHUTOFF, SUSPENDED, PAUSED, SHELVED_OFFLOADED, ERROR, …
	Status string
	// VMState is OS-EXT-STS:vm_state, and PowerState OS-EXT-STS:power_state. They are zero if the cloud hides them.
	VMState    string
	PowerState int
	// TaskState is OS-EXT-STS:task_state: "" without a task, nil if the cloud hides it.
	TaskState *string
	// HostStatus is the state of the compute service. By default Nova shows it only to administrators.
	HostStatus string
	Locked     bool
	// Updated is when Nova last changed the server's record, as it does for each start and stop.
	Updated time.Time
	// FlavorName is flavor.original_name (microversion 2.47 and later).
	FlavorName string
	Zone       string // OS-EXT-AZ:availability_zone
	// Hostname is OS-EXT-SRV-ATTR:hostname where the cloud shows it, else "".
	Hostname string
	// HostID is Nova's hash of the project and the physical host, "" while the server is on none.
	HostID                 string
	AccessIPv4, AccessIPv6 string
	// Addresses are in Nova's order, which is that of the interfaces, network by network.
	Addresses []Address
	Metadata  map[string]string
}

// Port is a Neutron port.
type Port = neutron.Port

// Cloud is the cloud API that this package needs. Errors have the classes of internal/cloud.
type Cloud interface {
	// Servers lists the project's servers from a shared list at most maxAge
	// old (0 = read now). The caller must not modify it. A server's absence
	// from a list proves nothing: an unreachable cell's servers vanish from it.
	Servers(ctx context.Context, maxAge time.Duration) ([]Server, error)
	// Server reads one server; cloud.ErrNotFound when GET says 404. One call.
	Server(ctx context.Context, id string) (Server, error)
	// Ports lists at least the ports of Instances.ServerIDs, from the same shared list that
	// serves routes, at most maxAge old.
	Ports(ctx context.Context, maxAge time.Duration) ([]Port, error)
	// Readable checks with one small request that the project can be read: nil
	// means that a 404 for a server is reliable.
	Readable(ctx context.Context) error
}
