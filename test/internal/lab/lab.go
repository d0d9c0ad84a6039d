//go:build linux

// Package lab is a small data centre within one computer, for tests and for
// trying things out: an OpenStack, its tenant network with a router that forwards
// real packets, a Kubernetes control plane, and machines with real kubelets. It
// runs within namespaces of its own (Enclose), so that it touches no other network
// than the one it makes.
package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"k8s.io/client-go/kubernetes"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/hosts"
	"underlay/test/internal/machine"
	"underlay/test/internal/reexec"
	"underlay/test/internal/tenant"
)

// NodeGrace is how long a machine may be silent before its node is not ready.
const NodeGrace = 10 * time.Second

// closeTimeout is how long the end of a lab may take.
const closeTimeout = 3 * time.Minute

// Options describe a lab.
type Options struct {
	// Dir is the folder of the enclosure.
	Dir string
	// Name tells labs apart that follow each other in one enclosure: the folder in
	// Dir with a lab's state.
	Name string
	// Root is the top of the source tree: the manifests are used as they are there.
	Root string
	// Binaries are the programs of Kubernetes, see Programs.
	Binaries kube.Binaries
	// ControllerImage and ProbeImage are archives.
	ControllerImage, ProbeImage string
	// Account is in a real cloud on this computer; nil starts a simulated one.
	Account *tenant.Account
	// Relays lead to the real cloud; see OpenRealCloud.
	Relays map[string]string
	// HasOctavia says that the real cloud has Octavia.
	HasOctavia bool
	// Servers is where a real cloud that moves packets itself has a file for each of its
	// servers, and one for the computer outside, with the id of a process in its network
	// namespace. "": the lab moves the packets.
	Servers string
	// CloudRoot is the folder that the services of such a cloud see as /.
	CloudRoot string
	// Hosts is where such a cloud has its hosts, if it moves packets with Neutron's own agents.
	// Router is then the kind of the tenant's router; "" is a legacy one.
	Hosts  string
	Router hosts.Kind
	// Balancers gives the lab an outside, floating IPs, load balancers and security
	// groups that are enforced. The cloud must have Octavia.
	Balancers bool
	// Devices is where a real cloud with Cinder keeps the links to the disks of its
	// servers: SERVER/by-id/virtio-VOLUME. "" when it makes no block devices.
	Devices string
	// Disks gives machines the volumes that Nova says they have, as block devices,
	// and a metadata service. The cloud must make block devices.
	Disks bool
	// DriverImage is an archive with the CSI driver.
	DriverImage string
	// Zones are the availability zones of a simulated cloud, the default first; nil gives it one.
	Zones []string
	// RealAmphorae makes load balancers on a cloud with OVN use the provider amphora, which must serve there.
	RealAmphorae bool
	// ClusterDNS makes pods ask this process for names, at port 53 of the API server's address.
	ClusterDNS bool
	// CoreDNS makes pods ask the Service at CoreDNSAddress, and gives them their node's name servers as kubeadm does.
	CoreDNS bool
	// SecondSubnet attaches another network to the router. The cloud must move packets.
	SecondSubnet bool
	// NoPodCIDRs gives nodes no pod CIDRs.
	NoPodCIDRs bool
	// NodeGrace replaces the constant of that name, unless it is 0.
	NodeGrace time.Duration
}

// Programs of Kubernetes that a lab needs.
var Programs = []string{
	kube.Etcd, kube.APIServer, kube.ControllerManager, kube.Scheduler, kube.Kubectl, kube.Kubelet, kube.Proxy,
}

// Lab is a running data centre.
type Lab struct {
	opts    Options
	Cluster *kube.ControlPlane
	Client  kubernetes.Interface
	// Cloud is OpenStack as the tenant sees it, and Network the tenant's network there.
	Cloud   *tenant.Client
	Account tenant.Account
	Network tenant.Network
	// Hosts is the cloud as its operator sees it; nil but with Options.OnAgents.
	Hosts *hosts.Hosts

	second tenant.Network // of Options.SecondSubnet

	server      *http.Server  // of the simulated cloud
	loopbackURL string        // its Keystone, from here
	address     netip.Addr    // of this process, where Kubernetes answers
	ownServer   string        // by which it is in the tenant network; "" when it is not
	router      *kube.Process // nil where the cloud moves packets
	balancing   *balancing    // nil without load balancers, but where the cloud moves packets
	disks       *disks        // nil without volumes

	interrupt      <-chan struct{}
	releaseSignals context.CancelFunc

	mu       sync.Mutex
	machines []*Machine
}

