package plan

import (
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Alone reports whether the load balancer is the Service's own, and serves no other Service. Only then Plan recreates it.
func Alone(desired tree.Desired, actual tree.Actual) bool {
	return actual.Owned && len(newView(desired, actual).others) == 0
}

// DeleteShared returns the step that deletes a shared load balancer in ERROR. next is the step that one of its Services
// will plan afterwards.
func DeleteShared(b *tree.Balancer, next CreateLoadBalancer) step.Step {
	next.Desired.VIP, next.Desired.AdditionalVIPs = sameAddresses(&next.Desired, b)
	return DeleteLoadBalancer{ID: b.ID, Label: b.Label(), Cascade: true, For: &next, Why: "it is in ERROR, and is recreated for all its Services"}
}
