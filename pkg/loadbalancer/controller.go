package loadbalancer

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Options are the settings of a Controller, and its optional features. Events may be nil.
type Options struct {
	Config  config.LoadBalancer
	Classes map[string]*config.LoadBalancerClass
	// ClusterCIDRs are --cluster-cidr, allowed by managed security groups.
	ClusterCIDRs []netip.Prefix
	// ClusterName is --cluster-name, for the work that the framework does not ask for.
	ClusterName string
	// Endpoints gives the EndpointSlices of a Service whose ports no node serves. nil:
	// pods cannot be reached by their own addresses.
	Endpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// Pods reads the pods with a readiness gate for load balancers, and opens the gate. nil disables this.
	Pods kubernetes.Interface
	// Certificates and Secrets let Services name the Secrets with their certificates. Secrets gives one
	// Secret, nil if there is none.
	Certificates Certificates
	Secrets      func(ctx context.Context, namespace, name string) (*v1.Secret, error)
	Events       telemetry.Recorder
}

// Controller keeps one load balancer for each Service of type LoadBalancer, or
// the Service's part of a shared one. It is the cloudprovider.LoadBalancer of
// the framework's service controller, which calls it from many goroutines. It
// also repairs load balancers that changed in the cloud.
type Controller struct {
	cloud        Cloud
	config       config.LoadBalancer
	classes      map[string]*config.LoadBalancerClass
	clusterCIDRs []netip.Prefix
	options      Options
	kubernetes   kubernetes.Interface
	readUID      func(context.Context) (string, error)
	listNodes    func() []*v1.Node
	listServices func() []*v1.Service
	lists        *lists
	poolCache    *poolCache
	waiter       *waiter
	// locks are keyed by Service, by load balancer, and by other things that only one caller may read or write at a
	// time. The holder of a load balancer's lock must not lock a Service.
	locks          keylock.Locks
	states         *stateCache
	gateways       *gateways
	events         *telemetry.DedupRecorder
	changedPods    *changedPods
	gates          *readiness.Gates
	certificates   *certificateCache
	changedSecrets *changedSecrets
	resyncRequests chan struct{} // holds one while a resync is requested
	repairSlots    chan struct{} // holds one for each load balancer that is being repaired
	// lastState is the cloud's at the last resync, nil: unknown. Only Run uses it.
	lastState *cloudState
	// repairing waits for the goroutines that hold a slot.
	repairing sync.WaitGroup
	identity  atomic.Pointer[identity]
	// firstCall is the time of the framework's first call: from then on its service
	// controller runs, and the Services are ours to serve.
	firstCall atomic.Pointer[time.Time]
}

var _ cloudprovider.LoadBalancer = (*Controller)(nil)

// New returns a Controller. It makes no call: the cloud may be down at start.
//
// kube writes annotations and, after a repair, the status of Services. identity returns the UID of the kube-system
// namespace; it is called until it succeeds once, and a Forbidden error is not fatal. nodes and services list all of an
// informer's cache, and are not modified.
func New(api Cloud, kube kubernetes.Interface, identity func(context.Context) (string, error),
	nodes func() []*v1.Node, services func() []*v1.Service, o Options,
) *Controller {
	registerMetrics()
	lists := newLists(api)
	c := &Controller{
		cloud: api, config: o.Config, classes: o.Classes, clusterCIDRs: o.ClusterCIDRs, options: o,
		kubernetes: kube, readUID: identity, listNodes: nodes, listServices: services,
		lists:          lists,
		waiter:         newWaiter(api, lists.inOtherProject),
		states:         newStateCache(),
		gateways:       newGateways(),
		events:         telemetry.NewDedupRecorder(o.Events, telemetry.EventLifetime),
		changedPods:    newChangedPods(),
		certificates:   newCertificateCache(),
		changedSecrets: newChangedSecrets(),
		resyncRequests: make(chan struct{}, 1),
		repairSlots:    make(chan struct{}, maxRepairs),
	}
	c.gates = c.newGates()
	c.poolCache = newPoolCache(api, lists.clock, func(ctx context.Context) (map[string]tree.Monitor, error) {
		return c.lists.monitors.Get(ctx, monitorCacheTTL)
	})
	return c
}

// NewForCleanUp returns a Controller without a cluster. Only CleanUp may be called.
func NewForCleanUp(api Cloud) *Controller { return New(api, nil, nil, nil, nil, Options{}) }

// GetLoadBalancerName is the generated name.
func (c *Controller) GetLoadBalancerName(_ context.Context, clusterName string, service *v1.Service) string {
	return newServiceInfo(owner.Cluster{Name: clusterName}, service, nil).name
}

// GetLoadBalancer reports whether the cloud still has anything of the Service:
// the load balancer, or a floating IP or a security group that it left. The
// framework calls it before it deletes, and treats false as deleted.
func (c *Controller) GetLoadBalancer(ctx context.Context, clusterName string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	s, err := c.serviceInfo(ctx, clusterName, service, nil)
	if err != nil {
		return nil, false, err
	}
	if err := c.checkPendingCreate(ctx, s); err != nil {
		return nil, false, err
	}
	reader, end := c.lists.startRead(s.key())
	defer end()
	found, err := c.find(ctx, reader, s, forDeletion)
	if err != nil {
		return nil, false, fmt.Errorf("find the load balancer of Service %s: %w", s.owner, err)
	}
	exists := found.balancer != nil || len(found.former) > 0
	if !exists {
		if exists, err = c.hasLeftovers(ctx, reader, s); err != nil {
			return nil, false, fmt.Errorf("find leftovers of Service %s: %w", s.owner, err)
		}
	}
	if !exists {
		return nil, false, nil
	}
	return service.Status.LoadBalancer.DeepCopy(), true, nil
}

