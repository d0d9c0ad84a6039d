// Package cluster runs a whole cluster on one machine: a real Kubernetes control plane, a simulated
// or real OpenStack, and the controller manager between them. The demo and the end-to-end tests use
// it.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/kubernetes"

	kube "underlay/sandbox/kubernetes"
	"underlay/sandbox/localport"
	simulator "underlay/sandbox/openstack"
)

// Names in the simulated cloud.
const (
	NetworkName = "kubernetes-net"
	RouterName  = "kubernetes-router"
)

// DefaultSubnet is that of the nodes, unless Options has others.
const DefaultSubnet = "192.168.11.0/24"

// Options configure a Cluster.
type Options struct {
	// Dir is the state folder; made when missing, never removed here. Required.
	Dir string
	// Binaries run the control plane. Not needed with Kubeconfig, nor before StartCluster; see Use.
	Binaries kube.Binaries
	// Kubeconfig names a cluster of the user's own, which takes the control
	// plane's place. It must allocate pod CIDRs from ClusterCIDRs and must have
	// no nodes: the simulated cloud knows nothing of them.
	Kubeconfig string
	// Controller is the path of openstack-cloud-controller-manager. Needed by StartController; see Use.
	Controller string
	// Listen is the simulated cloud's address; default 127.0.0.1 and a free port.
	Listen string
	// Cloud is what the simulated cloud is like.
	Cloud simulator.Options
	// OpenStack is a cloud of the caller's own, which takes the simulator's place.
	OpenStack OpenStack
	// ClusterCIDRs is where pod CIDRs come from; default 10.244.0.0/16.
	ClusterCIDRs []netip.Prefix
	// Subnets are those of the nodes' network, all attached to the router;
	// default DefaultSubnet.
	Subnets []string
	// ExternalSubnet is where the simulated cloud has floating IPs; default 172.24.4.0/24.
	ExternalSubnet string
	// NodeGrace is how long a node may be silent; see kube.Options.
	NodeGrace time.Duration
	// Heartbeat is the time between two heartbeats of a node; see kube.NodeSpec.
	Heartbeat time.Duration
	// Audit is a file of the API server's; see kube.Options.
	Audit string
	// ControllerQPS is a limit of kube-controller-manager; see kube.Options.
	ControllerQPS int
}

// Cluster is a running cluster with its cloud.
type Cluster struct {
	opts Options
	// Cloud is the simulator; nil with a cloud of the caller's own, as is what
	// else is said of the simulated cloud.
	Cloud  *simulator.Cloud
	Client kubernetes.Interface
	// URL is where the simulated cloud answers; "/" is its live page.
	URL string
	// NetworkID, SubnetIDs and RouterID are in the simulated cloud.
	NetworkID string
	SubnetIDs []string
	RouterID  string

	openstack OpenStack
	cluster   *kube.ControlPlane // nil with a cluster of the user's own
	server    *http.Server       // of the simulator

	mu      sync.Mutex
	members []*Member
	foreign []Route // by hand; see AddForeignRoute
	// owners are the nodes' names by pod CIDR, of those that have left too.
	owners      map[string]string
	machines    map[string]string // names by address; see NodeAt
	controllers []*Controller
	traffic     *traffic // see Carry
}

// OpenCloud starts the simulated cloud with one network on one router, unless Options.OpenStack is
// set. It writes cloud.conf, and clouds.yaml for the simulated cloud, into the state directory.
// StartCluster starts Kubernetes. Close stops everything that was started, also after an error.
func OpenCloud(ctx context.Context, opts Options) (*Cluster, error) {
	if len(opts.ClusterCIDRs) == 0 {
		opts.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}
	}
	if len(opts.Subnets) == 0 {
		opts.Subnets = []string{DefaultSubnet}
	}
	if opts.ExternalSubnet == "" {
		opts.ExternalSubnet = "172.24.4.0/24"
	}
	if opts.Cloud.Name == "" {
		opts.Cloud.Name = "simulator"
	}
	if opts.Listen == "" {
		port, err := localport.Reserve(ctx) // OpenAPI may need it again
		if err != nil {
			return nil, fmt.Errorf("open the sandbox: %w", err)
		}
		opts.Listen = port.Loopback()
	}
	dir, err := filepath.Abs(opts.Dir)
	if err != nil {
		return nil, fmt.Errorf("open the sandbox: %w", err)
	}
	opts.Dir = dir
	if err := os.MkdirAll(filepath.Join(dir, "log"), 0o755); err != nil {
		return nil, fmt.Errorf("open the sandbox: %w", err)
	}
	p := &Cluster{opts: opts, openstack: opts.OpenStack, owners: map[string]string{}, machines: map[string]string{}}
	if p.openstack == nil {
		if err := p.simulate(ctx); err != nil {
			return nil, err
		}
	}
	if err := p.WriteCloudConf(p.CloudConf()); err != nil {
		return nil, errors.Join(err, p.Close(ctx))
	}
	return p, nil
}

// simulate starts the simulated cloud.
func (cl *Cluster) simulate(ctx context.Context) error {
	cl.Cloud = simulator.New(cl.opts.Cloud)
	if err := cl.OpenAPI(ctx, cl.opts.Listen); err != nil {
		return err
	}
	cloud := simulated{cl}
	cloud.build()
	cl.openstack = cloud
	if err := os.WriteFile(cl.CloudsYAMLPath(), []byte(cl.Cloud.CloudsYAML(cl.URL)), 0o600); err != nil {
		return errors.Join(fmt.Errorf("write clouds.yaml: %w", err), cl.Close(ctx))
	}
	return nil
}

