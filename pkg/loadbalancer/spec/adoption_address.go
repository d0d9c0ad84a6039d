package spec

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// KeepingAddress returns a copy of the intent that ignores spec.loadBalancerIP if the previous controller ignored it.
// cloud-provider-openstack ignores the field once the VIP has a floating IP, and applying it now would change the address
// that clients use. The field takes effect again when its value changes or the Service loses its floating IP.
func (intent Intent) KeepingAddress(actual tree.Actual) Intent {
	requested, current := intent.address.Floating.Address, intent.currentFloatingIP(actual)
	differs := intent.requestsAddressInSpec() && current != nil && current.Address != requested.Value
	if differs && intent.addressRequestPredatesAdoption(actual, current) {
		intent.address.Floating.Address = setting.Value[string]{}
		intent.applied.IgnoredAddress.Set(requested.Value)
		intent.report.Notices = slices.Clone(intent.report.Notices)
		intent.report.Warn(problem.SettingIsFixed, "%s requests %s, but the Service was migrated with %s, and keeps that address; remove the field, or see docs/how-to/move-to-underlay.md#addresses-after-a-migration to switch addresses",
			requested.Key, requested.Value, current.Address)
	} else if !differs && intent.lastApplied.IgnoredAddress.HasValue() {
		intent.lastApplied.IgnoredAddress.Remove()
	}
	return intent
}

// requestsAddressInSpec reports whether the Service requests its floating IP in spec.loadBalancerIP rather than in the
// load-balancer-ip annotation.
func (intent *Intent) requestsAddressInSpec() bool {
	return intent.address.Floating.Address.Value != "" && intent.address.Floating.Address.Key != setting.Prefix+setting.BalancerIP
}

// addressRequestWasIgnored reports whether the last reconcile ignored the current value of spec.loadBalancerIP.
func (intent *Intent) addressRequestWasIgnored() bool {
	return intent.requestsAddressInSpec() && intent.lastApplied.IgnoredAddress.Is(intent.address.Floating.Address.Value)
}

// addressRequestPredatesAdoption reports whether spec.loadBalancerIP is unchanged since another controller managed the
// Service. current is the floating IP that clients use.
func (intent *Intent) addressRequestPredatesAdoption(actual tree.Actual, current *tree.FloatingIP) bool {
	if intent.lastApplied.Exists() {
		return intent.addressRequestWasIgnored()
	}
	// No earlier value is recorded to compare with. Assume that the field is unchanged if another controller created
	// the floating IP or the load balancer.
	unmarkedAddress := strings.HasPrefix(current.Description, owner.FloatingIPPrefix) && !owner.HasClusterMark(current.Description)
	return unmarkedAddress || intent.Adopted(actual.Balancer, !actual.Owned)
}

// currentFloatingIP returns the floating IP that clients use for the Service, or nil.
func (intent *Intent) currentFloatingIP(actual tree.Actual) *tree.FloatingIP {
	if !intent.hasIngress && !actual.Owned {
		return nil
	}
	isPublished := func(f tree.FloatingIP) bool { return f.Address == intent.publishedAddresses[v1.IPv4Protocol] }
	attached := lists.Filter(actual.FloatingIPs, func(f tree.FloatingIP) bool { return actual.Balancer != nil && actual.Balancer.Behind(f) })
	if len(attached) > 0 {
		return cmp.Or(lists.First(attached, isPublished), &attached[0])
	}
	return lists.First(actual.FloatingIPs, func(f tree.FloatingIP) bool { return isPublished(f) && f.PortID == "" })
}

// StaysPrivate returns a warning if an external Service must keep its private address, and nil otherwise.
// cloud-provider-openstack gave no floating IP to a Service whose first IP family is IPv6, even if its VIP is IPv4.
// Such a Service gets no floating IP after the migration either, unless it sets the load-balancer-ip annotation.
func (intent Intent) StaysPrivate(actual tree.Actual) *problem.Notice {
	b := actual.Balancer
	adoptedWithoutFloatingIP := b != nil && actual.Owned && intent.withManualSettingsFromActual(actual).manualSettings.HasServiceWideValue(stored.WithoutFloatingIP)
	if !adoptedWithoutFloatingIP || intent.address.Floating.Address.Key == setting.Prefix+setting.BalancerIP {
		return nil
	}
	if !b.HasVIP(intent.publishedAddresses[v1.IPv4Protocol]) || slices.ContainsFunc(actual.FloatingIPs, b.Behind) {
		return nil
	}
	return &problem.Notice{Reason: problem.SettingIsFixed, Advice: true, Message: "the Service prefers IPv6, and was adopted without a floating IP, so it keeps the address " +
		b.Public().Address + "; make the Service internal, or attach a floating IP to port " + b.Public().PortID}
}
