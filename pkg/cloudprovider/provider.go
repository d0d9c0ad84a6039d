package cloudprovider

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"
	routecontroller "k8s.io/cloud-provider/controllers/route"
	"k8s.io/klog/v2"

	"underlay/internal/poll"
	"underlay/internal/telemetry"
	"underlay/pkg/cloudprovider/lease"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/instances/nodemetrics"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/secrets"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// Name is the provider's name: --cloud-provider, and the scheme of provider IDs.
const Name = "openstack"

// ledgerTimeout bounds the read of the ledger that startup waits for.
const ledgerTimeout = 30 * time.Second

// The accounts of Kubernetes' own controllers, for each of which Kubernetes defines rights.
const (
	nodeController    = "node-controller"
	routeController   = "route-controller"
	serviceController = "service-controller"
)

// Options are the settings of a Provider. The zero value is valid.
type Options struct {
	// As returns the client that writes on behalf of a controller: node conditions and taints, the route ledger, the
	// annotations and status of Services. If As is nil, one client is used for all of them.
	As     func(controller string) kubernetes.Interface
	Routes RouteFlags
	// ClusterName is --cluster-name, a part of the names of load balancers.
	ClusterName string
	// ServiceWorkers is --concurrent-service-syncs; 0 is its default.
	ServiceWorkers int
	// RegionalProviderID makes provider IDs openstack://REGION/UUID.
	RegionalProviderID bool
	// DeletionBrake is the share of all nodes, in percent, above which nodes
	// whose servers are missing are kept; 0 turns the brake off.
	DeletionBrake int
	// FailoverGracePeriod is --node-failover-grace-period.
	FailoverGracePeriod time.Duration
	// MonitorPeriod is --node-monitor-period.
	MonitorPeriod time.Duration
	// Lease is this process's hold on the leader lease, if leader election is on.
	Lease *lease.Holder
	// AsLeader, if not nil, runs while this process leads. Stop ends its context, and waits for it.
	AsLeader func(context.Context)
}

// Provider implements cloudprovider.Interface. Create it with New on every replica; only the leader's Initialize is
// called.
type Provider struct {
	options    Options
	config     *config.Config
	client     *openstack.Client
	kubernetes kubernetes.Interface
	events     record.EventRecorder
	decision   routeDecision
	nodes      atomic.Pointer[corelisters.NodeLister]
	services   atomic.Pointer[serviceCache]
	instances  *instances.Instances
	routes     *routes.Controller       // nil: routes are off
	gate       *routes.Gate             // nil: routes are off
	balancers  *loadbalancer.Controller // nil: load balancers are off
	endpoints  *endpoints.Watch         // nil: load balancers are off
	secrets    *secrets.Watch           // the Secrets that Services name
	drain      *drain
	running    sync.WaitGroup // background work of Initialize

	// A process may be told to stop just as it becomes the leader.
	starting sync.Mutex
	cancel   context.CancelFunc // nil: never became the leader
	stopped  bool
}

var (
	_ cloudprovider.Interface    = (*Provider)(nil)
	_ cloudprovider.InformerUser = (*Provider)(nil)
)

