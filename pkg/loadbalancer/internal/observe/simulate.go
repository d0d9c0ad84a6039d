package observe

import (
	"cmp"
	"context"
	"maps"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The observations in this file are those that a Service would have in another situation.

// ObserveNeighbor observes another Service on the load balancer of observed, without reading that load balancer again.
func (o *Observer) ObserveNeighbor(ctx context.Context, observed *Observation, service *v1.Service) (*Observation, error) {
	subject := Subject{Service: service, Cluster: observed.Kube.Cluster, Services: observed.Kube.Services, Since: observed.Kube.Since}
	kube := o.KubeState(subject, o.ReadBackends(ctx, service))
	kube.preloadedBalancers = observed.Assigned.Input.Trees
	neighbor, err := o.observeAssignedResources(ctx, kube)
	if err != nil {
		return nil, err
	}
	return neighbor, o.buildDesiredState(ctx, o.scratchMemory(service), neighbor)
}

// Deletion describes the simulated deletion of a load balancer.
type Deletion struct {
	Balancer *tree.Balancer
	// PortStays is true if a user created the VIP port, so that it outlives the load balancer.
	PortStays bool
	// ReuseCertificates makes the simulation use the Service's cached certificates and their backoff. Set it for a
	// simulation that runs at every reconcile.
	ReuseCertificates bool
}

// SimulateDeletion returns the observation that the Service would have if its load balancer were deleted. It returns nil
// if the Service would wait for another Service to create a new one.
func (o *Observer) SimulateDeletion(ctx context.Context, current *Observation, deletion Deletion) (*Observation, error) {
	in := inputWithoutBalancers(&current.Assigned, deletion.PortStays)
	grant := assign.Of(in, current.Kube.Service, false)
	if grant.Role == assign.Follower {
		return nil, nil
	}
	next := &Observation{
		Kube: current.Kube, Assigned: grant, Actual: grant.Actual,
		ProjectBalancers: in.Balancers, projectGroups: in.Groups, replaced: deletion.Balancer,
	}
	memory := o.scratchMemory(current.Kube.Service)
	if deletion.ReuseCertificates {
		memory.certificates = *current.certificates
	}
	return next, o.buildDesiredState(ctx, memory, next)
}

// inputWithoutBalancers returns a copy of grant.Input as if the Service's load balancers were deleted. portStays is
// true if a user created the VIP port. Such a port outlives the load balancer, so its floating IPs stay attached.
func inputWithoutBalancers(grant *assign.Grant, portStays bool) *assign.Input {
	in, b := *grant.Input, grant.Balancer
	in.Index = nil
	in.Trees = maps.Clone(in.Trees)
	for _, gone := range append([]*tree.Balancer{b}, grant.Standby...) {
		in.Balancers = lists.Filter(in.Balancers, func(other *tree.Balancer) bool { return other.ID != gone.ID })
		delete(in.Trees, gone.ID)
	}
	if portStays {
		return &in
	}
	in.Unlisted = nil
	in.FloatingIPs = lists.Map(in.FloatingIPs, func(f *tree.FloatingIP) *tree.FloatingIP {
		if b.Behind(*f) {
			f = new(*f)
			f.PortID, f.FixedIP = "", ""
		}
		return f
	})
	return &in
}

// SimulateSharing returns the observation that the Service would have if another Service created load balancer
// b, and this Service shared it.
func (o *Observer) SimulateSharing(ctx context.Context, observed *Observation, b tree.Balancer) (*Observation, error) {
	old := observed.Actual.Balancer
	if b.VIP.PortID != "" || b.HasVIP(old.VIP.Address) {
		b.VIP = old.VIP
	}
	b.ID, b.Provider, b.Provisioning, b.Listeners = "next", cmp.Or(b.Provider, old.Provider), tree.Active, nil
	next := &Observation{Kube: observed.Kube, Assigned: observed.Assigned, Actual: observed.Assigned.Actual, ProjectBalancers: observed.ProjectBalancers, projectGroups: observed.projectGroups}
	next.Actual.Balancer, next.replaced = &b, old
	return next, o.buildDesiredState(ctx, o.scratchMemory(observed.Kube.Service), next)
}

// SimulateManagedGroup returns the observation that the Service would have with manage-security-groups=true.
func (o *Observer) SimulateManagedGroup(ctx context.Context, current *Observation) (*Observation, error) {
	next := *current
	next.Kube.Config.ManageSecurityGroups = true
	return &next, o.buildDesiredState(ctx, o.scratchMemory(next.Kube.Service), &next)
}

// CheckRecreation returns the error that a Service with a load balancer would get if it were deleted and created again
// from the same manifest. Such a Service works only because its ports already serve.
func (o *Observer) CheckRecreation(ctx context.Context, memory *Memory, observed *Observation) error {
	b := observed.Actual.Balancer
	if isValid := observed.InvalidErr == nil; b == nil || !isValid {
		return nil
	}
	next := &Observation{Kube: observed.Kube}
	next.Kube.Input = observed.Kube.AsNewService(!observed.Actual.Owned)
	if !observed.Actual.Owned {
		next.Actual = tree.Actual{Balancer: new(*b)}
		next.Actual.Balancer.Pools = nil
		next.Actual.Balancer.Listeners = observed.Intent.ListenersOfOthers(b)
	}
	next.Intent, next.InvalidErr = spec.Read(next.Kube.Input)
	next.Actual.Certificates = observed.Actual.Certificates
	_ = o.resolveDesiredState(ctx, memory, next, nil) // a failure to read the cloud says nothing about the Service
	return cloud.Join(next.InvalidErr, next.Desired.Refusal)
}
