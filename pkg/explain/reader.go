package explain

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/internal/neutron"
	"underlay/internal/snapshot"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/migration"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/block"
)

// Cloud is the OpenStack API that this package needs. It includes that of the controllers, for their dry runs. Only
// reads are called.
type Cloud interface {
	cloudapi.Cloud
	cloudapi.Certificates
	routes.Cloud
	Project(ctx context.Context) (string, error)
	RouterState(ctx context.Context, id string) (neutron.RouterState, error)
	RouterStates(ctx context.Context) ([]neutron.RouterState, error)
	DisabledPorts(ctx context.Context) ([]string, error)
	DisabledNetworks(ctx context.Context) ([]string, error)
	Servers(ctx context.Context, maxAge time.Duration) ([]instances.Server, error)
	Server(ctx context.Context, id string) (instances.Server, error)
}

// Volumes is the read-only Cinder API that this package needs.
type Volumes interface {
	Volume(ctx context.Context, id string) (block.Volume, error)
	VolumePage(ctx context.Context, marker string, limit int) ([]block.Volume, string, error)
}

// Reader reads the hops of a path. Every method makes all its reads at once, ends with the context,
// and returns an error only if the object itself could not be read (ErrNoObject: it does not exist).
type Reader struct {
	Kubernetes kubernetes.Interface
	Cloud      Cloud
	Volumes    Volumes
	// Config is the controller manager's. Route.Present is true if it writes pod routes.
	Config *config.Config
	// ConfigAssumed: its cloud.conf could not be read, and Config has only defaults. What depends on it is not checked.
	ConfigAssumed bool
	// RoutesDropped is the missing setting for which it no longer writes the pod routes that the cluster has, or "".
	// Route.Present stays true then, because the nodes still need their routes.
	RoutesDropped string
	// RoutesDisabled: a flag turns its pod routes off.
	RoutesDisabled bool
	// ServicesOff is why its flags turn load balancers off, or "".
	ServicesOff string
	// ClusterName and ClusterCIDRs are its flags. Without the CIDRs, fixes name those of the nodes.
	ClusterName  string
	ClusterCIDRs []netip.Prefix
	// Workloads run the controller manager and the CSI driver, as far as they are known. Fixes name them.
	Workloads []*migration.Workload
	// Lease is the controller manager's; nil means the default one. With NoElection it has none.
	Lease      *migration.Lease
	NoElection bool
	// Resolve looks up a DNS name, and Dial connects to a load balancer to read its certificate. If nil, the system
	// defaults apply.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	// OnlyAPIs: no name is looked up, and no load balancer is connected to.
	OnlyAPIs bool
	// Progress, if not nil, is told how much of the work for a whole cluster is done. Its calls follow each other.
	Progress func(done, total int)

	// shared is the snapshot of On, or nil.
	shared *snapshot.Snapshot
}

// The kinds of objects that have a path.
const (
	KindService = "Service"
	KindNode    = "Node"
	KindClaim   = "PersistentVolumeClaim"
	KindVolume  = "PersistentVolume"
	KindPod     = "Pod"
	KindCluster = "Cluster"
)

// ErrNoObject means that there is no such Service, node, claim or pod.
var ErrNoObject = errors.New("not found")

// clientTimeout is how long the names and the certificates of a Service may take together.
const clientTimeout = time.Second

func (r *Reader) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	if r.Resolve != nil {
		return r.Resolve(ctx, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}
