package loadbalancer

import (
	"context"
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// warnOfChangedVIPs records an event if recreating the load balancer has changed a VIP that clients used. done lists
// the steps that this reconcile has applied.
func (c *Controller) warnOfChangedVIPs(ctx context.Context, observed *observation, done []step.Step) {
	b := observed.actual.Balancer
	for _, old := range observed.previousVIPs(done) {
		current := lists.First(b.VIPs(), func(vip tree.VIP) bool {
			return netutils.IPFamilyOfString(vip.Address) == netutils.IPFamilyOfString(old)
		})
		if current == nil || b.HasVIP(old) {
			continue
		}
		message := fmt.Sprintf("The recreated load balancer %s has the address %s, because %s is in use", b.ID, current.Address, old)
		if automatic, err := c.findSLAACAddress(ctx, b); err == nil && automatic == current.Address {
			message = fmt.Sprintf("The recreated load balancer %s has the address %s instead of %s, because %s", b.ID, current.Address, old, slaacExplanation)
		}
		c.events.Event(observed.kube.Service, signals.AddressChanged, b.ID+" "+old, message)
	}
}

// previousVIPs returns the VIPs at which clients could reach the Service before its load balancer was recreated. That
// includes the private VIP behind a floating IP, which other servers in the network might use.
func (observed *observation) previousVIPs(done []step.Step) (all []string) {
	published := spec.ShownAddresses(observed.kube.Service)
	for _, s := range done {
		create, _ := s.(plan.CreateLoadBalancer)
		for _, vip := range create.Desired.VIPs() {
			usedByClients := observed.desired.FloatingIP == nil || len(published) > 0 || netutils.IsIPv6String(vip.Address)
			if vip.Kept && usedByClients {
				all = append(all, vip.Address)
			}
		}
	}
	replaced := observed.actual.MissingID != "" || observed.refersToReplacedBalancer()
	if replaced { // another Service or an earlier process may have recreated the load balancer
		all = append(all, lists.Filter(published, netutils.IsIPv6String)...)
	}
	return lists.Unique(all)
}

// refersToReplacedBalancer reports whether the Service's load balancer is a replacement, and the Service still has the
// ID of the previous one.
func (observed *observation) refersToReplacedBalancer() bool {
	id := spec.BalancerID(observed.kube.Service)
	return id != "" && observed.actual.Balancer != nil && observed.actual.Balancer.Origin().Replaces == id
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

// retainedFloatingIPAdvice suggests an openstack command for a floating IP that was not released: "delete" if the
// floating IP belongs to this cluster, and "show" otherwise.
func (observed *observation) retainedFloatingIPAdvice(f tree.FloatingIP) string {
	if observed.kube.Cluster.Marked(nil, f.Description) {
		return "If you no longer need it, run: " + string(text.Commandf("openstack floating ip delete %s", f.Address))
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
