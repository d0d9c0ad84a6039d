package observe

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// KubeState holds the Kubernetes objects needed to reconcile a Service: the Service, nodes, endpoints and other Services.
type KubeState struct {
	spec.Input
	// Services lists all Services of the cluster. The same slice is reused until a Service changes.
	Services []*v1.Service
	// endpointsErr is the error from reading the EndpointSlices of a Service whose members are pods.
	endpointsErr error
	// localEndpoints reads the EndpointSlices of a Service whose pools follow its pods.
	localEndpoints localEndpointsReader
	// CleaningUp is true if the Service no longer needs a load balancer.
	CleaningUp bool
	// Since limits the age of cached lists of cloud resources: a list from before this time is read again.
	Since time.Time
	// preloadedBalancers holds load balancers, by ID, whose child resources are known and need not be read.
	preloadedBalancers map[string]*tree.Balancer
}

// Backends holds the nodes and EndpointSlices from which a Service's pool members are computed.
type Backends struct {
	nodes          []*v1.Node
	endpoints      []*discovery.EndpointSlice
	endpointsErr   error
	localEndpoints localEndpointsReader
}

// ReadBackends reads the nodes, and the EndpointSlices if the Service needs them.
func (o *Observer) ReadBackends(ctx context.Context, service *v1.Service) Backends {
	m := Backends{nodes: o.options.Nodes(), localEndpoints: o.newLocalEndpointsReader(service)}
	if o.options.Endpoints == nil || !o.NeedsEndpoints(service) {
		return m
	}
	var err error
	m.endpoints, err = o.options.Endpoints(ctx, service)
	if err != nil && spec.UsesPodMembers(service) {
		m.endpointsErr = fmt.Errorf("find the backend pods for ports without a NodePort: %w", err)
	}
	return m
}

// BackendsOfCleanup returns the nodes, without any endpoints.
func (o *Observer) BackendsOfCleanup() Backends { return Backends{nodes: o.options.Nodes()} }

// Nodes returns the nodes as they were when b was read.
func (b Backends) Nodes() []*v1.Node { return b.nodes }

// Subject is the Service to observe, and the cluster around it.
type Subject struct {
	Service *v1.Service
	// Settings is the last known value of the load-balancer-settings annotation, or "".
	Settings string
	Cluster  owner.Cluster
	// Services, CleaningUp and Since are as in KubeState.
	Services   []*v1.Service
	CleaningUp bool
	Since      time.Time
}

// KubeState combines a Service with its backends and the configuration.
func (o *Observer) KubeState(s Subject, b Backends) KubeState {
	in := spec.Input{
		Service: s.Service, Settings: s.Settings,
		Nodes: b.nodes, Endpoints: b.endpoints, PodRoutes: o.options.Endpoints != nil,
		Config: o.options.Config, Classes: o.options.Classes,
		Cluster: s.Cluster, ClusterCIDRs: o.options.ClusterCIDRs,
	}
	return KubeState{Input: in, Services: s.Services, CleaningUp: s.CleaningUp, Since: s.Since, endpointsErr: b.endpointsErr, localEndpoints: b.localEndpoints}
}

// NeedsEndpoints reports whether the Service's pool members depend on its pods with any provider. That is true in two
// cases:
//   - The pods are the members.
//   - The Service has externalTrafficPolicy Local and a node is being removed. That node gets new connections only while
//     it has pods of the Service.
func (o *Observer) NeedsEndpoints(service *v1.Service) bool {
	if spec.UsesPodMembers(service) {
		return true
	}
	return UsesNodesWithLocalPolicy(service) && o.AnyNodeBeingRemoved()
}

// AnyNodeBeingRemoved reports whether a running node is being drained.
func (o *Observer) AnyNodeBeingRemoved() bool {
	return slices.ContainsFunc(o.options.Nodes(), func(n *v1.Node) bool { return spec.Draining(n) && !spec.Down(n) })
}

// UsesNodesWithLocalPolicy reports whether the Service's members are nodes, and its externalTrafficPolicy is Local.
func UsesNodesWithLocalPolicy(service *v1.Service) bool {
	return service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal && !spec.UsesPodMembers(service)
}

// InvalidServiceError wraps the errors that ValidateIfNew finds in a Service's settings without reading the cloud.
type InvalidServiceError struct{ error }

// Unwrap returns the errors in the settings.
func (e InvalidServiceError) Unwrap() error { return e.error }

// ValidateIfNew checks the settings of a Service that has never been served, without any API call. It returns nil for all
// other Services.
func (kube *KubeState) ValidateIfNew() error {
	if assign.Served(kube.Service) {
		return nil
	}
	if _, err := spec.Read(kube.Input); err != nil {
		return InvalidServiceError{cloud.Join(err, kube.endpointsErr)}
	}
	return kube.endpointsErr
}
