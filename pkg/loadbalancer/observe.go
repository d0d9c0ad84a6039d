package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// kubeState is the Service to observe, with what the cluster has for it.
type kubeState struct {
	spec.Input
	// services are all of the cluster. The slice is the same one while no Service changes.
	services []*v1.Service
	// endpointsErr is why the pods, which are the members, are unknown.
	endpointsErr error
	// leaving: the Service no longer wants a load balancer.
	leaving bool
	// since is how new the lists of the project have to be.
	since time.Time
	// trees are load balancers with their parts that need no read, by id.
	trees map[string]*tree.Balancer
}

// observation is the actual and the desired state of one Service.
type observation struct {
	kube     kubeState
	assigned assign.Grant
	intent   spec.Intent
	actual   tree.Actual
	desired  tree.Desired
	parts    retry.Parts
	notices  []spec.Notice
	// invalid is why the Service cannot have what it asks for; certain is what is known of that all the same.
	invalid    error
	certain    plan.Certain
	references references
	// denied is what it asks for and others have a claim to.
	denied error
	// project are all load balancers, without their parts.
	project []*tree.Balancer
	// groups are all security groups of the project, where those were read.
	groups []*tree.SecurityGroup
	health health.Status
	repair assessment
	// broken says what becomes of a load balancer that accepts no change; nil for any other.
	broken error
	// progress says why a working load balancer is being replaced, or is "".
	progress string
}

func (observed *observation) balancerID() string {
	if observed.actual.Balancer == nil {
		return ""
	}
	return observed.actual.Balancer.ID
}

// problem is everything that no step can bring about.
func (observed *observation) problem() error {
	switch {
	case observed.desired.Gone:
		return cloud.Join(observed.invalid, observed.assigned.Refused, plan.CheckDeletion(observed.desired, observed.actual))
	case observed.invalid != nil:
		return cloud.Join(observed.invalid, observed.assigned.Refused)
	default:
		return cloud.Join(observed.assigned.Refused, observed.denied, observed.broken, plan.Check(observed.desired, observed.actual))
	}
}

// steps are those towards all that the Service wants, as far as its load balancer takes them.
func (observed *observation) steps() []step.Step {
	steps := plan.Plan(observed.desired, observed.actual)
	switch {
	case observed.writable(), observed.desired.Gone:
		return steps
	case observed.isOutdatedFor(observed):
		return nil // the steps beside the load balancer could open what the Service has closed
	default:
		return plan.Beside(steps, &observed.actual)
	}
}

// essentials are plan.Essentials, as far as the load balancer takes them.
func (observed *observation) essentials() (closing, members []step.Step) {
	actual := observed.actual
	if !observed.writable() {
		actual.Balancer = new(*actual.Balancer)
		actual.Balancer.Provisioning = tree.Failed
	}
	return plan.Essentials(observed.desired, actual, observed.certain)
}

// closesFirst reports whether steps begin with the removal of a floating IP from a Service that has become internal.
func (observed *observation) closesFirst(steps []step.Step) bool {
	return len(steps) > 0 && plan.Closes(&observed.desired, steps[0])
}

// targetOf returns the id of the load balancer that the first of the steps belongs to; "" for none.
func (observed *observation) targetOf(steps []step.Step) (id string) {
	if len(steps) > 0 {
		id, _ = plan.NewTargets(&observed.actual).Of(steps[0])
	}
	return id
}

// observe reads what the cloud has for the Service. buildDesiredState or buildCleanupState completes the observation. None of
// them writes.
func (c *Controller) observe(ctx context.Context, state *serviceState, kube kubeState) (*observation, error) {
	observed, err := c.readGrant(ctx, kube)
	if err != nil {
		return nil, err
	}
	observed.parts = state.memory.Watch(observed.actual.Balancer)
	if b := observed.actual.Balancer; b != nil && slices.ContainsFunc(observed.assigned.Standby, func(next *tree.Balancer) bool { return next.Origin().Replaces == b.ID }) {
		c.health.Resume(b)
	}
	observed.health = c.health.Observe(observed.actual.Balancer)
	observed.actual.NeverCreated = observed.parts.NeverCreated
	return observed, nil
}

// members are the nodes and, where the members depend on them, the pods of a Service.
type members struct {
	nodes        []*v1.Node
	endpoints    []*discovery.EndpointSlice
	endpointsErr error
}

func (c *Controller) readMembers(ctx context.Context, service *v1.Service) members {
	m := members{nodes: c.listNodes()}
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

func (c *Controller) newKubeState(state *serviceState, cluster owner.Cluster, services serviceList, m members, since time.Time) kubeState {
	in := spec.Input{
		Service: state.service, Settings: state.settings,
		Nodes: m.nodes, Endpoints: m.endpoints, PodRoutes: c.options.Endpoints != nil,
		Config: c.options.Config, Classes: c.options.Classes,
		Cluster: cluster, ClusterCIDRs: c.options.ClusterCIDRs,
	}
	return kubeState{Input: in, services: services.all, endpointsErr: m.endpointsErr, since: since}
}
