package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
)

// allForbiddenValues returns the values that the restrict option of cloud.conf forbids, from the Service's annotations
// and from the values that are saved in its load-balancer-settings annotation.
func (intent *Intent) allForbiddenValues() (all []restriction.Value) {
	for key, value := range intent.request.Annotations.Values {
		all = append(all, restriction.Forbidden(&intent.request.Config, setting.NameOf(key), value)...)
	}
	for _, group := range intent.manualSettings.GroupByNameAndValue() {
		all = append(all, restriction.Forbidden(&intent.request.Config, group.Name, group.Value)...)
	}
	if previous := intent.lastApplied.SubnetID.Value(); previous != intent.request.Address.VIP.Subnet.Value { // address.Place may reuse this subnet
		all = append(all, restriction.Forbidden(&intent.request.Config, setting.SubnetID, previous)...)
	}
	return all
}

// ConditionExempt is the type of the Service condition that lists the values that the Service is allowed to keep only
// because it already uses them. The message is a JSON array. A Service without such values does not have the condition.
const ConditionExempt = restriction.ConditionType

// HadAddress reports whether the status of a Service proves that the Service has used the address. It ignores the
// LoadBalancerAddress annotation, which users can write.
func HadAddress(service *v1.Service, address string) bool {
	hasAddress := func(i v1.LoadBalancerIngress) bool { return i.IP != "" && ips.Canonical(i.IP) == address }
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, hasAddress) || restriction.Stored(service).Has(restriction.FloatingIP(address))
}

// Exemptions returns the ConditionExempt condition, or nil if it would be empty. The condition lists the values that
// the Service is allowed to keep only because it already uses them. It also lists floatingIPs, the addresses that the
// Service keeps despite restrict=addresses in cloud.conf.
func (intent Intent) Exemptions(floatingIPs []string) *metav1.Condition {
	rejected := slices.Concat(intent.allForbiddenValues(), adoption.InvalidValues(&intent.request.Config, intent.manualSettings))
	return intent.request.Exemptions.Condition(rejected, floatingIPs)
}
