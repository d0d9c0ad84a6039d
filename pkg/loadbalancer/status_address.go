package loadbalancer

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// status returns what the Service is to show, and the address behind that; "" if it keeps what it shows. A Service that
// is served in part shows its address. One that is not served keeps the old address, of which the status is the only
// record, unless it has lost that address.
func (observed *observation) status(service *v1.Service, failure error) (*v1.LoadBalancerStatus, string) {
	address := observed.intent.Address(observed.desired, observed.actual)
	if failure == nil || observed.servesInPart(service, address) {
		return observed.intent.Status(observed.desired, observed.actual), address
	}
	if observed.statusMisleads(service) {
		return &v1.LoadBalancerStatus{}, ""
	}
	shown := service.Status.LoadBalancer.DeepCopy()
	shown.Ingress = slices.DeleteFunc(shown.Ingress, func(i v1.LoadBalancerIngress) bool { return slices.Contains(observed.assigned.Lost, i.IP) })
	return shown, ""
}

// servesInPart reports whether a Service that is not served as it asks is to show an address all the same.
func (observed *observation) servesInPart(service *v1.Service, address string) bool {
	if address == "" || observed.assigned.Role != assign.Member || !plan.Serves(observed.desired, observed.actual) {
		return false
	}
	isNew := len(service.Status.LoadBalancer.Ingress) == 0 && service.Annotations[spec.LoadBalancerAddress] != address
	if isNew && !observed.canForward() {
		return false // tools such as helm --wait take an address for success
	}
	if observed.invalid == nil {
		return true
	}
	// An invalid Service changes no status that is right, and announces no address that may be too open.
	needsAddress := len(service.Status.LoadBalancer.Ingress) == 0 || observed.statusMisleads(service)
	safe := observed.certain.Ranges || service.Annotations[spec.LoadBalancerAddress] == address
	return needsAddress && safe
}

// canForward reports whether the load balancer has started, and has the security group that it needs to reach the nodes.
func (observed *observation) canForward() bool {
	state := observed.actual.Balancer.Provisioning
	started := state == tree.Active || state == tree.PendingUpdate || observed.servesDespiteError()
	return started && !plan.LacksSecurityGroup(observed.desired, observed.actual)
}

// statusMisleads reports whether the Service has lost its first address, or is internal behind a floating IP.
func (observed *observation) statusMisleads(service *v1.Service) bool {
	return observed.assigned.Exposed || slices.Contains(observed.assigned.Lost, cmp.Or(spec.ShownAddresses(service)...))
}

// dropMisleadingAnnotations removes the annotations of a refused Service that is to show no address.
func (observed *observation) dropMisleadingAnnotations(patch *servicePatch, service *v1.Service, status *v1.LoadBalancerStatus) {
	if observed.assigned.Refused == nil || len(status.Ingress) > 0 {
		return
	}
	wasGuest := spec.MentionsOf(service).SharedWith != ""
	evicted := wasGuest && len(observed.actual.Former) > 0
	if len(service.Status.LoadBalancer.Ingress) == 0 && !evicted {
		return
	}
	patch.annotate(service, spec.LoadBalancerAddress, nil) // with the address and no status, the Service would pass for a copy
	if observed.actual.MissingID != "" && !wasGuest {
		patch.annotate(service, spec.LoadBalancerID, nil) // the id alone would pass for a request to share
	}
}

// wroteBalancerID reports whether the annotation load-balancer-id is the controller's record, and no request to share.
func (observed *observation) wroteBalancerID() bool {
	return observed.actual.Owned || observed.actual.MissingID != "" || observed.assigned.Copied
}
