package loadbalancer

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"
	cloudprovider "k8s.io/cloud-provider"

	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/identity"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/internal/report"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Options are the settings of a Controller, and its optional features. Events may be nil.
type Options struct {
	Config  config.LoadBalancer
	Classes map[string]*config.LoadBalancerClass
	// ClusterCIDRs is the value of --cluster-cidr. Managed security groups allow traffic from these ranges.
	ClusterCIDRs []netip.Prefix
	// ClusterName is --cluster-name.
	ClusterName string
	// Endpoints returns the EndpointSlices of a Service whose members depend on its pods. It is nil if load balancers
	// cannot reach pod IPs.
	Endpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// LocalEndpoints returns the EndpointSlices of a Service whose members are the nodes with a pod. If it is nil, or its
	// error wraps endpoints.ErrForbidden, all nodes are members.
	LocalEndpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// Pods is the client that reads pods and sets their load balancer readiness gates. If it is nil, readiness gates are
	// disabled.
	Pods kubernetes.Interface
	// ServicesSynced reports whether the informer has listed the Services. No readiness gate is opened before that. If
	// it is nil, the Services are known from the start.
	ServicesSynced func() bool
	// Certificates is the Barbican API. Services can use certificates from TLS Secrets only if both Certificates and
	// Secrets are set.
	Certificates cloudapi.Certificates
	// Secrets returns a Kubernetes Secret, or nil if the Secret does not exist.
	Secrets func(ctx context.Context, namespace, name string) (*v1.Secret, error)
	Events  telemetry.Recorder
	// FrameworkWorkers is the service controller's number of workers (--concurrent-service-syncs). 0 means 128.
	FrameworkWorkers int
}

// Controller manages a load balancer for each Service of type LoadBalancer, or the Service's listeners on a shared load
// balancer. It implements cloudprovider.LoadBalancer. All work goes through a queue: event handlers only enqueue a
// Service, and calls from the service controller enqueue it and wait for the result.
type Controller struct {
	*serviceControllerAdapter
	*Previewer

	options      Options
	listNodes    func() []*v1.Node
	listServices func() []*v1.Service
	services     serviceLister
	identity     *identity.Source
	inventory    *inventory.Inventory
	events       *telemetry.DedupRecorder

	queue        *queue
	states       stateStore
	locks        balancerLocks
	nodesChanged chan struct{} // holds a value while a node change is waiting to be handled

	observer     *observe.Observer
	replacer     *replace.Replacer
	tagger       tagger
	applier      *apply.Applier
	addressGuard addressGuard
	reports      *report.Cluster
	gates        *readiness.Gates

	certificateCensus certificates.Census
	certificateLister certificateLister
}

var _ cloudprovider.LoadBalancer = (*Controller)(nil)

// New returns a Controller. It makes no API call, because the cloud may be down at startup.
//
// kube writes the annotations and the status of Services. readUID returns the UID of the kube-system namespace; it is
// called until it succeeds once, and a Forbidden error is not fatal. nodes and services return the contents of an
// informer's cache, which the Controller does not modify.
func New(api cloudapi.Cloud, kube kubernetes.Interface, readUID func(context.Context) (string, error),
	nodes func() []*v1.Node, services func() []*v1.Service, o Options,
) *Controller {
	signals.Register()
	c := &Controller{
		options: o, listNodes: nodes, listServices: services,
		inventory:         inventory.New(api),
		events:            telemetry.NewDedupRecorder(o.Events, telemetry.EventLifetime),
		certificateCensus: certificates.Census{Barbican: o.Certificates},
		states:            stateStore{byKey: map[string]*serviceState{}, summaryByKey: map[string]serviceSummary{}, removals: map[string]cacheRemoval{}},
		nodesChanged:      make(chan struct{}, 1),
	}
	c.identity = &identity.Source{Name: o.ClusterName, ReadUID: readUID, Services: services, Inventory: c.inventory}
	c.applier = &apply.Applier{Cloud: api, Barbican: o.Certificates, Inventory: c.inventory, Serial: o.Config.ProviderRequiresSerialAPICalls}
	c.queue = newQueue(c.newTask)
	c.services.list = services
	if o.Endpoints != nil && o.Pods != nil {
		c.gates = c.newReadinessGates(api)
		c.options.Endpoints = c.gates.Endpoints // pods that wait only for their load balancers count as ready
	}
	c.observer = observe.New(observe.Options{
		Config: o.Config, Classes: o.Classes, ClusterCIDRs: o.ClusterCIDRs,
		Cloud: api, Inventory: c.inventory, Kubernetes: kube, Nodes: nodes,
		Endpoints: c.options.Endpoints, LocalEndpoints: o.LocalEndpoints,
		Certificates: o.Certificates, Secrets: o.Secrets, Census: &c.certificateCensus,
	})
	c.replacer = replace.New(replace.Options{
		Config: o.Config, Observer: c.observer, Inventory: c.inventory, Events: c.events, PendingTimeout: pendingTimeout,
		Wake: func(service string) { c.queue.add(service, priorityService, 0) },
	})
	c.reports = report.New(report.Options{
		Config: o.Config, Kubernetes: kube, Events: c.events, StatusMembers: api.StatusMembers, FindSLAACAddress: c.observer.FindSLAACAddress,
	})
	c.tagger = tagger{events: c.events}
	c.addressGuard = addressGuard{observer: c.observer, services: &c.services}
	c.serviceControllerAdapter = &serviceControllerAdapter{
		queue: c.queue, services: &c.services, states: &c.states, workers: newWorkerCounter(cmp.Or(o.FrameworkWorkers, workersPerPriority)),
	}
	c.Previewer = &Previewer{
		identity: c.identity, inventory: c.inventory, observer: c.observer, replacer: c.replacer, services: &c.services, states: &c.states,
	}
	return c
}

// Run reconciles the Services in the queue until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { c.gates.Run(ctx) })
	running.Go(func() { c.resyncPeriodically(ctx) })
	c.queue.run(ctx)
	running.Wait()
	c.replacer.Wait()
}

func (c *Controller) newReadinessGates(api cloudapi.Cloud) *readiness.Gates {
	return readiness.New(readiness.Options{
		Kubernetes: c.options.Pods, Endpoints: c.options.Endpoints, Changed: c.EndpointsChanged, Events: c.events, Config: c.options.Config,
		ServicesSynced: c.options.ServicesSynced,
		Services: func() []*v1.Service {
			return slices.DeleteFunc(slices.Clone(c.listServices()), func(s *v1.Service) bool { return !assign.Wants(s) || !spec.UsesPodMembers(s) })
		},
		Omitted: func(service *v1.Service, pod string) bool {
			return c.states.summary(keyOf(service)).selection.OmittedPods.Has(pod)
		},
		Members: func(ctx context.Context, service *v1.Service) (map[string][]tree.Member, error) {
			known := c.states.summary(keyOf(service))
			if known.balancerID == "" {
				return nil, nil
			}
			pools, err := api.StatusMembers(ctx, known.balancerID)
			return withoutUnrelatedPools(pools, known.poolPorts, service), err
		},
	})
}