// Start starts all but the machines. On an error nothing keeps running.
func Start(ctx context.Context, opts Options) (*Lab, error) {
	l := &Lab{opts: opts}
	l.catchSignals(ctx)
	if err := l.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start the lab: %w", err), l.Close(ctx))
	}
	return l, nil
}

func (l *Lab) start(ctx context.Context) error {
	if err := os.MkdirAll(l.path("log"), 0o755); err != nil {
		return err
	}
	if err := l.openNetwork(ctx); err != nil {
		return err
	}
	connect := l.startRouter
	if l.opts.MovesPackets() {
		connect = l.joinTenant
	}
	if err := connect(ctx); err != nil {
		return err
	}
	if err := l.startBalancing(ctx); err != nil {
		return err
	}
	if err := l.startDisks(ctx); err != nil {
		return err
	}
	return l.startCluster(ctx)
}

// openNetwork opens the cloud and makes the tenant's network in it.
func (l *Lab) openNetwork(ctx context.Context) error {
	if err := l.openCloud(ctx); err != nil {
		return err
	}
	routerID, err := l.openHosts(ctx)
	if err != nil {
		return err
	}
	if l.Network, err = l.Cloud.MakeNetworkOn(ctx, "kubernetes", nodeSubnet, routerID); err != nil {
		return err
	}
	if l.opts.SecondSubnet {
		if l.second, err = l.Cloud.MakeNetworkOn(ctx, "kubernetes-2", secondSubnet, l.Network.RouterID); err != nil {
			return err
		}
	}
	if err := l.openDoor(ctx); err != nil {
		return err
	}
	return l.enableOnAgents(ctx)
}

// startRouter starts the router that serves the network, where the cloud has none that
// moves packets.
func (l *Lab) startRouter(ctx context.Context) error {
	l.address = apiAddress.Addr()
	spec := routerSpec{Account: l.Account, Relays: l.opts.Relays, RouterID: l.Network.RouterID, NetworkID: l.Network.ID}
	if l.balancing != nil {
		spec.Outside = doorName
	}
	var err error
	if l.router, err = reexec.Start(ctx, reexec.Child{
		Task: routerTask, Name: "router", Dir: l.path("log"), Spec: spec,
		Namespaces: syscall.CLONE_NEWNET,
	}); err != nil {
		return err
	}
	interior, err := l.Cloud.RouterPort(ctx, l.Network)
	if err != nil {
		return err
	}
	return cableRouter(ctx, l.router.PID(), interior)
}

func (l *Lab) startCluster(ctx context.Context) error {
	cluster, err := kube.Start(ctx, kube.Options{
		Dir: l.path("cluster"), Binaries: l.opts.Binaries, Address: l.address, Scheduler: true,
		NodeGrace: cmp.Or(l.opts.NodeGrace, NodeGrace), NoPodCIDRs: l.opts.NoPodCIDRs,
	})
	if err != nil {
		return err
	}
	l.Cluster = cluster
	config, err := cluster.RESTConfig()
	if err != nil {
		return err
	}
	l.Client, err = kubernetes.NewForConfig(config)
	return err
}

// Close ends everything. It may be called again.
func (l *Lab) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	defer l.releaseSignals()
	groups, err := l.nodeGroups(ctx)
	problems := []error{err}
	for _, m := range l.Machines() {
		problems = append(problems, l.Remove(ctx, m))
	}
	if l.Cluster != nil {
		problems = append(problems, l.Cluster.Stop())
		l.Cluster = nil
	}
	problems = append(problems, l.stopBalancing(ctx), l.leaveTenant(ctx), l.closeGroups(ctx, groups))
	if l.router != nil {
		l.router.Kill()
		l.router = nil
		problems = append(problems, uncableRouter(ctx))
	}
	problems = append(problems, l.stopDisks(ctx))
	if l.Cloud != nil {
		problems = append(problems, l.Cloud.DetachAndRemove(ctx, l.second), l.Cloud.RemoveNetwork(ctx, l.Network))
		l.Cloud = nil
	}
	if l.server != nil {
		problems = append(problems, l.server.Close())
		l.server = nil
	}
	problems = append(problems, l.closeDisks())
	return errors.Join(problems...)
}

// Address is where the API server answers within the lab.
func (l *Lab) Address() string { return strings.TrimPrefix(l.Cluster.URL(), "https://") }

// path is a file or folder of this lab's state.
func (l *Lab) path(name string) string { return filepath.Join(l.opts.Dir, l.opts.Name, name) }

// machineTask is the task of a machine's first process.
const machineTask = machine.Task

func runMachine(ctx context.Context, spec []byte) error { return machine.Run(ctx, spec) }
