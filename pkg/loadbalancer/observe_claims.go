package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// addressConflictState keeps two Services from taking the same address or port. The zero value is ready to use.
type addressConflictState struct {
	index assign.Index
	// locks serializes the calls in guardAddresses. The key is an address or a port ID.
	locks keylock.Locks
}

// observeAssignedResources reads the project's cloud resources, and returns an observation with those that the Service
// is allowed to use. The observation has no desired state yet.
//
// If another implementation wrote the Service's status, the observation has a copy of the Service without it, so that
// the Service is treated as new.
func (c *Controller) observeAssignedResources(ctx context.Context, kube kubeState) (*observation, error) {
	in, err := c.readAssignmentInput(ctx, kube)
	if err != nil {
		return nil, err
	}
	assigned := assign.Of(in, kube.Service, kube.cleaningUp)
	if kube.Settings == "" && assign.HasForeignStatus(kube.Service, assigned) {
		kube.Service, assigned = assign.WithoutStatus(kube.Service, assigned, kube.cleaningUp)
	}
	kube.Input = kube.Using(assigned.Actual)
	return &observation{kube: kube, assigned: assigned, actual: assigned.Actual, projectBalancers: in.Balancers, projectGroups: in.Groups}, nil
}

// dropUnavailableAddresses removes these addresses from the Service's parsed settings:
//   - An address that is still in the Service's status, but no longer belongs to the Service.
//   - A spec.loadBalancerIP that cloud-provider-openstack ignored. Applying it would change the address that clients
//     use.
//
// Call it before Intent.Resolve.
func (observed *observation) dropUnavailableAddresses() {
	observed.intent = observed.intent.WithoutKnownAddresses(observed.assigned.Lost).KeepingAddress(observed.actual)
}

// isInternalButExposed reports whether the Service is internal, but its load balancer has a floating IP that the
// Service is not allowed to remove.
func (observed *observation) isInternalButExposed() bool { return observed.assigned.Exposed }

// relatedServices returns the other Services that use or request this Service's load balancer or address.
func (observed *observation) relatedServices() []*v1.Service { return observed.assigned.Neighbours }

// setDepartingServices records in the desired state which other Services no longer need the shared load balancer.
func (observed *observation) setDepartingServices() {
	observed.desired.DepartingServices = observed.assigned.Departing
}

// readAssignmentInput lists the project's cloud resources, so that assign.Of can decide which belong to the Service.
func (c *Controller) readAssignmentInput(ctx context.Context, kube kubeState) (in *assign.Input, err error) {
	in = &assign.Input{
		Cluster: kube.Cluster, Config: c.options.Config, Classes: c.options.Classes, Settings: kube.Settings,
		Services: kube.services, Nodes: kube.Nodes, Trees: map[string]*tree.Balancer{}, Index: &c.addressConflicts.index, Now: time.Now(),
	}
	in.Balancers, err = c.inventory.Balancers(ctx, kube.since, kube.Cluster.Tag(), spec.BalancerID(kube.Service))
	if errors.Is(err, inventory.ErrUnreadable) {
		return nil, fmt.Errorf("%w; use the credentials of its project in cloud.conf, or remove the annotation %s to get a new load balancer", err, spec.LoadBalancerID)
	}
	if err != nil {
		return nil, err
	}
	if in.FloatingIPs, err = c.inventory.FloatingIPs.Since(ctx, kube.since); err != nil {
		return nil, fmt.Errorf("list floating IPs: %w", err)
	}
	for _, b := range assign.Candidates(in, kube.Service) {
		if in.Trees[b.ID] = kube.preloadedBalancers[b.ID]; in.Trees[b.ID] != nil {
			continue
		}
		if in.Trees[b.ID], err = c.inventory.WithParts(ctx, b); err != nil {
			return nil, err
		}
	}
	for _, port := range assign.DoubtfulPorts(in, kube.Service) {
		found, err := c.applier.Cloud.FloatingIPs(ctx, port)
		if err != nil && !cloud.Forbidden(err) {
			return nil, fmt.Errorf("list the floating IPs of port %s: %w", port, err)
		}
		in.Unlisted = append(in.Unlisted, lists.Pointers(found)...)
	}
	if kube.cleaningUp || c.options.Config.ManageSecurityGroups {
		if in.Groups, err = c.inventory.Groups.Since(ctx, kube.since); err != nil {
			return nil, fmt.Errorf("list security groups: %w", err)
		}
	}
	if assign.NeedsProof(in) {
		facts, err := c.inventory.Facts(ctx, nil, spec.Needs{Subnets: true, Ports: true}, kube.Nodes, nil)
		if err != nil {
			return nil, err
		}
		in.Ports = facts.Ports
		in.Subnets = facts.Subnets
	}
	return in, nil
}