// OpenAPI has the cloud answer at an address, such as its old one after CloseAPI.
func (cl *Cluster) OpenAPI(ctx context.Context, address string) error {
	listener, err := kube.Listen(ctx, address)
	if err != nil {
		return fmt.Errorf("serve the simulated cloud: %w", err)
	}
	cl.URL = "http://" + listener.Addr().String()
	server := &http.Server{Handler: cl.Cloud, ReadHeaderTimeout: 10 * time.Second}
	cl.server = server
	go func() { _ = server.Serve(listener) }() // it ends with CloseAPI, and with nothing else
	return nil
}

// CloseAPI makes the cloud unreachable: connections are refused and broken. It
// returns the address for OpenAPI.
func (cl *Cluster) CloseAPI() (address string, err error) {
	return strings.TrimPrefix(cl.URL, "http://"), cl.server.Close()
}

// Use names programs that were not there yet when the cloud was opened.
func (cl *Cluster) Use(controller string, binaries kube.Binaries) {
	cl.opts.Controller, cl.opts.Binaries = controller, binaries
}

// StartCluster starts the control plane, or opens the user's own cluster.
func (cl *Cluster) StartCluster(ctx context.Context) error {
	if cl.opts.Kubeconfig == "" {
		cluster, err := kube.Start(ctx, kube.Options{
			Dir: cl.opts.Dir, Binaries: cl.opts.Binaries,
			ClusterCIDRs: cl.opts.ClusterCIDRs, NodeGrace: cl.opts.NodeGrace, Audit: cl.opts.Audit, ControllerQPS: cl.opts.ControllerQPS,
		})
		if err != nil {
			return err
		}
		cl.cluster = cluster
	}
	config, err := kube.RESTConfig(cl.Kubeconfig())
	if err != nil {
		return err
	}
	if cl.Client, err = kubernetes.NewForConfig(config); err != nil {
		return fmt.Errorf("make the Kubernetes client: %w", err)
	}
	if cl.cluster == nil {
		return cl.refuseForeignNodes(ctx)
	}
	return nil
}

// ControlPlane is the control plane; nil with a cluster of the user's own.
func (cl *Cluster) ControlPlane() *kube.ControlPlane { return cl.cluster }

// Kubeconfig is the path of the administrator's kubeconfig.
func (cl *Cluster) Kubeconfig() string {
	if cl.opts.Kubeconfig != "" {
		return cl.opts.Kubeconfig
	}
	return cl.cluster.Kubeconfig()
}

// CloudConf returns a valid cloud.conf for this cluster.
func (cl *Cluster) CloudConf() string { return cl.openstack.CloudConf() }

// CloudConfPath is where the controllers read their cloud.conf.
func (cl *Cluster) CloudConfPath() string { return filepath.Join(cl.opts.Dir, "cloud.conf") }

// CloudsYAMLPath is a clouds.yaml for OpenStack's own client.
func (cl *Cluster) CloudsYAMLPath() string { return filepath.Join(cl.opts.Dir, "clouds.yaml") }

// CloudName is the cloud's name in clouds.yaml.
func (cl *Cluster) CloudName() string { return cl.opts.Cloud.Name }

// LogDir is the folder of all components' logs.
func (cl *Cluster) LogDir() string { return filepath.Join(cl.opts.Dir, "log") }

// WriteCloudConf replaces cloud.conf at once, as a mounted Secret is replaced.
func (cl *Cluster) WriteCloudConf(text string) error {
	temporary := cl.CloudConfPath() + ".new"
	if err := os.WriteFile(temporary, []byte(text), 0o600); err != nil {
		return fmt.Errorf("write cloud.conf: %w", err)
	}
	if err := os.Rename(temporary, cl.CloudConfPath()); err != nil {
		return fmt.Errorf("write cloud.conf: %w", err)
	}
	return nil
}

// StopNodes ends the heartbeats of all nodes.
func (cl *Cluster) StopNodes() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, member := range cl.members {
		member.Node.Stop()
	}
}

// StopCluster ends the control plane. A cluster of the user's own keeps
// running and loses the Nodes that were made here.
func (cl *Cluster) StopCluster(ctx context.Context) error {
	switch {
	case cl.cluster != nil:
		err := cl.cluster.Stop()
		cl.cluster = nil
		return err
	case cl.opts.Kubeconfig != "" && cl.Client != nil:
		client := cl.Client
		cl.Client = nil
		return deleteNodes(ctx, client)
	}
	return nil
}

// Close ends everything that still runs, in order: nodes, controllers, cluster,
// cloud. It may be called at any time, and again, and does not end with the
// context.
func (cl *Cluster) Close(ctx context.Context) error {
	cl.StopNodes()
	cl.mu.Lock()
	carried := cl.traffic
	cl.traffic = nil
	cl.mu.Unlock()
	if carried != nil {
		carried.close()
	}
	var problems []error
	for _, controller := range cl.Controllers() {
		if controller.Running() {
			problems = append(problems, controller.Stop(StopGrace))
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), StopGrace)
	defer cancel()
	problems = append(problems, cl.StopCluster(ctx))
	if cl.server != nil {
		problems = append(problems, cl.server.Close())
	}
	return errors.Join(problems...)
}
