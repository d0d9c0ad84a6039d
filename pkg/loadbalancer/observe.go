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

// query is the Service to observe, with what the cluster has for it.
type query struct {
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
	query   query
	grant   assign.Grant
	intent  spec.Intent
	actual  tree.Actual
	desired tree.Desired
	parts   retry.Parts
	notices []spec.Notice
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

func (seen *observation) balancerID() string {
	if seen.actual.Balancer == nil {
		return ""
	}
	return seen.actual.Balancer.ID
}

// problem is everything that no step can bring about.
func (seen *observation) problem() error {
	switch {
	case seen.desired.Gone:
		return cloud.Join(seen.invalid, seen.grant.Refused, plan.CheckDeletion(seen.desired, seen.actual))
	case seen.invalid != nil:
		return cloud.Join(seen.invalid, seen.grant.Refused)
	default:
		return cloud.Join(seen.grant.Refused, seen.denied, seen.broken, plan.Check(seen.desired, seen.actual))
	}
}

// steps are those towards all that the Service wants, as far as its load balancer takes them.
func (seen *observation) steps() []step.Step {
	steps := plan.Plan(seen.desired, seen.actual)
	switch {
	case seen.writable(), seen.desired.Gone:
		return steps
	case seen.isOutdatedFor(seen):
		return nil // the steps beside the load balancer could open what the Service has closed
	default:
		return plan.Beside(steps, &seen.actual)
	}
}

// essentials are plan.Essentials, as far as the load balancer takes them.
func (seen *observation) essentials() (closing, members []step.Step) {
	actual := seen.actual
	if !seen.writable() {
		actual.Balancer = new(*actual.Balancer)
		actual.Balancer.Provisioning = tree.Failed
	}
	return plan.Essentials(seen.desired, actual, seen.certain)
}

// closesFirst reports whether steps begin with the removal of a floating IP from a Service that has become internal.
func (seen *observation) closesFirst(steps []step.Step) bool {
	return len(steps) > 0 && plan.Closes(&seen.desired, steps[0])
}

// targetOf returns the id of the load balancer that the first of the steps belongs to; "" for none.
func (seen *observation) targetOf(steps []step.Step) (id string) {
	if len(steps) > 0 {
		id, _ = plan.NewTargets(&seen.actual).Of(steps[0])
	}
	return id
}

// observe reads what the cloud has for the Service. desireServed or desireRemoved completes the observation. None of
// them writes.
func (c *Controller) observe(ctx context.Context, rec *record, q query) (*observation, error) {
	seen, err := c.readGrant(ctx, q)
	if err != nil {
		return nil, err
	}
	seen.parts = rec.memory.Watch(seen.actual.Balancer)
	if b := seen.actual.Balancer; b != nil && slices.ContainsFunc(seen.grant.Standby, func(next *tree.Balancer) bool { return next.Origin().Replaces == b.ID }) {
		c.health.Resume(b)
	}
	seen.health = c.health.Observe(seen.actual.Balancer)
	seen.actual.NeverCreated = seen.parts.NeverCreated
	return seen, nil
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

func (c *Controller) newQuery(rec *record, cluster owner.Cluster, services serviceList, m members, since time.Time) query {
	in := spec.Input{
		Service: rec.service, Settings: rec.settings,
		Nodes: m.nodes, Endpoints: m.endpoints, PodRoutes: c.options.Endpoints != nil,
		Config: c.options.Config, Classes: c.options.Classes,
		Cluster: cluster, ClusterCIDRs: c.options.ClusterCIDRs,
	}
	return query{Input: in, services: services.all, endpointsErr: m.endpointsErr, since: since}
}
