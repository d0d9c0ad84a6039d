package report

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// warnOfChangedPrivateVIP records an event if recreating the load balancer has changed the VIP behind the Service's
// floating IP. That VIP is not published, but other servers in the network might use it. done lists the steps that this
// reconcile has applied.
func (r *Reporter) warnOfChangedPrivateVIP(observed *observe.Observation, done []step.Step) {
	b, published := observed.Actual.Balancer, spec.ShownAddresses(observed.Kube.Service)
	for _, s := range done {
		create, _ := s.(plan.CreateLoadBalancer)
		old := create.Desired.Public()
		isUnpublished := len(published) > 0 && !slices.Contains(published, old.Address) && netutils.IsIPv4String(old.Address)
		if old.Kept && isUnpublished && !b.HasVIP(old.Address) {
			r.events.Event(observed.Kube.Service, signals.AddressChanged, b.ID+" "+old.Address, fmt.Sprintf(
				"The recreated load balancer %s has the private address %s, because %s is in use", b.ID, b.Public().Address, old.Address))
		}
	}
}

// warnOfExternalIPs records an event if a new floating IP was allocated for a Service that sets spec.externalIPs. The
// user probably expected that field to select the address.
func (r *Reporter) warnOfExternalIPs(service *v1.Service, done []step.Step) {
	if len(service.Spec.ExternalIPs) > 0 && spec.AskedAddress(service) == "" && plan.Has[plan.CreateFloatingIP](done) {
		r.events.Event(service, signals.ExternalIPsIgnored, "", fmt.Sprintf(
			"A new floating IP was allocated, because spec.externalIPs is not used for the load balancer. To use the floating IP %s, set the annotation %sload-balancer-ip",
			service.Spec.ExternalIPs[0], spec.Prefix))
	}
}

// reportUnreleasedFloatingIPs records an event for each unused floating IP that stays allocated although keep-floatingip is
// off. observed may be nil.
func (r *Reporter) reportUnreleasedFloatingIPs(observed *observe.Observation) {
	if observed == nil || observed.Desired.KeepFloatingIP {
		return
	}
	for _, f := range observed.Actual.FloatingIPs {
		claim := observed.Actual.Claims.To[f.Address]
		attached := f.PortID != "" && f.PortID != observed.Desired.Balancer.VIP.PortID
		neededByOthers := attached || claim.Contested || claim.Denied != ""
		if why := floatingIPRetentionReason(observed, f); why != "" && !neededByOthers {
			r.events.Event(observed.Kube.Service, signals.FloatingIPKept, f.Address, fmt.Sprintf(
				"Floating IP %s stays in the project, because %s. %s", f.Address, why, retainedFloatingIPAdvice(observed, f)))
		}
	}
}

// retainedFloatingIPAdvice says what to do with a floating IP that was not released. It suggests a release only if the
// floating IP belongs to this cluster.
func retainedFloatingIPAdvice(observed *observe.Observation, f tree.FloatingIP) string {
	if observed.Kube.Cluster.Marked(nil, f.Description) {
		return "If you no longer need it, see docs/reference/events.md#floatingipkept"
	}
	return "To look up its owner, run: " + string(text.Commandf("openstack floating ip show %s", f.Address))
}

// floatingIPRetentionReason explains why a floating IP was not released. It returns "" if the user has no reason to
// expect a release.
func floatingIPRetentionReason(observed *observe.Observation, f tree.FloatingIP) string {
	markedAsRetained := strings.HasPrefix(f.Description, owner.KeptPrefix)
	switch {
	case markedAsRetained && f.Address == observed.Desired.PinnedAddress:
		return "the Service requests this address"
	case markedAsRetained:
		return `it was retained earlier, and keep-floatingip: "false" does not release it`
	case spec.DeclinesToKeep(observed.Kube.Service):
		return "this cluster did not allocate it for the Service"
	default:
		return ""
	}
}
