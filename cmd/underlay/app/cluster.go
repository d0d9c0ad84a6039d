package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// clusterOptions are the flags of the commands that read a running cluster.
type clusterOptions struct {
	kubeconfig, context, namespace string
	cloudConfig, osCloud, manager  string
	clusterName, output            string
	clusterCIDR                    []string
	ranges                         []netip.Prefix
	routes, routesOff              bool
	// patience is how long status and plan wait for an answer; 0 means the default.
	patience time.Duration
	// flagsOnly: nothing is taken from the controller manager or the environment in place of a flag.
	flagsOnly bool
	// cmd tells which flags were given, and has the streams. It may be nil.
	cmd *cobra.Command
	// connect opens the cluster. If it is nil, the kubeconfig is used.
	connect func(kubeconfig string) (kubernetes.Interface, error)
}

// flags adds the flags that say where cluster and cloud are, and --output.
func (o *clusterOptions) flags(cmd *cobra.Command) {
	o.kubeFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "A cloud.conf, or - for standard input. Default: that of the controller manager, else OS_CLOUD or an openrc.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "Use the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.manager, "controller-manager", "", "The controller manager to read, as NAMESPACE/NAME, if the cluster has several.")
	flags.StringVar(&o.clusterName, "cluster-name", locate.DefaultClusterName, "The controller manager's --cluster-name, instead of the one that it runs with.")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "The controller manager's --cluster-cidr, instead of the one that it runs with.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
}

// kubeFlags adds the flags that say where the cluster is.
func (o *clusterOptions) kubeFlags(cmd *cobra.Command) {
	o.cmd = cmd
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Path of the kubeconfig file. Default: the same as kubectl.")
	flags.StringVar(&o.context, "context", "", "The context of the kubeconfig. Default: its current one.")
	flags.StringVarP(&o.namespace, "namespace", "n", "", "The namespace. Default: that of the kubeconfig's context.")
}

func (o *clusterOptions) check() (err error) {
	o.ranges, err = parseCIDRs(o.clusterCIDR)
	return errors.Join(err, checkFormat(o.output))
}

// given returns the flags that the user has set.
func (o *clusterOptions) given() locate.Flags {
	flags := locate.Flags{CloudConfig: o.cloudConfig, OSCloud: o.osCloud, Manager: o.manager, ClusterCIDRs: o.ranges, Only: o.flagsOnly}
	if o.cmd == nil || o.cmd.Flags().Changed("cluster-name") {
		flags.ClusterName = o.clusterName
	}
	if o.routes || o.routesOff {
		flags.ConfigureRoutes = new(!o.routesOff)
	}
	return flags
}

// repeatFlags returns the flags with which another command finds the same cluster and cloud, each after a space.
func (o *clusterOptions) repeatFlags() string {
	var all string
	for _, flag := range [][2]string{
		{"cloud-config", o.cloudConfig}, {"kubeconfig", o.kubeconfig}, {"context", o.context}, {"os-cloud", o.osCloud}, {"controller-manager", o.manager},
	} {
		if flag[1] != "" {
			all += " --" + flag[0] + " " + text.Quote(flag[1])
		}
	}
	if o.cmd != nil && o.cmd.Flags().Changed("cluster-name") {
		all += " --cluster-name " + text.Quote(o.clusterName)
	}
	return all
}

// streams returns the standard input and the standard error of the command.
func (o *clusterOptions) streams() (io.Reader, io.Writer) {
	if o.cmd == nil {
		return os.Stdin, io.Discard
	}
	return o.cmd.InOrStdin(), o.cmd.ErrOrStderr()
}

func (o *clusterOptions) machine() locate.Machine {
	stdin, _ := o.streams()
	return locate.ThisMachine(stdin)
}

// clusterState is a running cluster with clients for it and its cloud.
type clusterState struct {
	kubernetes kubernetes.Interface
	rest       *rest.Config
	// namespace is that of -n, else that of the context, else "default".
	namespace string
	// setup has the cluster's name and CIDRs, and the workloads.
	setup *locate.Setup
	// config and cloud are those of the controller manager; storage has the credentials of the CSI driver.
	config  *config.Config
	cloud   *openstack.Client
	storage *storage.Client

	// noLogin is why Keystone gave no token, if that was tried.
	noLogin error

	// The snapshot that read takes.
	uid      string
	nodes    []*v1.Node
	services []*v1.Service
}

// open finds the cluster and its cloud, and prints to standard error what it took from where. It reads nothing from the
// cloud. Afterwards o.clusterName and o.ranges are those in effect.
func (o *clusterOptions) open(ctx context.Context) (*clusterState, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	k, err := o.openKube()
	if err != nil {
		return nil, err
	}
	_, stderr := o.streams()
	ctx, cancel := context.WithTimeout(ctx, clusterResponseTimeout)
	defer cancel()
	setup, err := locate.Find(ctx, k.client, o.given(), o.machine())
	if err != nil {
		return nil, err
	}
	newPage(stderr).hang(stderr, "", setup.Sources(k.context))
	o.clusterName, o.ranges = setup.ClusterName, setup.ClusterCIDRs
	s := &clusterState{kubernetes: k.client, rest: k.rest, namespace: k.namespace}
	s.use(setup)
	return s, nil
}

func (s *clusterState) use(setup *locate.Setup) {
	s.setup, s.config, s.cloud = setup, setup.Cloud.Config, setup.Cloud.Client
	s.storage = openStorage(setup.Volumes.Config, setup.Volumes.Client)
}

// readCluster opens the cluster and reads its ID, nodes and Services.
func (o *clusterOptions) readCluster(ctx context.Context) (*clusterState, error) {
	s, err := o.open(ctx)
	if err != nil {
		return nil, err
	}
	return s, s.read(ctx)
}

func (o *clusterOptions) openKube() (*kubeClient, error) {
	if o.connect == nil {
		return openKube(o.kubeconfig, o.context, o.namespace)
	}
	client, err := o.connect(o.kubeconfig)
	return &kubeClient{client: client, context: o.context, namespace: cmp.Or(o.namespace, metav1.NamespaceDefault)}, err
}

func (o *clusterOptions) openKubernetes() (kubernetes.Interface, error) {
	k, err := o.openKube()
	if err != nil {
		return nil, err
	}
	return k.client, nil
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