// New returns a Provider without using the network. It fails only on invalid flags. The provider runs the background
// work of client.
func New(cfg *config.Config, client *openstack.Client, kube kubernetes.Interface, events record.EventRecorder, options Options) (*Provider, error) {
	if options.Routes.AllowsClusterCIDR() {
		effective := *cfg
		effective.Route = cfg.Route.WithClusterCIDRAllowed()
		cfg = &effective
	}
	decision, err := decideRoutes(options.Routes, cfg.Route)
	if err != nil {
		return nil, err
	}
	if options.As == nil {
		options.As = func(string) kubernetes.Interface { return kube }
	}
	telemetry.RegisterWarnings(instances.Events, routes.Events, []telemetry.Event{routes.CreateFailed}, signals.Events)
	p := &Provider{options: options, config: cfg, client: client, kubernetes: kube, events: events, decision: decision, drain: newDrain()}
	p.instances = instances.New(nodesClient{client}, p.listNodes, nodeWriter{options.As(nodeController).CoreV1().Nodes()}, events, instances.Options{
		Networking:          cfg.Networking,
		Region:              cfg.Global.Region,
		RegionalProviderID:  options.RegionalProviderID,
		BrakePercent:        options.DeletionBrake,
		MonitorPeriod:       options.MonitorPeriod,
		FailoverGracePeriod: options.FailoverGracePeriod,
	})
	if len(decision.CIDRs) > 0 {
		p.gate = routes.NewGate(options.As(nodeController))
		routeOptions := routes.OptionsFor(cfg, decision.CIDRs)
		routeOptions.Gate, routeOptions.ClusterID = p.gate, identityOf(kube)
		p.routes = routes.New(nodesClient{client}, p.listNodes, routes.NewConfigMapLedger(options.As(routeController)), events, routeOptions)
	}
	if p.endpoints, err = p.watchPods(); err != nil {
		return nil, err
	}
	p.secrets = secrets.New(kube, func(namespace, name string) { p.balancers.SecretChanged(namespace, name) })
	p.balancers = p.newBalancers()
	client.SetPortScope(p.portScope)
	return p, nil
}

// Initialize starts the background work of the leader. It returns at once and
// never waits for the cloud.
func (p *Provider) Initialize(_ cloudprovider.ControllerClientBuilder, stop <-chan struct{}) {
	p.starting.Lock()
	defer p.starting.Unlock()
	if p.stopped {
		return
	}
	ctx, cancel := context.WithCancel(wait.ContextForChannel(stop))
	p.cancel = cancel
	log := klog.FromContext(ctx)
	p.disableRoutesOnOverlay(ctx)
	p.logRouteSetup(log)
	p.logBalancerSetup(log)
	p.running.Go(func() { p.client.Run(ctx) })
	p.running.Go(func() { p.instances.Run(ctx) })
	if p.options.AsLeader != nil {
		p.running.Go(func() { p.options.AsLeader(ctx) })
	}
	if p.routes != nil {
		p.running.Go(func() { p.routes.Run(ctx) })
	} else {
		p.running.Go(func() { p.warnIfRoutesTurnedOff(ctx) })
	}
	if p.balancers != nil {
		p.running.Go(func() { p.balancers.Run(ctx) })
		p.running.Go(func() { p.secrets.Run(ctx) })
	}
	if p.endpoints != nil {
		p.running.Go(func() { p.endpoints.Run(ctx) })
	}
	if p.options.Lease != nil {
		if err := p.options.Lease.Observe(ctx); err != nil {
			log.Error(err, "The leader lease will expire instead of being released on shutdown")
		}
	}
}

// warnIfRoutesTurnedOff records events while the cluster depends on routes or address pairs that are no longer managed.
func (p *Provider) warnIfRoutesTurnedOff(ctx context.Context) {
	if !p.options.Routes.ConfigureCloudRoutes && !p.config.Route.AllowClusterCIDR {
		return // the user has turned them off on purpose
	}
	off := routes.TurnedOff{
		Ledger: routes.NewConfigMapLedger(p.kubernetes), Nodes: p.listNodes, Ports: p.client.ClusterPorts,
		RangeMissing: p.decision.RangeMissing,
	}
	if p.decision.SettingMissing {
		off.MissingSetting = p.decision.Reason
	}
	off.Run(ctx, p.events)
}

