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

// statusToPublish returns the Service's new load balancer status and IP address. failure is the reconcile's error, if
// any.
//
// If the failure prevents publishing, the returned address is "". The returned status then keeps the published
// addresses that still belong to the Service, because the status is the only record of them.
func (observed *observation) statusToPublish(service *v1.Service, failure error) (*v1.LoadBalancerStatus, string) {
	address := observed.intent.Address(observed.desired, observed.actual)
	if failure == nil || observed.canPublishDespiteFailure(address) {
		return observed.intent.Status(observed.desired, observed.actual), address
	}
	if observed.statusIsMisleading(service) {
		return &v1.LoadBalancerStatus{}, ""
	}
	published := service.Status.LoadBalancer.DeepCopy()
	published.Ingress = slices.DeleteFunc(published.Ingress, func(i v1.LoadBalancerIngress) bool { return slices.Contains(observed.assigned.Lost, i.IP) })
	return published, ""
}

// canPublishDespiteFailure reports whether the address can be written to the Service's status after a failed reconcile.
func (observed *observation) canPublishDespiteFailure(address string) bool {
	service := observed.kube.Service
	if address == "" || observed.assigned.Role != assign.Member || !plan.Serves(observed.desired, observed.actual) {
		return false
	}
	isNew := len(service.Status.LoadBalancer.Ingress) == 0 && service.Annotations[spec.LoadBalancerAddress] != address
	if isNew && !observed.canForwardTraffic() {
		return false // tools such as helm --wait treat a published address as success
	}
	if observed.invalidErr == nil {
		return true
	}
	// An invalid Service gets a new status only if its status is empty or wrong. If its source ranges are unknown, only
	// the address that it has published before is allowed.
	needsAddress := len(service.Status.LoadBalancer.Ingress) == 0 || observed.statusIsMisleading(service)
	safe := observed.reliableValues.Ranges || service.Annotations[spec.LoadBalancerAddress] == address
	return needsAddress && safe
}

// canForwardTraffic reports whether the load balancer has started, and has the security group that it needs to reach the nodes.
func (observed *observation) canForwardTraffic() bool {
	state := observed.actual.Balancer.Provisioning
	started := state == tree.Active || state == tree.PendingUpdate || observed.servesDespiteError()
	return started && !plan.LacksSecurityGroup(observed.desired, observed.actual)
}

// statusIsMisleading reports whether the addresses in the Service's status would give a wrong impression:
//   - The Service is internal, but its load balancer has a floating IP.
//   - The first address in the status no longer belongs to the Service.
func (observed *observation) statusIsMisleading(service *v1.Service) bool {
	return observed.assigned.Exposed || slices.Contains(observed.assigned.Lost, cmp.Or(spec.ShownAddresses(service)...))
}

// dropMisleadingAnnotations makes the patch remove the Service's stale address and ID annotations. It does so only if
// the Service is not allowed to use the load balancer or VIP port that it specifies, and its new status is empty.
func (observed *observation) dropMisleadingAnnotations(patch *servicePatch, service *v1.Service, status *v1.LoadBalancerStatus) {
	if observed.assigned.Refused == nil || len(status.Ingress) > 0 {
		return
	}
	wasGuest := spec.MentionsOf(service).SharedWith != ""
	evicted := wasGuest && len(observed.actual.Former) > 0
	if len(service.Status.LoadBalancer.Ingress) == 0 && !evicted {
		return
	}
	// Remove the address annotation together with the status. If only the annotation had an address, the next reconcile
	// would conclude that the annotations were copied from another Service's manifest.
	patch.annotate(service, spec.LoadBalancerAddress, nil)
	if observed.actual.MissingID != "" && !wasGuest {
		patch.annotate(service, spec.LoadBalancerID, nil) // the ID alone would look like a request to share a load balancer
	}
}

// controllerWroteIDAnnotation reports whether the load-balancer-id annotation comes from the controller, rather than from a user
// who wants to share a load balancer.
func (observed *observation) controllerWroteIDAnnotation() bool {
	return observed.actual.Owned || observed.actual.MissingID != "" || observed.assigned.Copied
}
