package observe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// ReadActual reads the Service's cloud resources. The caller adds the desired state with AddDesired.
func (o *Observer) ReadActual(ctx context.Context, memory *Memory, kube KubeState) (*Observation, error) {
	observed, err := o.observeAssignedResources(ctx, kube)
	if err != nil {
		return nil, err
	}
	observed.Children = memory.retries.Watch(observed.Actual.Balancer)
	if b := observed.Actual.Balancer; b != nil && slices.ContainsFunc(observed.Assigned.Standby, func(next *tree.Balancer) bool { return next.Origin().Replaces == b.ID }) {
		o.health.RestoreUnresponsive(b)
	}
	observed.Health = o.health.Observe(observed.Actual.Balancer)
	observed.Actual.NeverCreated = observed.Children.NeverCreated
	return observed, nil
}

// observeAssignedResources reads the project's cloud resources, and returns an observation with those that the Service
// is allowed to use. The observation has no desired state yet.
//
// If another implementation wrote the Service's status, the observation has a copy of the Service without it, so that
// the Service is treated as new.
func (o *Observer) observeAssignedResources(ctx context.Context, kube KubeState) (*Observation, error) {
	in, err := o.readAssignmentInput(ctx, kube)
	if err != nil {
		return nil, err
	}
	assigned := assign.Of(in, kube.Service, kube.CleaningUp)
	if kube.Settings == "" && assign.HasForeignStatus(kube.Service, assigned) {
		kube.Service, assigned = assign.WithoutStatus(kube.Service, assigned, kube.CleaningUp)
	}
	kube.Input = kube.Using(assigned.Actual)
	return &Observation{Kube: kube, Assigned: assigned, Actual: assigned.Actual, ProjectBalancers: in.Balancers, projectGroups: in.Groups}, nil
}

// readAssignmentInput lists the project's cloud resources, so that assign.Of can decide which belong to the Service.
func (o *Observer) readAssignmentInput(ctx context.Context, kube KubeState) (in *assign.Input, err error) {
	in = &assign.Input{
		Cluster: kube.Cluster, Config: o.options.Config, Classes: o.options.Classes, Settings: kube.Settings,
		Services: kube.Services, Nodes: kube.Nodes, Trees: map[string]*tree.Balancer{}, Index: &o.claims, Now: time.Now(),
	}
	in.Balancers, err = o.inventory.Balancers(ctx, kube.Since, kube.Cluster.Tag(), spec.BalancerID(kube.Service))
	if errors.Is(err, inventory.ErrUnreadable) {
		return nil, fmt.Errorf("%w; use the credentials of its project in cloud.conf, or remove the annotation %s to get a new load balancer", err, spec.LoadBalancerID)
	}
	if err != nil {
		return nil, err
	}
	if in.FloatingIPs, err = o.inventory.FloatingIPs.Since(ctx, kube.Since); err != nil {
		return nil, fmt.Errorf("list floating IPs: %w", err)
	}
	for _, b := range assign.Candidates(in, kube.Service) {
		if in.Trees[b.ID] = kube.preloadedBalancers[b.ID]; in.Trees[b.ID] != nil {
			continue
		}
		if in.Trees[b.ID], err = o.inventory.WithParts(ctx, b); err != nil {
			return nil, err
		}
	}
	for _, port := range assign.DoubtfulPorts(in, kube.Service) {
		found, err := o.cloud.FloatingIPs(ctx, port)
		if err != nil && !cloud.Forbidden(err) {
			return nil, fmt.Errorf("list the floating IPs of port %s: %w", port, err)
		}
		in.Unlisted = append(in.Unlisted, lists.Pointers(found)...)
	}
	if in.Groups, err = o.readGroups(ctx, kube); err != nil {
		return nil, fmt.Errorf("list security groups: %w", err)
	}
	if assign.NeedsProof(in) {
		facts, err := o.inventory.Facts(ctx, nil, spec.Needs{Subnets: true, Ports: true}, kube.Nodes, nil)
		if err != nil {
			return nil, err
		}
		in.Ports = facts.Ports
		in.Subnets = facts.Subnets
	}
	return in, nil
}

// readGroups returns the project's security groups if the Service can have a managed one, and otherwise nil.
//
// Without manage-security-groups, a cleanup still deletes a group from the time when the setting was on. This process
// creates none, so an old list suffices to show that the Service has none.
func (o *Observer) readGroups(ctx context.Context, kube KubeState) ([]*neutron.SecurityGroup, error) {
	if !o.options.Config.ManageSecurityGroups {
		if !kube.CleaningUp {
			return nil, nil
		}
		service := spec.ServiceOf(kube.Service)
		isOwn := func(g *neutron.SecurityGroup) bool { return assign.IsGroupOf(kube.Cluster, service, g) }
		groups, err := o.inventory.Groups.Since(ctx, time.Now().Add(-inventory.AnyAge))
		if err != nil || !slices.ContainsFunc(groups, isOwn) {
			return groups, err
		}
	}
	return o.inventory.Groups.Since(ctx, kube.Since)
}

// RecomputeAssignment decides again which cloud resources the Service is allowed to use, just before step s runs. The
// cached resource lists are recent enough for that, because they include every write that this process has made for
// other Services. services is the current list of all Services.
func (o *Observer) RecomputeAssignment(ctx context.Context, observed *Observation, s step.Step, services []*v1.Service) (_ assign.Grant, err error) {
	kube, in := &observed.Kube, *observed.Assigned.Input
	in.Services = services
	if in.FloatingIPs, err = o.inventory.FloatingIPs.Since(ctx, kube.Since); err != nil {
		return assign.Grant{}, fmt.Errorf("list floating IPs: %w", err)
	}
	// Refresh the load balancers only before a create, because no other step takes a VIP or a port.
	if step.Is[plan.CreateLoadBalancer](s) {
		if in.Balancers, err = o.inventory.Balancers(ctx, kube.Since, kube.Cluster.Tag(), ""); err != nil {
			return assign.Grant{}, err
		}
		existing := lists.Map(assign.Candidates(&in, kube.Service), func(b *tree.Balancer) string { return b.ID })
		in.Trees = maps.Clone(in.Trees)
		maps.DeleteFunc(in.Trees, func(id string, _ *tree.Balancer) bool { return !slices.Contains(existing, id) })
	}
	return assign.Of(&in, kube.Service, kube.CleaningUp), nil
}

// SLAACExplanation tells the user why an address from FindSLAACAddress cannot be kept.
const SLAACExplanation = "its subnet assigns addresses automatically (SLAAC)"

// FindSLAACAddress returns a VIP of b whose subnet derives addresses from the port's MAC address, or "". Neutron does not
// allow such an address to be assigned to another port.
func (o *Observer) FindSLAACAddress(ctx context.Context, b *tree.Balancer) (string, error) {
	vips := lists.Filter(b.VIPs(), func(vip tree.VIP) bool { return netutils.IsIPv6String(vip.Address) })
	if len(vips) == 0 {
		return "", nil
	}
	subnets, err := o.cloud.Subnets(ctx)
	if err != nil {
		return "", fmt.Errorf("list subnets: %w", err)
	}
	for _, vip := range vips {
		if slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.ID == vip.SubnetID && s.Automatic }) {
			return vip.Address, nil
		}
	}
	return "", nil
}