// disableRoutesOnOverlay turns routes off if the configuration does not say whether they are wanted and the cluster
// shows no sign of previous use: routes in the ledger or, if the ledger cannot be stored, nodes whose network a route
// controller has marked available. Without routes, pods cannot be load balancer members either. Routes, InstancesV2 and
// LoadBalancer have not been called yet, because the framework calls Initialize first.
func (p *Provider) disableRoutesOnOverlay(ctx context.Context) {
	if !p.decision.OnlyIfOurs {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	ledger := routes.NewConfigMapLedger(p.kubernetes)
	written, err := ledger.Load(ctx)
	for err != nil && poll.Sleep(ctx, time.Second) == nil {
		written, err = ledger.Load(ctx)
	}
	if len(routes.WithoutClusterPairs(written)) > 0 || p.nodesHadRoutes(ctx) {
		return
	}
	if err != nil {
		klog.FromContext(ctx).Info("Cannot read the route ledger; treating it as empty", "err", err)
	}
	p.routes, p.gate = nil, nil
	p.decision = routeDecision{
		Reason:     "--allocate-node-cidrs and --configure-cloud-routes are set, which distributions do for any pod network, but cloud.conf names no router; set router-id in [Route] to turn pod routes on",
		Surprising: p.config.Route.Present,
	}
	p.balancers = p.newBalancers()
}

func (p *Provider) nodesHadRoutes(ctx context.Context) bool {
	nodes, err := p.kubernetes.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 500})
	return err == nil && slices.ContainsFunc(nodes.Items, func(node v1.Node) bool { return routes.HadRoute(&node) })
}

func (p *Provider) logBalancerSetup(log klog.Logger) {
	if p.balancers == nil {
		log.Info("Load balancers are off", "reason", "cloud.conf has enabled=false in [LoadBalancer]")
		return
	}
	log.Info("Load balancers are on", "provider", p.config.LoadBalancer.LBProvider)
}

func (p *Provider) logRouteSetup(log klog.Logger) {
	switch {
	case p.routes != nil && p.config.Route.AllowClusterCIDR:
		log.Info("Allowing the cluster CIDRs on the ports of all nodes; the network plugin routes between the nodes", "clusterCIDRs", p.decision.CIDRs)
	case p.routes != nil && p.config.Route.AddressPairsOnly:
		log.Info("Managing only the allowed address pairs of node ports; the network plugin routes between the nodes", "clusterCIDRs", p.decision.CIDRs)
	case p.routes != nil:
		log.Info("Pod routes are on", "clusterCIDRs", p.decision.CIDRs, "router", p.config.Route.RouterID)
	case p.decision.Surprising:
		klog.Warningf("Pod routes are off: %s", p.decision.Reason) // contextual logging has no warnings
	default:
		log.Info("Pod routes are off", "reason", p.decision.Reason)
	}
}

// Stop ends the background work, refuses further writes, waits for those in progress, and then releases the leader
// lease. The process must exit right after.
func (p *Provider) Stop(ctx context.Context) error {
	p.starting.Lock()
	cancel := p.cancel
	p.stopped = true
	p.starting.Unlock()
	if cancel == nil {
		return nil // never became the leader
	}
	cancel()
	if err := p.drain.stop(ctx); err != nil {
		return fmt.Errorf("wait for writes in progress: %w", err)
	}
	if err := p.awaitBackground(ctx); err != nil {
		return fmt.Errorf("wait for background tasks: %w", err)
	}
	if p.options.Lease == nil {
		return nil
	}
	switch err := p.options.Lease.Release(ctx); {
	case errors.Is(err, lease.ErrNotHeld):
		return nil
	case err != nil:
		return fmt.Errorf("release leader lease: %w", err)
	}
	klog.FromContext(ctx).Info("Leader lease released")
	return nil
}

