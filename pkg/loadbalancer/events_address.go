package loadbalancer

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// warnOfChangedPrivateVIP records an event if recreating the load balancer has changed the VIP behind the Service's
// floating IP. That VIP is not published, but other servers in the network might use it. done lists the steps that this
// reconcile has applied.
func (c *Controller) warnOfChangedPrivateVIP(observed *observation, done []step.Step) {
	b, published := observed.actual.Balancer, spec.ShownAddresses(observed.kube.Service)
	for _, s := range done {
		create, _ := s.(plan.CreateLoadBalancer)
		old := create.Desired.Public()
		isUnpublished := len(published) > 0 && !slices.Contains(published, old.Address) && netutils.IsIPv4String(old.Address)
		if old.Kept && isUnpublished && !b.HasVIP(old.Address) {
			c.events.Event(observed.kube.Service, signals.AddressChanged, b.ID+" "+old.Address, fmt.Sprintf(
				"The recreated load balancer %s has the private address %s, because %s is in use", b.ID, b.Public().Address, old.Address))
		}
	}
}

// warnOfExternalIPs records an event if a new floating IP was allocated for a Service that sets spec.externalIPs. The
// user probably expected that field to select the address.
func (c *Controller) warnOfExternalIPs(service *v1.Service, done []step.Step) {
	if len(service.Spec.ExternalIPs) > 0 && spec.AskedAddress(service) == "" && hasStep[plan.CreateFloatingIP](done) {
		c.events.Event(service, signals.ExternalIPsIgnored, "", fmt.Sprintf(
			"A new floating IP was allocated, because spec.externalIPs is not used for the load balancer. To use the floating IP %s, set the annotation %sload-balancer-ip",
			service.Spec.ExternalIPs[0], spec.Prefix))
	}
}

// reportUnreleasedFloatingIPs records an event for each unused floating IP that stays allocated although keep-floatingip is
// off. observed may be nil.
func (c *Controller) reportUnreleasedFloatingIPs(observed *observation) {
	if observed == nil || observed.desired.KeepFloatingIP {
		return
	}
	for _, f := range observed.actual.FloatingIPs {
		claim := observed.actual.Claims.To[f.Address]
		attached := f.PortID != "" && f.PortID != observed.desired.Balancer.VIP.PortID
		neededByOthers := attached || claim.Contested || claim.Denied != ""
		if why := observed.floatingIPRetentionReason(f); why != "" && !neededByOthers {
			c.events.Event(observed.kube.Service, signals.FloatingIPKept, f.Address, fmt.Sprintf(
				"Floating IP %s stays in the project, because %s. %s", f.Address, why, observed.retainedFloatingIPAdvice(f)))
		}
	}
}

// retainedFloatingIPAdvice says what to do with a floating IP that was not released. It suggests a release only if the
// floating IP belongs to this cluster.
func (observed *observation) retainedFloatingIPAdvice(f tree.FloatingIP) string {
	if observed.kube.Cluster.Marked(nil, f.Description) {
		return "If you no longer need it, see docs/reference/events.md#floatingipkept"
	}
	return "To look up its owner, run: " + string(text.Commandf("openstack floating ip show %s", f.Address))
}

// floatingIPRetentionReason explains why a floating IP was not released. It returns "" if the user has no reason to
// expect a release.
func (observed *observation) floatingIPRetentionReason(f tree.FloatingIP) string {
	markedAsRetained := strings.HasPrefix(f.Description, owner.KeptPrefix)
	switch {
	case markedAsRetained && f.Address == observed.desired.PinnedAddress:
		return "the Service requests this address"
	case markedAsRetained:
		return `it was retained earlier, and keep-floatingip: "false" does not release it`
	case spec.DeclinesToKeep(observed.kube.Service):
		return "this cluster did not allocate it for the Service"
	default:
		return ""
	}
}