// EnsureLoadBalancer reconciles the load balancer with the Service, and returns when it is ACTIVE.
func (c *Controller) EnsureLoadBalancer(ctx context.Context, clusterName string, service *v1.Service, nodes []*v1.Node) (*v1.LoadBalancerStatus, error) {
	if hasLoadBalancerClass(service) {
		return nil, cloudprovider.ImplementedElsewhere
	}
	s, err := c.serviceInfo(ctx, clusterName, service, nodes)
	if err != nil {
		return nil, err
	}
	if status := c.states.statusForOwnUpdate(s); status != nil {
		return status, nil
	}
	defer measure("loadbalancer_ensure")(&err)
	release, err := c.locks.Lock(ctx, s.key())
	if err != nil {
		return nil, err
	}
	defer release()
	s.lastBalancerID = c.states.balancer(s)
	status, err := c.converge(ctx, s)
	c.states.recordEnsure(s, status, err)
	if err != nil {
		c.gates.Synced(s.owner.Namespace, s.owner.Name, err)
		return nil, forEvent(ctx, fmt.Errorf("ensure load balancer of Service %s: %w", s.owner, err))
	}
	return status, nil
}

// EnsureLoadBalancerDeleted returns nil when all cloud objects of the Service are deleted, except those that it is
// configured to keep.
func (c *Controller) EnsureLoadBalancerDeleted(ctx context.Context, clusterName string, service *v1.Service) error {
	if hasLoadBalancerClass(service) {
		return cloudprovider.ImplementedElsewhere
	}
	s, err := c.serviceInfo(ctx, clusterName, service, nil)
	if err != nil {
		return err
	}
	defer measure("loadbalancer_delete")(&err)
	release, err := c.locks.Lock(ctx, s.key())
	if err != nil {
		return err
	}
	defer release()
	if err = c.remove(ctx, s); err != nil {
		return forEvent(ctx, fmt.Errorf("delete load balancer of Service %s: %w", s.owner, err))
	}
	return nil
}

// forEvent formats an error for the framework's event. The request ids, which the cloud's operators need, go to the
// log.
func forEvent(ctx context.Context, err error) error {
	told := cloud.ForEvent(err)
	if told.Error() != text.Message(err.Error()) {
		klog.FromContext(ctx).Error(err, "The cloud refused a request")
	}
	return told
}

// wantsBalancer reports whether this controller has to serve the Service.
func wantsBalancer(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer && !hasLoadBalancerClass(service) && service.DeletionTimestamp == nil
}

// hasLoadBalancerClass reports whether another controller serves the Service. Today the
// framework does not pass such Services.
func hasLoadBalancerClass(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass != nil
}

func (c *Controller) serviceInfo(ctx context.Context, clusterName string, service *v1.Service, nodes []*v1.Node) (*serviceInfo, error) {
	if c.firstCall.Load() == nil {
		c.firstCall.CompareAndSwap(nil, new(time.Now()))
	}
	cluster, err := c.cluster(ctx, clusterName)
	if err != nil {
		return nil, err
	}
	s := newServiceInfo(cluster, service, nodes)
	c.refreshMembers(ctx, s)
	return s, nil
}

// refreshMembers reads the current nodes and pods: after a wait for a lock or for
// Octavia, those of the caller are old.
func (c *Controller) refreshMembers(ctx context.Context, s *serviceInfo) {
	s.nodes = c.memberNodes()
	c.refreshPods(ctx, s)
}

// membersChanged calls refreshMembers and reports whether the nodes or pods differ from those
// before.
func (c *Controller) membersChanged(ctx context.Context, s *serviceInfo) bool {
	before := fingerprint(s)
	c.refreshMembers(ctx, s)
	return fingerprint(s) != before
}

// stillWanted reports whether the Service still wants a load balancer, and replaces s.service by the current one. The
// framework's node sync and the resync work with a copy that may be old: they must neither recreate what has been
// deleted since, nor revert later changes.
func (c *Controller) stillWanted(s *serviceInfo) bool {
	for _, service := range c.listServices() {
		if string(service.UID) == s.owner.UID && wantsBalancer(service) {
			s.service = service
			return true
		}
	}
	return false
}

// memberNodes are the nodes that can be members. The framework leaves out nodes that are being removed; here they stay
// members, with weight 0, until they are deleted.
func (c *Controller) memberNodes() []*v1.Node {
	return slices.DeleteFunc(slices.Clone(c.listNodes()), spec.Excluded)
}

const (
	// rounds bounds how often one reconcile observes and plans.
	rounds = 8
	// waitLimit bounds one wait for a load balancer.
	waitLimit = 20 * time.Minute
	// forDeletion makes find look up a Service that no longer wants a load balancer.
	forDeletion = true
)
