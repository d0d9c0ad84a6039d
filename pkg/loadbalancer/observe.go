package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// kubeState holds the Kubernetes objects needed to reconcile a Service: the Service, nodes, endpoints and other Services.
type kubeState struct {
	spec.Input
	// services lists all Services of the cluster. The same slice is reused until a Service changes.
	services []*v1.Service
	// endpointsErr is the error from reading the EndpointSlices of a Service whose members are pods.
	endpointsErr error
	// localEndpoints reads the EndpointSlices of a Service whose pools follow its pods.
	localEndpoints localEndpointsReader
	// cleaningUp is true if the Service no longer needs a load balancer.
	cleaningUp bool
	// since limits the age of cached lists of cloud resources: a list from before this time is read again.
	since time.Time
	// preloadedBalancers holds load balancers, by ID, whose child resources are known and need not be read.
	preloadedBalancers map[string]*tree.Balancer
}

// observation is the actual and the desired state of one Service.
type observation struct {
	kube kubeState
	// assigned describes the cloud resources that the Service is allowed to use.
	assigned assign.Grant
	// intent holds the Service's parsed settings, from which desired is computed.
	intent  spec.Intent
	actual  tree.Actual
	desired tree.Desired
	// certificates is the Set from which actual.Certificates was read.
	certificates *certificates.Set
	// children summarizes the state of the load balancer's listeners, pools, members and health monitors.
	children retry.Parts
	// notices are the warnings to record as events on the Service.
	notices []spec.Notice
	// invalidErr describes the Service's invalid settings.
	invalidErr error
	// reliableValues marks the desired members and source ranges as safe to apply although other settings are invalid (see
	// invalidErr).
	reliableValues plan.Certain
	references     referenceChecker
	// deniedErr describes the requested resources that the Service cannot have now, such as another Service's port.
	deniedErr error
	// projectBalancers lists all load balancers of the project, without their child resources.
	projectBalancers []*tree.Balancer
	// projectGroups lists all security groups of the project. It is nil if they were not read.
	projectGroups []*neutron.SecurityGroup
	health        health.Status
	repair        repairAssessment
	// brokenErr is set if the load balancer is in ERROR or unresponsive. Its message tells the user what happens next.
	brokenErr error
	// replacementProgress explains why a working load balancer is being replaced. Otherwise it is empty.
	replacementProgress string
	// replaced is the load balancer whose replacement this observation simulates, or nil.
	replaced *tree.Balancer
	// nodeSearchWait is the time until the health checks show whether other nodes must be tried, or 0.
	nodeSearchWait time.Duration
}

func (observed *observation) balancerID() string {
	if observed.actual.Balancer == nil {
		return ""
	}
	return observed.actual.Balancer.ID
}

// blockingError returns the problems that no step can fix, such as invalid settings and conflicts with other Services.
func (observed *observation) blockingError() error {
	switch {
	case observed.desired.Gone:
		return cloud.Join(observed.invalidErr, observed.assigned.Refused, plan.CheckDeletion(observed.desired, observed.actual))
	case observed.invalidErr != nil:
		return cloud.Join(observed.invalidErr, observed.assigned.Refused)
	default:
		return cloud.Join(observed.assigned.Refused, observed.deniedErr, observed.brokenErr, plan.Check(observed.desired, observed.actual))
	}
}

// planSteps returns the API calls that lead from the actual to the desired state. It skips updates of a load balancer that
// cannot accept them, except during deletion.
func (observed *observation) planSteps() []step.Step {
	steps := plan.Plan(observed.desired, observed.actual)
	switch {
	case observed.mayUpdateBalancer(), observed.desired.Gone:
		return steps
	case observed.lacksConfigNeededBy(observed):
		// Some of the Service's settings are not applied yet, and the load balancer cannot be updated. Skip all other
		// steps as well: attaching a floating IP or a security group could expose a port that is not restricted yet.
		return nil
	default:
		return plan.Beside(steps, &observed.actual)
	}
}

// restrictionAndMemberSteps returns the steps that restrict client access and update pool members. These run even if other
// changes are blocked.
func (observed *observation) restrictionAndMemberSteps() (restrictions, members []step.Step) {
	actual := observed.actual
	if !observed.mayUpdateBalancer() {
		// The load balancer must not be updated. The planner does not update one that is in ERROR, so give it a copy
		// with that status.
		actual.Balancer = new(*actual.Balancer)
		actual.Balancer.Provisioning = tree.Failed
	}
	return plan.Essentials(observed.desired, actual, observed.reliableValues)
}

// removesFloatingIPFirst reports whether the first step removes the floating IP of a Service that became internal.
func (observed *observation) removesFloatingIPFirst(steps []step.Step) bool {
	return len(steps) > 0 && plan.Closes(&observed.desired, steps[0])
}

// targetBalancerID returns the ID of the load balancer that the first step applies to. It returns "" if there are no
// steps, or if that load balancer does not exist yet.
func (observed *observation) targetBalancerID(steps []step.Step) (id string) {
	if len(steps) > 0 {
		id, _ = plan.NewTargets(&observed.actual).Of(steps[0])
	}
	return id
}

// readActualState reads the Service's cloud resources. The caller adds the desired state with buildDesiredState or
// buildCleanupState. None of these three functions writes to the cloud.
func (c *Controller) readActualState(ctx context.Context, state *serviceState, kube kubeState) (*observation, error) {
	observed, err := c.observeAssignedResources(ctx, kube)
	if err != nil {
		return nil, err
	}
	observed.children = state.retries.Watch(observed.actual.Balancer)
	if b := observed.actual.Balancer; b != nil && slices.ContainsFunc(observed.assigned.Standby, func(next *tree.Balancer) bool { return next.Origin().Replaces == b.ID }) {
		c.health.RestoreUnresponsive(b)
	}
	observed.health = c.health.Observe(observed.actual.Balancer)
	observed.actual.NeverCreated = observed.children.NeverCreated
	return observed, nil
}

// backends holds the nodes and EndpointSlices from which a Service's pool members are computed.
type backends struct {
	nodes          []*v1.Node
	endpoints      []*discovery.EndpointSlice
	endpointsErr   error
	localEndpoints localEndpointsReader
}

func (c *Controller) readBackends(ctx context.Context, service *v1.Service) backends {
	m := backends{nodes: c.listNodes(), localEndpoints: c.newLocalEndpointsReader(service)}
	if c.options.Endpoints == nil || !c.needsEndpoints(service) {
		return m
	}
	var err error
	m.endpoints, err = c.options.Endpoints(ctx, service)
	if err != nil && spec.UsesPodMembers(service) {
		m.endpointsErr = fmt.Errorf("find the backend pods for ports without a NodePort: %w", err)
	}
	return m
}

func (c *Controller) newKubeState(state *serviceState, cluster owner.Cluster, services serviceList, m backends, since time.Time) kubeState {
	in := spec.Input{
		Service: state.status.withPublishedStatus(state.service), Settings: state.settings,
		Nodes: m.nodes, Endpoints: m.endpoints, PodRoutes: c.options.Endpoints != nil,
		Config: c.options.Config, Classes: c.options.Classes,
		Cluster: cluster, ClusterCIDRs: c.options.ClusterCIDRs,
	}
	return kubeState{Input: in, services: services.all, endpointsErr: m.endpointsErr, localEndpoints: m.localEndpoints, since: since}
}
