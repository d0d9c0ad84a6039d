package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/pager"

	"underlay/internal/cloud"
	"underlay/internal/owner"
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

// backupLister is a Storage that can list backups.
type backupLister interface {
	BackupPage(ctx context.Context, volumeID, marker string, limit int) ([]block.Backup, string, error)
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
	// Unread are the kinds of objects that the credentials may not list, each with the reason.
	Unread []error
}

// Observe reads the state. It writes nothing.
func (c *Clients) Observe(ctx context.Context, r *Request) (*State, error) {
	s := &State{}
	var err error
	if s.New, err = readCluster(ctx, c.New); err != nil {
		return nil, fmt.Errorf("read this cluster: %w", err)
	}
	s.New.Name = c.Name
	s.New.WorkloadsErr = cmp.Or(s.New.readPods(ctx, c.New), s.New.readTemplates(ctx, c.New))
	if c.Old != nil {
		if s.Old, err = readOldCluster(ctx, c.Old); err != nil {
			return nil, fmt.Errorf("read the old cluster: %w; if it is lost, name it with --from alone", err)
		}
	}
	if newPlanner(s, r).isOld(s.New.UID) {
		return nil, fmt.Errorf("the old cluster is this one, %s: run the command with the kubeconfig of the new cluster", s.New.UID)
	}
	for _, err := range []error{c.readNetwork(ctx, s, r), c.readVolumes(ctx, s)} {
		switch {
		case errors.Is(err, cloud.ErrDenied) && !cloud.Unauthenticated(err):
			s.Unread = append(s.Unread, err)
		case err != nil && !errors.Is(err, cloud.ErrUnsupported):
			return nil, err
		}
	}
	return s, nil
}

func readCluster(ctx context.Context, client kubernetes.Interface) (c Cluster, err error) {
	core := client.CoreV1()
	for _, read := range []func() error{
		func() error { return list(ctx, "namespaces", core.Namespaces().List, &c.Namespaces) },
		func() error { return list(ctx, "nodes", core.Nodes().List, &c.Nodes) },
		func() error { return list(ctx, "Services", core.Services("").List, &c.Services) },
		func() error {
			return list(ctx, "EndpointSlices", client.DiscoveryV1().EndpointSlices("").List, &c.Endpoints)
		},
		func() error { return list(ctx, "PersistentVolumes", core.PersistentVolumes().List, &c.Volumes) },
		func() error { return list(ctx, "claims", core.PersistentVolumeClaims("").List, &c.Claims) },
		func() error { return list(ctx, "StorageClasses", client.StorageV1().StorageClasses().List, &c.Classes) },
	} {
		if err := read(); err != nil {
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

func readOldCluster(ctx context.Context, client kubernetes.Interface) (*Cluster, error) {
	c, err := readCluster(ctx, client)
	if err != nil {
		return nil, err
	}
	c.WorkloadsErr = c.readTemplates(ctx, client)
	return &c, c.readPods(ctx, client)
}

// pageTimeout bounds one answer of an API server.
const pageTimeout = 30 * time.Second

// each visits all objects of a kind, page by page.
func each[T metav1.Object, L runtime.Object](ctx context.Context, what string, read func(context.Context, metav1.ListOptions) (L, error), visit func(T)) error {
	err := pager.New(func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		ctx, cancel := context.WithTimeout(ctx, pageTimeout)
		defer cancel()
		return read(ctx, o)
	}).EachListItem(ctx, metav1.ListOptions{}, func(item runtime.Object) error {
		object, err := meta.Accessor(item)
		if typed, ok := object.(T); ok {
			visit(typed)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", what, err)
	}
	return nil
}

func list[T metav1.Object, L runtime.Object](ctx context.Context, what string, read func(context.Context, metav1.ListOptions) (L, error), into *map[string]T) error {
	*into = map[string]T{}
	return each(ctx, what, read, func(o T) {
		if o.GetNamespace() == "" {
			(*into)[o.GetName()] = o
		} else {
			(*into)[o.GetNamespace()+"/"+o.GetName()] = o
		}
	})
}

// readNetwork reads ports, floating IPs and load balancers. It sets the last two only if it can read both.
func (c *Clients) readNetwork(ctx context.Context, s *State, r *Request) (err error) {
	if s.Ports, err = c.Cloud.Ports(ctx, 0); err != nil {
		return fmt.Errorf("list ports: %w", err)
	}
	addresses, err := c.Cloud.FloatingIPs(ctx, "")
	if err != nil {
		return fmt.Errorf("list floating IPs: %w", err)
	}
	all, err := c.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{})
	if err != nil {
		return fmt.Errorf("list load balancers: %w", err)
	}
	p, parts := newPlanner(s, r), inventory.New(c.Cloud)
	var balancers []*tree.Balancer
	for i := range all {
		b := &all[i]
		if b.Provisioning == tree.Deleted || b.Provisioning == tree.PendingDelete {
			continue
		}
		if p.concerns(b) || p.isNamesake(b) {
			if b, err = parts.WithParts(ctx, b); err != nil {
				return err
			}
		}
		balancers = append(balancers, b)
	}
	s.Balancers, s.FloatingIPs = balancers, addresses
	s.Previews, s.PreviewErr = c.preview(ctx, p.transfers())
	if len(s.Previews) > 0 {
		s.GroupsErr = c.readGroups(ctx, s)
	}
	return nil
}

func (c *Clients) readGroups(ctx context.Context, s *State) (err error) {
	if s.Subnets, err = c.Cloud.Subnets(ctx); err != nil {
		return fmt.Errorf("list subnets: %w", err)
	}
	if s.Groups, err = c.Cloud.SecurityGroups(ctx, ""); err != nil {
		return fmt.Errorf("list security groups: %w", err)
	}
	return nil
}

func (c *Clients) readVolumes(ctx context.Context, s *State) error {
	volumes, err := pages(func(marker string) ([]block.Volume, string, error) { return c.Storage.VolumePage(ctx, marker, 0) })
	if err != nil {
		return fmt.Errorf("list volumes: %w", err)
	}
	s.Volumes = volumes
	s.Snapshots, err = pages(func(marker string) ([]block.Snapshot, string, error) {
		return c.Storage.SnapshotPage(ctx, "", marker, 0)
	})
	if err != nil && !errors.Is(err, cloud.ErrDenied) { // they only make a note
		return fmt.Errorf("list snapshots: %w", err)
	}
	if store, ok := c.Storage.(backupLister); ok { // they only make a note, and many clouds have none
		s.Backups, _ = pages(func(marker string) ([]block.Backup, string, error) { return store.BackupPage(ctx, "", marker, 0) })
	}
	return nil
}

func pages[T any](read func(marker string) ([]T, string, error)) (all []T, _ error) {
	for marker := ""; ; {
		page, next, err := read(marker)
		if all = append(all, page...); err != nil || next == "" || next == marker {
			return all, err
		}
		marker = next
	}
}
