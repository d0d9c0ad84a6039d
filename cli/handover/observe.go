package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"

	"underlay/cli/explain"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

// Storage is the part of the Cinder API that a handover needs. Its methods are a subset of the CSI driver's
// controller.Cloud.
type Storage interface {
	snapshot.Cinder
	SetMetadata(ctx context.Context, id string, metadata map[string]string) error
}

// Cloud is the part of the Octavia, Neutron and Nova APIs that a handover needs.
type Cloud interface {
	explain.Cloud
	cloudapi.Cloud
	// FindFloatingIP returns the floating IP with an ID, or nil if it does not exist.
	FindFloatingIP(ctx context.Context, id string) (*tree.FloatingIP, error)
}

// Clients holds the API clients for the cloud and for both clusters.
type Clients struct {
	Cloud   Cloud
	Storage Storage
	// New and Old are the clients of the two clusters. Old is nil if the old cluster is lost.
	New, Old kubernetes.Interface
	// Name is the --cluster-name of the new cluster.
	Name string
	// ClusterCIDRs is the --cluster-cidr of the new cluster, if it has one.
	ClusterCIDRs []netip.Prefix
	// Preview returns the steps that the new cluster's controller manager would take for its Services, if the cloud were
	// in the state that the given cloudapi.Reader reports.
	Preview func(context.Context, cloudapi.Reader) ([]loadbalancer.Preview, error)
	// Survey runs the checks of package explain on the new cluster's Services. If it is nil, the plan does not check the
	// path from the nodes to the pods.
	Survey func(context.Context) (*explain.Survey, error)
	// Snapshot caches what Observe reads from the new cluster and the cloud, so that the caller need not read it again.
	// It must be used for only one call of Observe. If it is nil, Observe creates its own.
	Snapshot *snapshot.Snapshot
}

// Cluster holds the objects of one cluster that a plan depends on. The maps are keyed by namespace/name for namespaced
// objects, and by name for all others.
type Cluster struct {
	owner.Cluster
	// CIDRs is the cluster's --cluster-cidr. It is known only for the new cluster.
	CIDRs      []netip.Prefix
	Namespaces map[string]*v1.Namespace
	Nodes      map[string]*v1.Node
	Services   map[string]*v1.Service
	Endpoints  map[string]*discovery.EndpointSlice
	Volumes    map[string]*v1.PersistentVolume
	Claims     map[string]*v1.PersistentVolumeClaim
	Classes    map[string]*storagev1.StorageClass
	// Users maps the namespace/name of each PVC that is in use to the name of one pod that uses it.
	Users map[string]string
	// Workloads are the workloads that mount a PVC. If WorkloadsErr is not nil, Workloads may be incomplete.
	Workloads    []Workload
	WorkloadsErr error
}

// State is everything that Plan needs to know about both clusters and the cloud.
type State struct {
	New Cluster
	// Old is nil if the old cluster is lost.
	Old *Cluster
	// Balancers are all load balancers of the project. Their listeners and pools are read only if the load balancer has
	// the old cluster's ID or name.
	Balancers   []*tree.Balancer
	FloatingIPs []tree.FloatingIP
	Ports       []neutron.Port
	Volumes     []block.Volume
	Snapshots   []block.Snapshot
	Backups     []block.Backup
	// Subnets and Groups are read only if a load balancer is going to move. GroupsErr is the error if either could not be
	// read.
	Subnets   []neutron.Subnet
	Groups    []neutron.SecurityGroup
	GroupsErr error
	// Previews has the steps that the new cluster's controller manager would take for each Service after the load
	// balancers have moved. The key is the Service's namespace/name. PreviewErr is set if the steps could not be
	// computed.
	Previews   map[string]loadbalancer.Preview
	PreviewErr error
	// Survey is the result of package explain's checks of the new cluster. These checks run only if a load balancer or a
	// floating IP is going to move. SurveyErr is the error if they failed.
	Survey    *explain.Survey
	SurveyErr error
	// Unread has one error for each kind of cloud resource that the credentials are not allowed to list.
	Unread []error
}

