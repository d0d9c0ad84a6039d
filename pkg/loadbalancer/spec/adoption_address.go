package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// KeepingAddress returns a copy of the intent that ignores spec.loadBalancerIP if the previous controller ignored it.
// cloud-provider-openstack ignores the field once the VIP has a floating IP, and applying it now would change the address
// that clients use. The field takes effect again when its value changes or the Service loses its floating IP.
func (intent Intent) KeepingAddress(actual tree.Actual) Intent {
	switch ignored, report := intent.adoptedAddress().Ignored(actual, intent.Adopted(actual.Balancer, !actual.Owned)); {
	case ignored:
		intent.applied.IgnoredAddress.Set(intent.request.Address.Floating.Address.Value)
		intent.request.Address.Floating.Address = setting.Value[string]{}
		intent.report.Notices = slices.Concat(intent.report.Notices, report.Notices)
	case !intent.adoptedAddress().Differs(actual) && intent.lastApplied.IgnoredAddress.HasValue():
		intent.lastApplied.IgnoredAddress.Remove()
	}
	return intent
}

func (intent *Intent) adoptedAddress() adoption.Address {
	return adoption.Address{
		Requested: intent.request.Address.Floating.Address, Published: intent.publishedAddresses[v1.IPv4Protocol],
		HasIngress: intent.request.HasIngress, LastApplied: &intent.lastApplied,
	}
}

// StaysPrivate returns a warning if an external Service must keep its private address, and nil otherwise.
// cloud-provider-openstack gave no floating IP to a Service whose first IP family is IPv6, even if its VIP is IPv4.
// Such a Service gets no floating IP after the migration either, unless it sets the load-balancer-ip annotation.
func (intent Intent) StaysPrivate(actual tree.Actual) *problem.Notice {
	if actual.Balancer == nil || !actual.Owned {
		return nil
	}
	return intent.adoptedAddress().StaysPrivate(actual, intent.withManualSettingsFromActual(actual).manualSettings)
}
