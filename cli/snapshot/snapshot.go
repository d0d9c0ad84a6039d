// Package snapshot is the one reader of cluster and cloud for diagnoses and plans. A caller asks for the parts that it
// needs. Each part is read once, for all who ask, and a part that cannot be read stops no other part. A command that
// writes plans from a snapshot, and reads the one object again before each write.
//
//	snapshot.go  the reads in progress, and those that have failed
//	unread.go    which APIs could not be read, and why
//	listing.go   lists with indexes, so that a look-up costs no scan
//	cluster.go   Kubernetes
//	events.go    its events
//	workloads.go Deployments, StatefulSets and DaemonSets
//	network.go   Neutron
//	balancers.go Octavia
//	servers.go   Nova and Cinder
package snapshot

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/block"
)

// Lists are the reads of Cloud that a controller's client has too.
type Lists interface {
	Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
	Subnets(ctx context.Context) ([]neutron.Subnet, error)
	SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error)
	FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error)
	LoadBalancers(ctx context.Context, query cloudapi.BalancerQuery) ([]tree.Balancer, error)
}

// Cloud has the reads of Neutron, Nova and Octavia.
type Cloud interface {
	Lists
	routes.OwnerAPI
	Project(ctx context.Context) (string, error)

	Features(ctx context.Context) (routes.Features, error)
	Port(ctx context.Context, id string) (neutron.Port, error)
	ExternalNetworks(ctx context.Context) ([]neutron.Network, error)
	DisabledPorts(ctx context.Context) ([]string, error)
	DisabledNetworks(ctx context.Context) ([]string, error)
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	RouterState(ctx context.Context, id string) (neutron.RouterState, error)
	RouterStates(ctx context.Context) ([]neutron.RouterState, error)
	NetworkQuotas(ctx context.Context) (map[string]openstack.Quota, error)

	Servers(ctx context.Context, maxAge time.Duration) ([]instances.Server, error)
	Server(ctx context.Context, id string) (instances.Server, error)

	APIVersion(ctx context.Context) (tree.Version, error)
	Listeners(ctx context.Context, balancerID string) ([]tree.Listener, error)
	Pools(ctx context.Context, balancerID string) ([]tree.Pool, error)
	Members(ctx context.Context, poolID string) ([]tree.Member, error)
	Monitors(ctx context.Context) ([]tree.Monitor, error)
}

// Cinder has the reads of volumes, snapshots and backups.
type Cinder interface {
	Volume(ctx context.Context, id string) (block.Volume, error)
	VolumePage(ctx context.Context, marker string, limit int) ([]block.Volume, string, error)
	SnapshotPage(ctx context.Context, volumeID, marker string, limit int) ([]block.Snapshot, string, error)
	BackupPage(ctx context.Context, volumeID, marker string, limit int) ([]block.Backup, string, error)
}

// Options say what a snapshot reads from, and how.
type Options struct {
	// Kubernetes is nil without a cluster. Its parts then fail with ErrNoCluster.
	Kubernetes kubernetes.Interface
	Cloud      Cloud
	// Lists stands in for Cloud, if the caller asks for no other part of the cloud.
	Lists Lists
	// Cinder may be nil if no volume is asked for.
	Cinder Cinder
	// Whole: the caller asks about most objects, so one list replaces the reads of single objects.
	Whole bool
	// Namespace narrows a whole snapshot, whose user may have no rights elsewhere; "" does not.
	Namespace string
	// Timeout bounds each read; 0 leaves that to the context.
	Timeout time.Duration
	// Fresh: no list comes from the client's cache, which may hold only the ports of one cluster.
	Fresh bool
	// Paged: Kubernetes lists come in pages, each of which has a timeout of its own.
	Paged bool
}

// Snapshot makes each read once. Its methods wait for the answer or the end of their context, and are safe for
// concurrent use. A read lasts no longer than the context of the first caller. Results must not be modified.
type Snapshot struct {
	Options

	mu sync.Mutex
	// reads has a *Future for each key.
	reads map[string]outcome
}

// outcome is a read of any type.
type outcome interface {
	failure() error
	awaitFailure(ctx context.Context) error
}

// listCacheTTL is the maximum age of a list that the client shares. The process runs for only one command.
const listCacheTTL = time.Minute

// maxAge is how old the client's lists of ports and servers may be.
func (s *Snapshot) maxAge() time.Duration {
	if s.Fresh {
		return 0
	}
	return listCacheTTL
}

// New returns a snapshot that has read nothing yet.
func New(o Options) *Snapshot {
	if o.Lists == nil {
		o.Lists = o.Cloud
	}
	return &Snapshot{Options: o, reads: map[string]outcome{}}
}

// Once returns the result of the first read with that key. The key names the part for people, as in "ports", and
// always stands for the same type.
func Once[T any](ctx context.Context, s *Snapshot, key string, read func(context.Context) (T, error)) Result[T] {
	return once(ctx, s, "", key, read)
}

// once is Once for a known API, whose failure goes to the context's Recorder.
func once[T any](ctx context.Context, s *Snapshot, api API, key string, read func(context.Context) (T, error)) Result[T] {
	s.mu.Lock()
	f, begun := s.reads[key].(*Future[T])
	if !begun {
		f = Begin(ctx, func(ctx context.Context) (T, error) {
			value, err := within(ctx, s.Timeout, read)
			if api != "" && errors.Is(err, cloud.ErrUnavailable) {
				err = unavailableError{err, api}
			}
			return value, err
		})
		if ctx.Err() == nil { // otherwise another API has used up the time
			f.api = api
		}
		s.reads[key] = f
	}
	s.mu.Unlock()
	found := f.Await(ctx)
	if found.Err != nil {
		record(ctx, f.api, f)
	}
	return found
}

// within calls read, unless the context has ended. After a timeout, which 0 turns off, the error is that of the context.
func within[T any](ctx context.Context, timeout time.Duration, read func(context.Context) (T, error)) (T, error) {
	if err := ctx.Err(); err != nil {
		var none T
		return none, err
	}
	if timeout == 0 {
		return read(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	value, err := read(ctx)
	if err != nil && ctx.Err() != nil {
		return value, ctx.Err()
	}
	return value, err
}

// Failure is a part that could not be read.
type Failure struct {
	Part string
	Err  error
}

// Failures returns the reads that have ended with an error, sorted by their parts.
func (s *Snapshot) Failures() []Failure {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Failure
	for _, key := range slices.Sorted(maps.Keys(s.reads)) {
		if err := s.reads[key].failure(); err != nil {
			all = append(all, Failure{Part: key, Err: err})
		}
	}
	return all
}

// Project returns the ID of the project.
func (s *Snapshot) Project(ctx context.Context) Result[string] {
	return once(ctx, s, Keystone, "project", s.Cloud.Project)
}