// awaitBackground waits until the background work of Initialize has ended, or ctx ends.
func (p *Provider) awaitBackground(ctx context.Context) error {
	ended := make(chan struct{})
	go func() {
		p.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// SetInformers keeps the listers; informers start after it returns, so
// nothing here waits for them.
func (p *Provider) SetInformers(factory informers.SharedInformerFactory) {
	lister := factory.Core().V1().Nodes().Lister()
	p.nodes.Store(&lister)
	nodes := factory.Core().V1().Nodes().Informer()
	if _, err := nodes.AddEventHandler(nodemetrics.Handler()); err != nil {
		klog.Background().Error(err, "Cannot watch nodes; the metrics will not show uninitialized nodes")
	}
	if p.routes != nil {
		if _, err := nodes.AddEventHandler(p.routes.NodeHandler()); err != nil {
			klog.Background().Error(err, "Cannot watch nodes; new nodes get their routes at the next periodic reconcile")
		}
	}
	if p.balancers == nil {
		return
	}
	services := factory.Core().V1().Services()
	p.services.Store(&serviceCache{lister: services.Lister(), hasSynced: services.Informer().HasSynced})
	if _, err := nodes.AddEventHandler(p.balancers.NodeHandler()); err != nil {
		klog.Background().Error(err, "Cannot watch nodes; load balancers notice their changes at the next periodic check")
	}
	if _, err := services.Informer().AddEventHandler(p.balancers.ServiceHandler()); err != nil {
		klog.Background().Error(err, "Cannot watch Services; those without a finalizer are cleaned up at the next periodic check")
	}
}

// listNodes returns the nodes of the informer, none before SetInformers.
func (p *Provider) listNodes() []*v1.Node {
	lister := p.nodes.Load()
	if lister == nil {
		return nil
	}
	nodes, err := (*lister).List(labels.Everything())
	if err != nil {
		klog.Background().Error(err, "Cannot list nodes from the informer cache")
		return nil
	}
	return nodes
}

// InstancesV2 serves Nodes.
func (p *Provider) InstancesV2() (cloudprovider.InstancesV2, bool) {
	switch {
	case p.routes == nil:
		return p.instances, true
	case p.config.Route.AllowClusterCIDR:
		return preparedInstances{InstancesV2: p.instances, routes: p.routes}, true
	}
	return gatedInstances{InstancesV2: p.instances, gate: p.gate}, true
}

// Routes serves pod routes, if they are enabled.
func (p *Provider) Routes() (cloudprovider.Routes, bool) {
	if p.routes == nil {
		return nil, false
	}
	return drainedRoutes{routes: p.routes, drain: p.drain}, true
}

// RouteController returns the framework's route controller for the nodes that are ours, or nil if routes are off.
func (p *Provider) RouteController(client kubernetes.Interface, nodes coreinformers.NodeInformer) (*routecontroller.RouteController, error) {
	served, on := p.Routes()
	if !on {
		return nil, nil
	}
	var cidrs []*net.IPNet
	for _, cidr := range p.decision.CIDRs {
		cidrs = append(cidrs, &net.IPNet{IP: cidr.Addr().AsSlice(), Mask: net.CIDRMask(cidr.Bits(), cidr.Addr().BitLen())})
	}
	return routecontroller.New(served, client, p.routes.Informer(nodes), p.options.ClusterName, cidrs)
}

// LoadBalancer serves Services of type LoadBalancer, unless cloud.conf turns that off.
func (p *Provider) LoadBalancer() (cloudprovider.LoadBalancer, bool) {
	if p.balancers == nil {
		return nil, false
	}
	return drainedBalancers{LoadBalancer: p.balancers, drain: p.drain}, true
}

// Instances is superseded by InstancesV2.
func (p *Provider) Instances() (cloudprovider.Instances, bool) { return nil, false }

// Zones is superseded by InstancesV2.
func (p *Provider) Zones() (cloudprovider.Zones, bool) { return nil, false }

// Clusters is not a concept of OpenStack.
func (p *Provider) Clusters() (cloudprovider.Clusters, bool) { return nil, false }

// ProviderName is the scheme of provider IDs.
func (p *Provider) ProviderName() string { return Name }

// HasClusterID returns true, as the framework requires. Ownership is determined by address, CIDR, ledger and the UID of
// kube-system, not by a cluster tag.
func (p *Provider) HasClusterID() bool { return true }
