package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/snapshot"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

// Storage is what a handover needs of Cinder. The methods are those of the CSI driver's controller.Cloud.
type Storage interface {
	Volume(ctx context.Context, id string) (block.Volume, error)
	VolumePage(ctx context.Context, marker string, limit int) ([]block.Volume, string, error)
	SnapshotPage(ctx context.Context, volumeID, marker string, limit int) ([]block.Snapshot, string, error)
	SetMetadata(ctx context.Context, id string, metadata map[string]string) error
}

// Clients reach the cloud and both clusters.
type Clients struct {
	Cloud   cloudapi.Cloud
	Storage Storage
	// Old is nil if that cluster is lost.
	New, Old kubernetes.Interface
	// Name is the --cluster-name of the new cluster.
	Name string
	// Preview returns what the new cluster's controller manager would do in a cloud.
	Preview func(context.Context, cloudapi.Cloud) ([]loadbalancer.Preview, error)
	// Survey asks explain about the new cluster's Services. If it is nil, their way to the pods is not judged.
	Survey func(context.Context) (*explain.Survey, error)
	// Snapshot reads the new cluster and the cloud, for a caller that shares these reads. It serves one Observe, and
	// may be nil.
	Snapshot *snapshot.Snapshot
}

// Cluster is what a plan knows of a cluster. Objects of a namespace are by namespace/name, others by name.
type Cluster struct {
	owner.Cluster
	Namespaces map[string]*v1.Namespace
	Nodes      map[string]*v1.Node
	Services   map[string]*v1.Service
	Endpoints  map[string]*discovery.EndpointSlice
	Volumes    map[string]*v1.PersistentVolume
	Claims     map[string]*v1.PersistentVolumeClaim
	Classes    map[string]*storagev1.StorageClass
	// Users has a pod of each claim that one uses.
	Users map[string]string
	// Workloads are those that mount a claim. WorkloadsErr is why some may be missing.
	Workloads    []Workload
	WorkloadsErr error
}

// State is all that a plan depends on.
type State struct {
	New Cluster
	// Old is nil if that cluster is lost.
	Old *Cluster
	// Balancers are those of the project; those with the old cluster's ID or name have their parts.
	Balancers   []*tree.Balancer
	FloatingIPs []tree.FloatingIP
	Ports       []tree.Port
	Volumes     []block.Volume
	Snapshots   []block.Snapshot
	Backups     []block.Backup
	// Subnets and Groups are read if a load balancer is to move. GroupsErr is why one of them is unknown.
	Subnets   []tree.Subnet
	Groups    []tree.SecurityGroup
	GroupsErr error
	// Previews say what the new cluster would do for its Services once it has the load balancers, by namespace/name.
	// PreviewErr is why that is unknown.
	Previews   map[string]loadbalancer.Preview
	PreviewErr error
	// Survey is what explain says of the new cluster, if an address is to move. SurveyErr is why that is unknown.
	Survey    *explain.Survey
	SurveyErr error
	// Unread are the kinds of objects that the credentials may not list, each with the reason.
	Unread []error
}

// Observe reads the state. It writes nothing.
func (c *Clients) Observe(ctx context.Context, r *Request) (*State, error) {
	s, read := &State{}, c.Snapshot
	if read == nil {
		read = snapshot.New(snapshot.Options{Kubernetes: c.New, Lists: c.Cloud, Cinder: c.Storage, Whole: true, Fresh: true, Paged: true})
	}
	var err error
	if s.New, err = readCluster(ctx, read); err != nil {
		return nil, fmt.Errorf("read this cluster: %w", err)
	}
	s.New.Name = c.Name
	s.New.WorkloadsErr = cmp.Or(s.New.readPods(ctx, read), s.New.readPodTemplates(ctx, read))
	if c.Old != nil {
		if s.Old, err = readOldCluster(ctx, snapshot.New(snapshot.Options{Kubernetes: c.Old, Whole: true, Paged: true})); err != nil {
			return nil, fmt.Errorf("read the old cluster: %w; if it is lost, name it with --from alone", err)
		}
	}
	if newPlanner(s, r).identifiesOld(s.New.UID) {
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
	if c.Survey != nil && slices.ContainsFunc(Plan(s, r).All, movesAddress) {
		s.Survey, s.SurveyErr = c.Survey(ctx)
	}
	return s, nil
}

func readCluster(ctx context.Context, read *snapshot.Snapshot) (c Cluster, err error) {
	for _, list := range []func() error{
		func() error { return index(read.Namespaces(ctx), &c.Namespaces) },
		func() error { return index(read.Nodes(ctx), &c.Nodes) },
		func() error { return index(read.Services(ctx, metav1.NamespaceAll), &c.Services) },
		func() error { return index(read.AllEndpoints(ctx), &c.Endpoints) },
		func() error { return index(read.PersistentVolumes(ctx), &c.Volumes) },
		func() error { return index(read.Claims(ctx, metav1.NamespaceAll), &c.Claims) },
		func() error { return index(read.Classes(ctx), &c.Classes) },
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

// index stores a list by the keys of Cluster.
func index[T any, P interface {
	*T
	metav1.Object
}](listed snapshot.Result[[]T], into *map[string]*T) error {
	*into = map[string]*T{}
	for _, item := range lists.Pointers(listed.Value) {
		(*into)[strings.TrimPrefix(P(item).GetNamespace()+"/"+P(item).GetName(), "/")] = item
	}
	return listed.Err
}

// readNetwork reads ports, floating IPs and load balancers. It sets the last two only if it can read both.
func (c *Clients) readNetwork(ctx context.Context, read *snapshot.Snapshot, s *State, r *Request) (err error) {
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
	all := slices.Clone(listed.Value)
	p, parts := newPlanner(s, r), inventory.New(c.Cloud)
	var balancers []*tree.Balancer
	for i := range all {
		b := &all[i]
		if b.Provisioning == tree.Deleted || b.Provisioning == tree.PendingDelete {
			continue
		}
		if p.isPartOfHandover(b) || p.hasOldNameButNotID(b) {
			if b, err = parts.WithParts(ctx, b); err != nil {
				return err
			}
		}
		balancers = append(balancers, b)
	}
	s.Balancers, s.FloatingIPs = balancers, addresses.Value
	s.Previews, s.PreviewErr = c.preview(ctx, p.transfers())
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
	// A temporary volume has the metadata of the volume that is being backed up, and the old cluster deletes it.
	s.Volumes, s.Snapshots = lists.Filter(volumes.Value, func(v block.Volume) bool { return !v.IsTemporary() }), snapshots.Value
	if snapshots.Err != nil && !errors.Is(snapshots.Err, cloud.ErrDenied) { // they only make a note
		return snapshots.Err
	}
	s.Backups = read.Backups(ctx).Value // they only make a note, and many clouds have none
	return nil
}
