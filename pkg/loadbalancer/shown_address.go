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
func (seen *observation) status(service *v1.Service, failure error) (*v1.LoadBalancerStatus, string) {
	address := seen.intent.Address(seen.desired, seen.actual)
	if failure == nil || seen.servesInPart(service, address) {
		return seen.intent.Status(seen.desired, seen.actual), address
	}
	if seen.statusMisleads(service) {
		return &v1.LoadBalancerStatus{}, ""
	}
	shown := service.Status.LoadBalancer.DeepCopy()
	shown.Ingress = slices.DeleteFunc(shown.Ingress, func(i v1.LoadBalancerIngress) bool { return slices.Contains(seen.grant.Lost, i.IP) })
	return shown, ""
}

// servesInPart reports whether a Service that is not served as it asks is to show an address all the same.
func (seen *observation) servesInPart(service *v1.Service, address string) bool {
	if address == "" || seen.grant.Role != assign.Member || !plan.Serves(seen.desired, seen.actual) {
		return false
	}
	isNew := len(service.Status.LoadBalancer.Ingress) == 0 && service.Annotations[spec.LoadBalancerAddress] != address
	if isNew && !seen.canForward() {
		return false // tools such as helm --wait take an address for success
	}
	if seen.invalid == nil {
		return true
	}
	// An invalid Service changes no status that is right, and announces no address that may be too open.
	needsAddress := len(service.Status.LoadBalancer.Ingress) == 0 || seen.statusMisleads(service)
	safe := seen.certain.Ranges || service.Annotations[spec.LoadBalancerAddress] == address
	return needsAddress && safe
}

// canForward reports whether the load balancer has started, and has the security group that it needs to reach the nodes.
func (seen *observation) canForward() bool {
	state := seen.actual.Balancer.Provisioning
	started := state == tree.Active || state == tree.PendingUpdate || seen.servesDespiteError()
	return started && !plan.LacksSecurityGroup(seen.desired, seen.actual)
}

// statusMisleads reports whether the Service has lost its first address, or is internal behind a floating IP.
func (seen *observation) statusMisleads(service *v1.Service) bool {
	return seen.grant.Exposed || slices.Contains(seen.grant.Lost, cmp.Or(spec.ShownAddresses(service)...))
}

// dropMisleadingAnnotations removes the annotations of a refused Service that is to show no address.
func (seen *observation) dropMisleadingAnnotations(patch *servicePatch, service *v1.Service, status *v1.LoadBalancerStatus) {
	if seen.grant.Refused == nil || len(status.Ingress) > 0 {
		return
	}
	wasGuest := spec.MentionsOf(service).SharedWith != ""
	evicted := wasGuest && len(seen.actual.Former) > 0
	if len(service.Status.LoadBalancer.Ingress) == 0 && !evicted {
		return
	}
	patch.annotate(service, spec.LoadBalancerAddress, nil) // with the address and no status, the Service would pass for a copy
	if seen.actual.MissingID != "" && !wasGuest {
		patch.annotate(service, spec.LoadBalancerID, nil) // the id alone would pass for a request to share
	}
}

// wroteBalancerID reports whether the annotation load-balancer-id is the controller's record, and no request to share.
func (seen *observation) wroteBalancerID() bool {
	return seen.actual.Owned || seen.actual.MissingID != "" || seen.grant.Copied
}
