package observe

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// dropUnavailableAddresses removes these addresses from the Service's parsed settings:
//   - An address that is still in the Service's status, but no longer belongs to the Service.
//   - A spec.loadBalancerIP that cloud-provider-openstack ignored. Applying it would change the address that clients
//     use.
//
// Call it before Intent.Resolve.
func (observed *Observation) dropUnavailableAddresses() {
	observed.Intent = observed.Intent.WithoutKnownAddresses(observed.Assigned.Lost).KeepingAddress(observed.Actual)
}

// IsInternalButExposed reports whether the Service is internal, but its load balancer has a floating IP that the
// Service is not allowed to remove.
func (observed *Observation) IsInternalButExposed() bool { return observed.Assigned.Exposed }

// RelatedServices returns the other Services that use or request this Service's load balancer or address.
func (observed *Observation) RelatedServices() []*v1.Service { return observed.Assigned.Neighbours }

// setDepartingServices records in the desired state which other Services no longer need the shared load balancer.
func (observed *Observation) setDepartingServices() {
	observed.Desired.DepartingServices = observed.Assigned.Departing
}

// limitToAssignedResources removes from the desired state the addresses and ports that the Service is not allowed to
// use. internalOnly is true if the Service's listeners are restricted to internal clients.
func (observed *Observation) limitToAssignedResources(internalOnly bool) {
	g, b, want := &observed.Assigned, observed.Actual.Balancer, &observed.Desired.Balancer
	observed.Desired.KnownAddress = cmp.Or(observed.Desired.KnownAddress, g.Known)
	if notice := observed.Intent.StaysPrivate(observed.Actual); notice != nil && observed.Desired.FloatingIP != nil {
		observed.Desired.FloatingIP = &tree.DesiredFloatingIP{Unusable: true}
		observed.Notices = append(observed.Notices, *notice)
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
		observed.Notices = append(observed.Notices, spec.Notice{Reason: spec.SettingNotSupported, Advice: true, Message: fmt.Sprintf(
			"restrict=sharing in cloud.conf does not allow load balancer %s for this namespace; the Service keeps using it, but cannot join it again after leaving", b.ID)})
	}
}

// warnOrRejectExposedService warns that an internal Service shares a load balancer that has a floating IP. internalOnly
// is true if the Service's listeners accept only internal clients.
//
// If internalOnly is false and the Service does not use this load balancer yet, the Service gets an error instead of
// the warning, and no listeners.
func (observed *Observation) warnOrRejectExposedService(internalOnly bool) {
	b := observed.Actual.Balancer
	cause := fmt.Sprintf("the Service is internal, but shares load balancer %s, which has a floating IP", b.ID)
	inError := b.Provisioning == tree.Failed || observed.Children.Failed
	unenforced := slices.ContainsFunc(observed.Notices, func(n spec.Notice) bool { return n.Reason == spec.SourceRangesNotEnforced })
	var effect string
	switch {
	case internalOnly && inError:
		effect = "It may be reachable from outside while the load balancer or one of its listeners, pools or members is in ERROR"
	case internalOnly && unenforced:
		effect = "It may be reachable from outside; see the event " + spec.SourceRangesNotEnforced
	case internalOnly:
		effect = "Only clients in the project's own subnets, or in private source ranges, can connect"
	case b.HasVIP(observed.Assigned.Known):
		effect = "It is reachable from outside, because this load balancer cannot restrict its clients"
	default:
		observed.Desired.Balancer.Listeners = []tree.Listener{}
		observed.addDeniedError(errors.New(cause + " and cannot restrict its clients; the Service is not served until the other Services stop using it"))
		return
	}
	observed.Notices = append(observed.Notices, spec.Notice{Reason: signals.Exposed.Reason, Message: cause + ". " + effect, Advice: internalOnly && !inError})
}

func (observed *Observation) addDeniedError(why error) {
	observed.DeniedErr = cloud.Join(observed.DeniedErr, why)
}
