package report

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// statusToPublish returns the Service's new load balancer status and IP address. failure is the reconcile's error, if
// any.
//
// If the failure prevents publishing, the returned address is "". The returned status then keeps the published
// addresses that still belong to the Service, because the status is the only record of them.
func statusToPublish(observed *observe.Observation, service *v1.Service, failure error) (*v1.LoadBalancerStatus, string) {
	address := observed.Intent.Address(observed.Desired, observed.Actual)
	if failure == nil || canPublishDespiteFailure(observed, address) {
		return observed.Intent.Status(observed.Desired, observed.Actual), address
	}
	if statusIsMisleading(observed, service) {
		return &v1.LoadBalancerStatus{}, ""
	}
	published := service.Status.LoadBalancer.DeepCopy()
	published.Ingress = slices.DeleteFunc(published.Ingress, func(i v1.LoadBalancerIngress) bool { return slices.Contains(observed.Assigned.Lost, i.IP) })
	return published, ""
}

// canPublishDespiteFailure reports whether the address can be written to the Service's status after a failed reconcile.
func canPublishDespiteFailure(observed *observe.Observation, address string) bool {
	service := observed.Kube.Service
	if address == "" || observed.Assigned.Role != assign.Member || !plan.Serves(observed.Desired, observed.Actual) {
		return false
	}
	isNew := len(service.Status.LoadBalancer.Ingress) == 0 && service.Annotations[spec.LoadBalancerAddress] != address
	if isNew && !canForwardTraffic(observed) {
		return false // tools such as helm --wait treat a published address as success
	}
	if observed.InvalidErr == nil {
		return true
	}
	// An invalid Service gets a new status only if its status is empty or wrong. If its source ranges are unknown, only
	// the address that it has published before is allowed.
	needsAddress := len(service.Status.LoadBalancer.Ingress) == 0 || statusIsMisleading(observed, service)
	safe := observed.ReliableValues.Ranges || service.Annotations[spec.LoadBalancerAddress] == address
	return needsAddress && safe
}

// canForwardTraffic reports whether the load balancer has started, and has the security group that it needs to reach the nodes.
func canForwardTraffic(observed *observe.Observation) bool {
	state := observed.Actual.Balancer.Provisioning
	started := state == tree.Active || state == tree.PendingUpdate || observed.ServesDespiteError()
	return started && !plan.LacksSecurityGroup(observed.Desired, observed.Actual)
}

// statusIsMisleading reports whether the addresses in the Service's status would give a wrong impression:
//   - The Service is internal, but its load balancer has a floating IP.
//   - The first address in the status no longer belongs to the Service.
func statusIsMisleading(observed *observe.Observation, service *v1.Service) bool {
	return observed.Assigned.Exposed || slices.Contains(observed.Assigned.Lost, cmp.Or(spec.ShownAddresses(service)...))
}

// dropMisleadingAnnotations makes the patch remove the Service's stale address and ID annotations. It does so only if
// the Service is not allowed to use the load balancer or VIP port that it specifies, and its new status is empty.
func dropMisleadingAnnotations(observed *observe.Observation, patch *servicePatch, service *v1.Service, status *v1.LoadBalancerStatus) {
	if observed.Assigned.Refused == nil || len(status.Ingress) > 0 {
		return
	}
	wasGuest := spec.MentionsOf(service).SharedWith != ""
	evicted := wasGuest && len(observed.Actual.Former) > 0
	if len(service.Status.LoadBalancer.Ingress) == 0 && !evicted {
		return
	}
	// Remove the address annotation together with the status. If only the annotation had an address, the next reconcile
	// would conclude that the annotations were copied from another Service's manifest.
	patch.annotate(service, spec.LoadBalancerAddress, nil)
	if observed.Actual.MissingID != "" && !wasGuest {
		patch.annotate(service, spec.LoadBalancerID, nil) // the ID alone would look like a request to share a load balancer
	}
}

// controllerWroteIDAnnotation reports whether the load-balancer-id annotation comes from the controller, rather than from a user
// who wants to share a load balancer.
func controllerWroteIDAnnotation(observed *observe.Observation) bool {
	return observed.Actual.Owned || observed.Actual.MissingID != "" || observed.Assigned.Copied
}
