package adoption

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Address describes the IPv4 address of a Service, which must not change at a migration.
type Address struct {
	// Requested is the requested floating IP, and Published the address in the Service's status. Both can be empty.
	Requested setting.Value[string]
	Published string
	// HasIngress is true if the Service has a load balancer ingress in its status.
	HasIngress  bool
	LastApplied *stored.Settings
}

// isRequestedInSpec reports whether the Service requests its floating IP in spec.loadBalancerIP rather than in the
// load-balancer-ip annotation.
func (a Address) isRequestedInSpec() bool {
	return a.Requested.Value != "" && a.Requested.Key != setting.Prefix+setting.BalancerIP
}

// WasIgnored reports whether the last reconcile ignored the current value of spec.loadBalancerIP.
func (a Address) WasIgnored() bool {
	return a.isRequestedInSpec() && a.LastApplied.IgnoredAddress.Is(a.Requested.Value)
}

// Differs reports whether spec.loadBalancerIP requests another floating IP than the one that clients use.
func (a Address) Differs(actual tree.Actual) bool {
	current := a.currentFloatingIP(actual)
	return a.isRequestedInSpec() && current != nil && current.Address != a.Requested.Value
}

// Ignored reports whether spec.loadBalancerIP must be ignored, and warns if so. That is the case if it differs from the
// current address, and is unchanged since another controller managed the Service. adopted is true if another controller
// created the load balancer.
func (a Address) Ignored(actual tree.Actual, adopted bool) (ignored bool, report problem.Report) {
	if !a.Differs(actual) {
		return false, report
	}
	current, ignored := a.currentFloatingIP(actual), a.WasIgnored()
	// If no earlier value is recorded to compare with, assume that the field is unchanged if another controller created
	// the floating IP or the load balancer.
	if !a.LastApplied.Exists() {
		ignored = adopted || strings.HasPrefix(current.Description, owner.FloatingIPPrefix) && !owner.HasClusterMark(current.Description)
	}
	if ignored {
		report.Warn(problem.SettingIsFixed, "%s requests %s, but the Service was migrated with %s, and keeps that address; remove the field, or see docs/how-to/move-to-underlay.md#addresses-after-a-migration to switch addresses",
			a.Requested.Key, a.Requested.Value, current.Address)
	}
	return ignored, report
}

// currentFloatingIP returns the floating IP that clients use for the Service, or nil.
func (a Address) currentFloatingIP(actual tree.Actual) *tree.FloatingIP {
	if !a.HasIngress && !actual.Owned {
		return nil
	}
	isPublished := func(f tree.FloatingIP) bool { return f.Address == a.Published }
	attached := lists.Filter(actual.FloatingIPs, func(f tree.FloatingIP) bool { return actual.Balancer != nil && actual.Balancer.Behind(f) })
	if len(attached) > 0 {
		return cmp.Or(lists.First(attached, isPublished), &attached[0])
	}
	return lists.First(actual.FloatingIPs, func(f tree.FloatingIP) bool { return isPublished(f) && f.PortID == "" })
}

// StaysPrivate returns a warning if the Service was adopted without a floating IP and must keep its private address, and
// nil otherwise. The Service must own actual.Balancer.
func (a Address) StaysPrivate(actual tree.Actual, manual stored.ManualSettings) *problem.Notice {
	b := actual.Balancer
	if !manual.HasServiceWideValue(stored.WithoutFloatingIP) || a.Requested.Key == setting.Prefix+setting.BalancerIP {
		return nil
	}
	if !b.HasVIP(a.Published) || slices.ContainsFunc(actual.FloatingIPs, b.Behind) {
		return nil
	}
	return &problem.Notice{Reason: problem.SettingIsFixed, Advice: true, Message: "the Service prefers IPv6, and was adopted without a floating IP, so it keeps the address " +
		b.Public().Address + "; make the Service internal, or attach a floating IP to port " + b.Public().PortID}
}