// canPlanFully reports whether all changes can be planned for the Service. It is false if the Service is invalid, or
// waits for a shared load balancer to be recreated. In those cases, only access restrictions and member updates are
// applied.
func (observed *observation) canPlanFully() bool {
	valid := observed.invalidErr == nil || observed.desired.Gone
	waits := observed.assigned.Role != assign.Member && observed.actual.Balancer == nil
	return valid && !waits
}

// limitToAssignedResources removes from the desired state the addresses and ports that the Service is not allowed to
// use. internalOnly is true if the Service's listeners are restricted to internal clients.
func (observed *observation) limitToAssignedResources(internalOnly bool) {
	g, b, want := &observed.assigned, observed.actual.Balancer, &observed.desired.Balancer
	observed.desired.KnownAddress = cmp.Or(observed.desired.KnownAddress, g.Known)
	if notice := observed.intent.StaysPrivate(observed.actual); notice != nil && observed.desired.FloatingIP != nil {
		observed.desired.FloatingIP = &tree.DesiredFloatingIP{Unusable: true}
		observed.notices = append(observed.notices, *notice)
	}
	if g.Claims.To[want.VIP.PortID].Denied != "" {
		want.VIP.PortID = ""
	}
	for i := range want.Listeners {
		if port := want.Listeners[i].Key(); g.Reserved[port] != "" {
			observed.addDeniedError(&plan.ConflictError{Key: port, Balancer: b.Name, Holders: []string{g.Reserved[port]}})
		}
	}
	want.Listeners = slices.DeleteFunc(want.Listeners, func(l tree.Listener) bool { return g.Reserved[l.Key()] != "" })
	if g.Role == assign.Follower {
		observed.addDeniedError(fmt.Errorf("the owner of load balancer %s has not attached its floating IP yet", b.ID))
	}
	if g.Exposed {
		observed.warnOrRejectExposedService(internalOnly)
	}
	if g.Outside {
		observed.notices = append(observed.notices, spec.Notice{Reason: spec.SettingNotSupported, Advice: true, Message: fmt.Sprintf(
			"restrict=sharing in cloud.conf does not allow load balancer %s for this namespace; the Service keeps using it, but cannot join it again after leaving", b.ID)})
	}
}

// warnOrRejectExposedService warns that an internal Service shares a load balancer that has a floating IP. internalOnly
// is true if the Service's listeners accept only internal clients.
//
// If internalOnly is false and the Service does not use this load balancer yet, the Service gets an error instead of
// the warning, and no listeners.
func (observed *observation) warnOrRejectExposedService(internalOnly bool) {
	b := observed.actual.Balancer
	cause := fmt.Sprintf("the Service is internal, but shares load balancer %s, which has a floating IP", b.ID)
	inError := b.Provisioning == tree.Failed || observed.children.Failed
	unenforced := slices.ContainsFunc(observed.notices, func(n spec.Notice) bool { return n.Reason == spec.SourceRangesNotEnforced })
	var effect string
	switch {
	case internalOnly && inError:
		effect = "It may be reachable from outside while the load balancer or one of its listeners, pools or members is in ERROR"
	case internalOnly && unenforced:
		effect = "It may be reachable from outside; see the event " + spec.SourceRangesNotEnforced
	case internalOnly:
		effect = "Only clients in the project's own subnets, or in private source ranges, can connect"
	case b.HasVIP(observed.assigned.Known):
		effect = "It is reachable from outside, because this load balancer cannot restrict its clients"
	default:
		observed.desired.Balancer.Listeners = []tree.Listener{}
		observed.addDeniedError(errors.New(cause + " and cannot restrict its clients; the Service is not served until the other Services stop using it"))
		return
	}
	observed.notices = append(observed.notices, spec.Notice{Reason: signals.Exposed.Reason, Message: cause + ". " + effect, Advice: internalOnly && !inError})
}

func (observed *observation) addDeniedError(why error) {
	observed.deniedErr = cloud.Join(observed.deniedErr, why)
}
