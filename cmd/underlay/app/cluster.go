package app

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// clusterOptions are the flags of the commands that read a running cluster.
type clusterOptions struct {
	cloudConfig, kubeconfig, clusterName, output string
	clusterCIDR                                  []string
	ranges                                       []netip.Prefix
	routes, routesOff                            bool
	// connect opens the cluster. If it is nil, the kubeconfig is used.
	connect func(kubeconfig string) (kubernetes.Interface, error)
}

func (o *clusterOptions) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "The cloud.conf of the controller manager.")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Path of the kubeconfig file.")
	flags.StringVar(&o.clusterName, "cluster-name", "kubernetes", "The controller manager's --cluster-name.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
}

func (o *clusterOptions) check() (err error) {
	var missing error
	if o.kubeconfig == "" {
		missing = errors.New("a kubeconfig is required: --kubeconfig FILE")
	}
	o.ranges, err = parseCIDRs(o.clusterCIDR)
	return errors.Join(missing, err, checkFormat(o.output))
}

// clusterState is a snapshot of a running cluster, with clients for it and its cloud.
type clusterState struct {
	config     *config.Config
	cloud      *openstack.Client
	kubernetes kubernetes.Interface
	uid        string
	nodes      []*v1.Node
	services   []*v1.Service
}

// readCluster reads the cluster. It reads nothing from the cloud.
func (o *clusterOptions) readCluster(ctx context.Context) (*clusterState, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	s := &clusterState{}
	var err error
	if s.kubernetes, err = o.openKubernetes(); err != nil {
		return nil, err
	}
	if s.config, s.cloud, err = openCloud(o.cloudConfig, s.kubernetes); err != nil {
		return nil, err
	}
	return s, s.read(ctx)
}

func (o *clusterOptions) openKubernetes() (kubernetes.Interface, error) {
	if o.connect != nil {
		return o.connect(o.kubeconfig)
	}
	return openCluster(o.kubeconfig)
}

// read loads the current state of the cluster.
func (s *clusterState) read(ctx context.Context) (err error) {
	if s.uid, err = clusterUID(ctx, s.kubernetes); err != nil {
		return err
	}
	nodes, err := s.kubernetes.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	for i := range nodes.Items {
		s.nodes = append(s.nodes, &nodes.Items[i])
	}
	s.services, err = listServices(ctx, s.kubernetes)
	return err
}

// listServices returns the Services of all namespaces. Without a resource version the answer is never an old one.
func listServices(ctx context.Context, client kubernetes.Interface) ([]*v1.Service, error) {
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

// withoutLogs disables log output, which does not belong into the output of a command.
func withoutLogs(ctx context.Context) context.Context { return klog.NewContext(ctx, logr.Discard()) }
