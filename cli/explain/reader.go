package explain

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
	"underlay/cli/snapshot"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/routes"
)

// Cloud is the OpenStack API that this package needs. It includes the controllers' interfaces, which their dry runs
// use. Only methods that read are called.
type Cloud interface {
	cloudapi.Reader
	cloudapi.CertificateReader
	routes.Cloud
	snapshot.Cloud
}

// Reader checks objects. Each method reads from the APIs concurrently, and returns when the context ends. It returns an
// error only if the object itself could not be read, or ErrNoObject if the object does not exist.
type Reader struct {
	Kubernetes kubernetes.Interface
	// Dynamic reads the custom resources of the network plugin. It may be nil.
	Dynamic dynamic.Interface
	Cloud   Cloud
	Volumes snapshot.Cinder
	// Config is the controller manager's configuration. Route.Present is true if the controller manager manages pod
	// routes.
	Config *config.Config
	// ConfigAssumed is true if the controller manager's cloud.conf could not be read, so that Config has only defaults.
	// The checks that depend on it are skipped.
	ConfigAssumed bool
	// RoutesDropped names the missing setting if the cluster has pod routes that the controller manager no longer
	// manages, and is otherwise "". Route.Present stays true in that case, because the nodes still need their routes.
	RoutesDropped string
	// RoutesOff says why the controller manager writes neither routes nor address pairs, or is "".
	RoutesOff string
	// RoutesDisabled is true if a flag of the controller manager disables pod routes.
	RoutesDisabled bool
	// ServicesOff is the reason why the controller manager's flags disable load balancers, or "".
	ServicesOff string
	// ClusterName and ClusterCIDRs are the values of the controller manager's flags. Without ClusterCIDRs, fixes use the
	// nodes' pod CIDRs.
	ClusterName  string
	ClusterCIDRs []netip.Prefix
	// Workloads are the known workloads of the controller manager and the CSI driver. Fixes use their names.
	Workloads []*migration.Workload
	// Lease is the controller manager's Lease, or nil for the default. NoElection is true if leader election is disabled,
	// so that there is no Lease.
	Lease      *migration.Lease
	NoElection bool
	// Resolve looks up a DNS name, and Dial connects to a load balancer to read its certificate. If nil, the system
	// defaults apply.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	// OnlyAPIs disables DNS lookups and connections to load balancers.
	OnlyAPIs bool
	// Progress, if not nil, receives the progress of checking a whole cluster. The calls do not overlap.
	Progress func(done, total int)

	// shared is the snapshot that was passed to On, or nil.
	shared *snapshot.Snapshot
}

// These are the kinds of objects that can be checked.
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

// clientTimeout bounds each DNS lookup for a Service, and each connection that reads a certificate.
const clientTimeout = time.Second

func (r *Reader) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	if r.Resolve != nil {
		return r.Resolve(ctx, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}
