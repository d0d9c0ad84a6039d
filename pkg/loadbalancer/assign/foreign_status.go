package assign

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// conditionReady is the type of the Service condition that the controller sets.
const conditionReady = "LoadBalancerReady"

// HasForeignStatus reports whether the address in the Service's status was written by another implementation of load
// balancers, such as MetalLB. That is assumed unless an annotation, a load balancer or a floating IP shows that this
// cloud has served the Service. assigned is the result of Of for the Service.
func HasForeignStatus(service *v1.Service, assigned Grant) bool {
	if len(service.Status.LoadBalancer.Ingress) == 0 || recordsBalancer(service) {
		return false
	}
	a := newAssigner(newLookup(assigned.Input), service)
	// Old releases of cloud-provider-openstack write only the ID. But so does a user, for a Service that was then rejected.
	if assigned.MissingID != "" && !a.wasRejected() {
		return false
	}
	for _, b := range assigned.Input.Trees {
		adopted := assigned.Owned && b.ID == assigned.Balancer.ID && !a.hasClusterTag(b)
		if adopted || a.statusMayHaveAddressOf(b) {
			return false
		}
	}
	return !slices.ContainsFunc(spec.ShownAddresses(service), a.isFloatingIPOfLostBalancer)
}

// WithoutStatus returns a copy of a Service with a foreign status, in which the status is empty, and the resources that are
// assigned to that copy. An address of another load balancer of the project remains in Grant.Lost, so that it is still
// removed from the status.
func WithoutStatus(service *v1.Service, assigned Grant, cleaningUp bool) (*v1.Service, Grant) {
	service = service.DeepCopy()
	service.Status.LoadBalancer = v1.LoadBalancerStatus{}
	l, next := newLookup(assigned.Input), Of(assigned.Input, service, cleaningUp)
	next.Lost = lists.Filter(assigned.Lost, func(address string) bool {
		f := l.floatingIP(address)
		return len(l.balancersWithVIP(address)) > 0 || f != nil && l.balancerOnPort(f.PortID) != nil
	})
	return service, next
}

// recordsBalancer reports whether the Service has an annotation or a condition that is written only with the address of
// an Octavia load balancer.
func recordsBalancer(service *v1.Service) bool {
	annotated := service.Annotations[spec.LoadBalancerAddress] != "" || service.Annotations[spec.LoadBalancerSettings] != ""
	return annotated || meta.IsStatusConditionTrue(service.Status.Conditions, conditionReady)
}

// wasRejected reports whether the controller found the Service invalid, or refused its request to share a load balancer.
func (a *assigner) wasRejected() bool {
	ready := meta.FindStatusCondition(a.service.Status.Conditions, conditionReady)
	return ready != nil && (ready.Reason == "Invalid" || ready.Reason == "Refused")
}

// statusMayHaveAddressOf reports whether the Service's status has an address of b, or a host name instead of an address.
func (a *assigner) statusMayHaveAddressOf(b *tree.Balancer) bool {
	return slices.ContainsFunc(a.service.Status.LoadBalancer.Ingress, func(i v1.LoadBalancerIngress) bool { return i.IP == "" || a.hasAddress(b, i.IP) })
}

// isFloatingIPOfLostBalancer reports whether the address is a floating IP that a deleted load balancer may have left
// behind. The floating IP of a node, which k3s publishes, is attached to the node's port and does not count.
func (a *assigner) isFloatingIPOfLostBalancer(address string) bool {
	f := a.floatingIP(address)
	return f != nil && (f.PortID == "" || f.PortID == a.claim.PortID || a.isFloatingIPOf(a.serviceRef, f))
}
