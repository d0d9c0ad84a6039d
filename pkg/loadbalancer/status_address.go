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

// statusToPublish returns the Service's new load balancer status and its IP address. If the reconcile failed and the
// load balancer does not even partly work, the returned address is empty and the old status is preserved, because it is
// the only record of the old address. Addresses that the Service has lost are still removed.
func (observed *observation) statusToPublish(service *v1.Service, failure error) (*v1.LoadBalancerStatus, string) {
	address := observed.intent.Address(observed.desired, observed.actual)
	if failure == nil || observed.canPublishDespiteFailure(service, address) {
		return observed.intent.Status(observed.desired, observed.actual), address
	}
	if observed.statusIsMisleading(service) {
		return &v1.LoadBalancerStatus{}, ""
	}
	published := service.Status.LoadBalancer.DeepCopy()
	published.Ingress = slices.DeleteFunc(published.Ingress, func(i v1.LoadBalancerIngress) bool { return slices.Contains(observed.assigned.Lost, i.IP) })
	return published, ""
}

// canPublishDespiteFailure reports whether the load balancer works well enough to publish its address although the
// reconcile failed.
func (observed *observation) canPublishDespiteFailure(service *v1.Service, address string) bool {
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
	// For an invalid Service, leave a correct status unchanged, and publish no new address whose source ranges may not be
	// enforced.
	needsAddress := len(service.Status.LoadBalancer.Ingress) == 0 || observed.statusIsMisleading(service)
	safe := observed.certain.Ranges || service.Annotations[spec.LoadBalancerAddress] == address
	return needsAddress && safe
}

// canForwardTraffic reports whether the load balancer has started, and has the security group that it needs to reach the nodes.
func (observed *observation) canForwardTraffic() bool {
	state := observed.actual.Balancer.Provisioning
	started := state == tree.Active || state == tree.PendingUpdate || observed.servesDespiteError()
	return started && !plan.LacksSecurityGroup(observed.desired, observed.actual)
}

// statusIsMisleading reports whether the Service has lost the first address in its status, or is internal but has a
// floating IP on its load balancer.
func (observed *observation) statusIsMisleading(service *v1.Service) bool {
	return observed.assigned.Exposed || slices.Contains(observed.assigned.Lost, cmp.Or(spec.ShownAddresses(service)...))
}

// dropMisleadingAnnotations removes stale address and ID annotations from a Service that may not use the load balancer
// it refers to, and whose new status has no address.
func (observed *observation) dropMisleadingAnnotations(patch *servicePatch, service *v1.Service, status *v1.LoadBalancerStatus) {
	if observed.assigned.Refused == nil || len(status.Ingress) > 0 {
		return
	}
	wasGuest := spec.MentionsOf(service).SharedWith != ""
	evicted := wasGuest && len(observed.actual.Former) > 0
	if len(service.Status.LoadBalancer.Ingress) == 0 && !evicted {
		return
	}
	// With this annotation and no status, the Service would look like a copy of another.
	patch.annotate(service, spec.LoadBalancerAddress, nil)
	if observed.actual.MissingID != "" && !wasGuest {
		patch.annotate(service, spec.LoadBalancerID, nil) // the ID alone would look like a request to share a load balancer
	}
}

// wroteBalancerID reports whether the load-balancer-id annotation comes from the controller, rather than from a user
// who wants to share a load balancer.
func (observed *observation) wroteBalancerID() bool {
	return observed.actual.Owned || observed.actual.MissingID != "" || observed.assigned.Copied
}