// Observe reads the state of both clusters and the cloud. It makes no write.
func (c *Clients) Observe(ctx context.Context, r *Request) (*State, error) {
	s, read := &State{}, c.Snapshot
	if read == nil {
		read = snapshot.New(snapshot.Options{Kubernetes: c.New, Cloud: c.Cloud, Cinder: c.Storage, Whole: true, Fresh: true, Paged: true})
	}
	var err error
	if s.New, err = readCluster(ctx, read); err != nil {
		return nil, fmt.Errorf("read this cluster: %w", err)
	}
	s.New.Name, s.New.CIDRs = c.Name, c.ClusterCIDRs
	s.New.WorkloadsErr = cmp.Or(s.New.readPods(ctx, read), s.New.readPodTemplates(ctx, read))
	if c.Old != nil {
		if s.Old, err = readOldCluster(ctx, snapshot.New(snapshot.Options{Kubernetes: c.Old, Whole: true, Paged: true})); err != nil {
			return nil, oldClusterError(err)
		}
	}
	if newPlanner(s, r).identifiesOldCluster(s.New.UID) {
		return nil, fmt.Errorf("the old cluster is this one, %s: run the command with the kubeconfig of the new cluster", s.New.UID)
	}
	for _, err := range []error{c.readNetwork(ctx, read, s, r), readVolumes(ctx, read, s)} {
		switch {
		case errors.Is(err, cloud.ErrDenied) && !cloud.Unauthenticated(err):
			s.Unread = append(s.Unread, err)
		case err != nil && !errors.Is(err, cloud.ErrUnsupported):
			return nil, err
		}
	}
	if c.Survey != nil && slices.ContainsFunc(Plan(s, r).All, hasServiceSteps) {
		s.Survey, s.SurveyErr = c.Survey(ctx)
	}
	return s, nil
}

// loginTimeout limits the first request to the old cluster.
const loginTimeout = 30 * time.Second

// LogInToOldCluster makes one request to the old cluster, if it is not lost. A kubeconfig that prompts the user for a
// login does so during that request.
func (c *Clients) LogInToOldCluster(ctx context.Context) error {
	if c.Old == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	if _, err := c.Old.CoreV1().Namespaces().List(ctx, metav1.ListOptions{Limit: 1}); err != nil {
		return oldClusterError(fmt.Errorf("list namespaces: %w", err))
	}
	return nil
}

func oldClusterError(err error) error {
	return fmt.Errorf("read the old cluster: %w; if it is lost, name it with --from alone", err)
}

func readCluster(ctx context.Context, read *snapshot.Snapshot) (c Cluster, err error) {
	for _, list := range []func() error{
		func() error { return indexByKey(read.Namespaces(ctx), &c.Namespaces) },
		func() error { return indexByKey(read.Nodes(ctx), &c.Nodes) },
		func() error { return indexByKey(read.Services(ctx, metav1.NamespaceAll), &c.Services) },
		func() error { return indexByKey(read.AllEndpoints(ctx), &c.Endpoints) },
		func() error { return indexByKey(read.PersistentVolumes(ctx), &c.Volumes) },
		func() error { return indexByKey(read.Claims(ctx, metav1.NamespaceAll), &c.Claims) },
		func() error { return indexByKey(read.Classes(ctx), &c.Classes) },
	} {
		if err := list(); err != nil {
			return c, err
		}
	}
	system := c.Namespaces[metav1.NamespaceSystem]
	if system == nil {
		return c, errors.New("it has no namespace kube-system")
	}
	c.UID = string(system.UID)
	if s := c.Services["default/kubernetes"]; s != nil {
		c.Alias = string(s.UID)
	}
	return c, nil
}

