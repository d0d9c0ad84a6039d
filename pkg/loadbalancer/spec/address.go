package spec

import (
	"cmp"
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/tree"
)

// This file has what callers ask about a Service's addresses. Package address has the rules.

// ErrNoNodes is the Problem that Resolve returns if it must derive the VIP subnet from a node, but no node is
// initialized yet. It does not indicate an invalid setting.
var ErrNoNodes error = address.NoNodes

// FloatingSubnet returns the subnet ID of the VIP to which the Service's floating IP will be attached. It returns "" if
// the Service needs no floating IP, or if the subnet is unknown.
func (intent Intent) FloatingSubnet(f Facts) string {
	return address.FloatingSubnet(intent.request.Address, intent.inputs(f).place(), f)
}

// MatchesFloatingSubnet reports whether a subnet matches the name pattern of floating-subnet and the tags of
// floating-subnet-tags. Either may be "".
func MatchesFloatingSubnet(pattern, tags string, subnet neutron.Subnet) bool {
	return address.SubnetSelector{Name: pattern, Tags: tags}.Matches(subnet)
}

// AddressNotices returns warnings for floating IP settings that have no effect because the existing floating IP is
// kept. It also warns if the Service is still public because the annotation that should make it internal is invalid.
func (intent Intent) AddressNotices(desired tree.Desired, actual tree.Actual, subnets []neutron.Subnet) []Notice {
	if public := intent.buildStillPublicWarning(actual); public != nil || len(intent.request.Annotations.Invalid.ProblemsFor(request.AddressSettings)) > 0 {
		return public
	}
	isSet := func(name string) bool { return intent.request.Annotations.Text(name, "").Value != "" }
	return address.CheckAttached(address.AttachedInput{
		Request: intent.request.Address.Floating, Annotated: isSet(setting.FloatNetworkID) || slices.ContainsFunc(restriction.FloatingSubnetAnnotations, isSet),
		LastNetworkID: intent.lastApplied.FloatingNetworkID, Desired: desired.FloatingIP, Actual: actual, Subnets: subnets,
	})
}

// checkInvalidPlacement prevents the creation of a load balancer while an annotation that selects its address or placement
// is invalid.
func (in *inputs) checkInvalidPlacement() (report problem.Report) {
	switch invalid, b := in.intent.request.Annotations.Invalid, in.facts.Balancer; {
	case b == nil || b.Provisioning == tree.PendingDelete:
		report.Problems = invalid.ProblemsFor(slices.Concat(request.AddressSettings, request.PlacementSettings))
	case b.Provisioning == tree.Failed: // the new load balancer can copy the other settings from the failed one
		report.Problems = invalid.ProblemsFor([]string{setting.PortID})
	}
	return report
}

// forbiddenFloatingSubnet returns the problem of an annotation that selects the subnet of the floating IP although the
// restrict option of cloud.conf forbids it, or nil.
func (in *inputs) forbiddenFloatingSubnet() (found *Problem) {
	intent, class := in.intent, in.intent.request.Class
	if intent.request.Address.Floating.Subnets == (address.SubnetSelector{ID: class.FloatingSubnetID, Name: class.FloatingSubnet, Tags: class.FloatingSubnetTags}) {
		return nil
	}
	for _, name := range restriction.FloatingSubnetAnnotations {
		if requested := intent.request.Annotations.Text(name, ""); len(restriction.Forbidden(&intent.request.Config, name, requested.Value)) > 0 {
			found = new(restriction.Problem(config.RestrictCloudIDs, requested.Key, requested.Value))
		}
	}
	return found
}

// buildStillPublicWarning returns a warning if the Service is still public because its
// openstack-internal-load-balancer annotation is invalid. Otherwise it returns nil.
func (intent *Intent) buildStillPublicWarning(actual tree.Actual) []problem.Notice {
	invalid := lists.First(intent.request.Annotations.Problems, func(p problem.Problem) bool { return p.Key == setting.InternalLB })
	if invalid == nil || actual.Balancer == nil {
		return nil
	}
	floating := lists.Map(lists.Filter(actual.FloatingIPs, actual.Balancer.Behind), func(f tree.FloatingIP) string { return f.Address })
	vips := lists.Map(actual.Balancer.VIPs(), func(vip tree.VIP) string { return vip.Address })
	address := cmp.Or(append(floating, lists.Filter(vips, request.IsPublicIP)...)...)
	if address == "" {
		return nil
	}
	return []problem.Notice{{Reason: problem.SettingHeldBack, Message: fmt.Sprintf("%v. The Service is currently public at %s, and new ports are not added until this is fixed", *invalid, address)}}
}
