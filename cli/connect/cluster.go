package connect

import (
	"cmp"
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// Cluster is a running cluster with clients for it and its cloud.
type Cluster struct {
	Kubernetes kubernetes.Interface
	REST       *rest.Config
	// Dynamic reads custom resources. It is nil if Options.Dial is set and Options.Dynamic is not.
	Dynamic dynamic.Interface
	// Namespace is that of -n, else that of the context, else "default".
	Namespace string
	// Setup has the cluster's name and CIDRs as they are in effect, and the workloads.
	Setup *locate.Setup
	// Config and Cloud are those of the controller manager; Storage has the credentials of the CSI driver.
	Config  *config.Config
	Cloud   *openstack.Client
	Storage *storage.Client

	// Snapshot makes a command's first reads with these clients.
	Snapshot *snapshot.Snapshot

	// NoLogin is why Keystone gave no token, if that was tried.
	NoLogin error

	// Read sets these.
	UID      string
	Nodes    []*v1.Node
	Services []*v1.Service
}

// Open finds the cluster and its cloud, and prints to standard error what it took from where. It reads nothing from the
// cloud.
func (o Options) Open(ctx context.Context) (*Cluster, error) {
	k, err := o.Kube()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, clusterResponseTimeout)
	defer cancel()
	flags := locate.Flags{
		CloudConfig: o.CloudConfig, OSCloud: o.OSCloud, Manager: o.Manager, Only: o.FlagsOnly,
		ClusterName: o.ClusterName, ClusterCIDRs: o.ClusterCIDRs, ConfigureRoutes: o.ConfigureRoutes,
	}
	setup, err := locate.Find(ctx, k.Client, flags, o.Machine())
	if err != nil {
		return nil, err
	}
	report.NewPage(o.Remarks()).Hang(o.Remarks(), "", setup.Sources(k.Context))
	s := &Cluster{Kubernetes: k.Client, REST: k.REST, Dynamic: o.Dynamic, Namespace: k.Namespace}
	if k.REST != nil {
		if s.Dynamic, err = dynamic.NewForConfig(k.REST); err != nil {
			return nil, fmt.Errorf("create the client for custom resources: %w", err)
		}
	}
	s.Use(setup)
	return s, nil
}

// Read opens the cluster and reads its ID, nodes and Services.
func (o Options) Read(ctx context.Context) (*Cluster, error) {
	s, err := o.Open(ctx)
	if err != nil {
		return nil, err
	}
	return s, s.Read(ctx)
}

// Use makes the clients those of a setup.
func (s *Cluster) Use(setup *locate.Setup) {
	s.Setup, s.Config, s.Cloud = setup, setup.Cloud.Config, setup.Cloud.Client
	s.Storage = Storage(setup.Volumes.Config, setup.Volumes.Client)
	s.Snapshot = snapshot.New(snapshot.Options{Kubernetes: s.Kubernetes, Cloud: s.Cloud, Cinder: s.Storage, Whole: true, Fresh: true, Paged: true})
}

// WithoutCloud returns a cluster whose cloud is not known yet.
func WithoutCloud(client kubernetes.Interface) *Cluster {
	return &Cluster{Kubernetes: client, Snapshot: snapshot.New(snapshot.Options{Kubernetes: client, Whole: true, Paged: true})}
}

// Read reads the ID, the nodes and the Services.
func (s *Cluster) Read(ctx context.Context) (err error) {
	if s.UID, err = ClusterUID(ctx, s.Snapshot); err != nil {
		return err
	}
	nodes, services := s.Snapshot.Nodes(ctx), s.Snapshot.Services(ctx, metav1.NamespaceAll)
	s.Nodes, s.Services = lists.Pointers(nodes.Value), lists.Pointers(services.Value)
	return cmp.Or(nodes.Err, services.Err)
}

// ListServices returns the Services of all namespaces. Without a resource version the answer is never an old one.
func ListServices(ctx context.Context, client kubernetes.Interface) ([]*v1.Service, error) {
	list, err := client.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list Services: %w", err)
	}
	var services []*v1.Service
	for i := range list.Items {
		services = append(services, &list.Items[i])
	}
	return services, nil
}