func readOldCluster(ctx context.Context, read *snapshot.Snapshot) (*Cluster, error) {
	c, err := readCluster(ctx, read)
	if err != nil {
		return nil, err
	}
	c.WorkloadsErr = c.readPodTemplates(ctx, read)
	return &c, c.readPods(ctx, read)
}

// indexByKey stores the listed objects in a new map, keyed by namespace/name, or by name if they have no namespace. It
// returns listed.Err.
func indexByKey[T any, P interface {
	*T
	metav1.Object
}](listed snapshot.Result[[]T], into *map[string]*T) error {
	*into = map[string]*T{}
	for _, item := range lists.Pointers(listed.Value) {
		(*into)[strings.TrimPrefix(P(item).GetNamespace()+"/"+P(item).GetName(), "/")] = item
	}
	return listed.Err
}

// parallelReads is how many load balancers are read at a time.
const parallelReads = 16

// readNetwork reads the ports, floating IPs and load balancers into s, and computes s.Previews. It sets the floating
// IPs and the load balancers only if it can read both.
func (c *Clients) readNetwork(ctx context.Context, read *snapshot.Snapshot, s *State, r *Request) error {
	ports := read.Ports(ctx)
	if ports.Err != nil {
		return fmt.Errorf("list ports: %w", ports.Err)
	}
	s.Ports = ports.Value
	addresses := read.FloatingIPs(ctx)
	if addresses.Err != nil {
		return fmt.Errorf("list floating IPs: %w", addresses.Err)
	}
	listed := read.Balancers(ctx, "")
	if listed.Err != nil {
		return fmt.Errorf("list load balancers: %w", listed.Err)
	}
	balancers := lists.Filter(lists.Pointers(slices.Clone(listed.Value)), func(b *tree.Balancer) bool {
		return b.Provisioning != tree.Deleted && b.Provisioning != tree.PendingDelete
	})
	p, cached := newPlanner(s, r), explain.DryRunCloud(c.Cloud, read)
	parts, failures := inventory.New(cached), make([]error, len(balancers))
	workqueue.ParallelizeUntil(ctx, parallelReads, len(balancers), func(i int) {
		if b := balancers[i]; p.isPartOfHandover(b) || p.hasOldNameButNotID(b) {
			balancers[i], failures[i] = parts.WithParts(ctx, b)
		}
	})
	if err := cmp.Or(context.Cause(ctx), cmp.Or(failures...)); err != nil {
		return err
	}
	s.Balancers, s.FloatingIPs = balancers, addresses.Value
	s.Previews, s.PreviewErr = c.preview(ctx, cached, p.transfers())
	if len(s.Previews) > 0 {
		s.GroupsErr = readGroups(ctx, read, s)
	}
	return nil
}

func readGroups(ctx context.Context, read *snapshot.Snapshot, s *State) error {
	subnets := read.Subnets(ctx)
	if subnets.Err != nil {
		return fmt.Errorf("list subnets: %w", subnets.Err)
	}
	s.Subnets = subnets.Value
	groups := read.Groups(ctx)
	if groups.Err != nil {
		return fmt.Errorf("list security groups: %w", groups.Err)
	}
	s.Groups = groups.Value
	return nil
}

func readVolumes(ctx context.Context, read *snapshot.Snapshot, s *State) error {
	volumes := read.Volumes(ctx)
	if volumes.Err != nil {
		return volumes.Err
	}
	snapshots := read.VolumeSnapshots(ctx)
	// Skip the temporary volumes of running backups. They have the same metadata as the volume that is being backed up,
	// and the old cluster deletes them.
	s.Volumes, s.Snapshots = lists.Filter(volumes.Value, func(v block.Volume) bool { return !v.IsTemporary() }), snapshots.Value
	if snapshots.Err != nil && !errors.Is(snapshots.Err, cloud.ErrDenied) { // snapshots are only needed for a warning
		return snapshots.Err
	}
	s.Backups = read.Backups(ctx).Value // errors are ignored: backups are only needed for a warning, and many clouds lack them
	return nil
}
