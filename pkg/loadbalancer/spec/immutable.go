package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// immutableSetting is a setting that applies only when the load balancer, or its floating IP, is created.
type immutableSetting struct {
	name      string
	requested setting.Value[string]
	actual    string
}

// immutableSettings returns the requested and the actual value of each setting that is fixed at creation, except for
// the provider. actual.Balancer must not be nil.
func (intent *Intent) immutableSettings(actual tree.Actual) []immutableSetting {
	b, subnet, network := actual.Balancer, intent.vip.subnet, intent.vip.network
	if subnet.Key == "" && intent.vip.port.Value != "" {
		subnet.Value = "" // the VIP port determines the subnet
	}
	if network.Key == "" && (intent.vip.port.Value != "" || intent.vip.subnet.Value != "") {
		network.Value = ""
	}
	all := []immutableSetting{{setting.FlavorID, intent.creation.flavor, b.FlavorID}, {setting.Zone, intent.creation.zone, b.AvailabilityZone}}
	vipSettings := []immutableSetting{{setting.SubnetID, subnet, b.VIP.SubnetID}, {setting.NetworkID, network, b.VIP.NetworkID}, {setting.PortID, intent.vip.port, b.VIP.PortID}}
	all = append(all, lists.Filter(vipSettings, func(p immutableSetting) bool { return p.actual != "" })...)
	if len(b.AdditionalVIPs) > 0 {
		all = append(all, immutableSetting{setting.AdditionalSubnetID, intent.vip.additionalSubnet, b.AdditionalVIPs[0].SubnetID})
	}
	if ip := lists.First(actual.FloatingIPs, actual.Balancer.Behind); ip != nil {
		all = append(all, immutableSetting{setting.FloatNetworkID, intent.floating.network, ip.NetworkID})
	}
	return all
}

// storedEntry returns the field of s that records this setting. It returns nil for the provider, which is not recorded.
func (p immutableSetting) storedEntry(s *stored.Settings) *stored.Entry[string] {
	return map[string]*stored.Entry[string]{
		setting.FlavorID: &s.FlavorID, setting.Zone: &s.AvailabilityZone, setting.SubnetID: &s.SubnetID, setting.NetworkID: &s.NetworkID, setting.PortID: &s.PortID,
		setting.AdditionalSubnetID: &s.AdditionalSubnetID, setting.FloatNetworkID: &s.FloatingNetworkID,
	}[p.name]
}

// wasActualValueRequested reports whether the setting's value in the cloud (p.actual) was explicitly requested,
// according to the load-balancer-settings annotation.
func (intent *Intent) wasActualValueRequested(p immutableSetting) bool {
	entry := p.storedEntry(&intent.lastApplied)
	return entry != nil && entry.Is(p.actual)
}

const adviceNewAddress = "an attached floating IP is not replaced; make the Service internal and then external again to get a new one"

// warnIfImmutableSettingChanged warns if the setting was changed or removed after the load balancer was created. If the
// new value comes from cloud.conf, the warning is only informational, because cloud.conf sets defaults for new load
// balancers and requests no change to existing ones.
func (r *resolver) warnIfImmutableSettingChanged(p immutableSetting) {
	sameProvider := p.name == setting.Provider && p.requested.Key == "" && tree.IsAmphora(p.requested.Value) && tree.IsAmphora(p.actual)
	unknownProvider := p.name == setting.Provider && p.actual == ""
	if p.requested.Value == p.actual || sameProvider || unknownProvider || r.annotations.Invalid.Has(p.name) {
		return
	}
	unsupported := p.name == setting.FlavorID && !r.caps.Has(tree.Flavors) || p.name == setting.Zone && !r.caps.Has(tree.AvailabilityZones)
	switch {
	case unsupported: // a new load balancer would ignore it too
		r.report.WarnUnsupported(r.caps, p.name, p.requested.Key)
	case r.canApplyByReplacingBalancer(p.name) && !r.facts.Shared && r.HasOpenRequest(r.facts.Balancer): // no warning: the load balancer is about to be replaced
	case p.requested.Value != "":
		r.report.Notify(p.requested.Key != "", problem.SettingIsFixed, "%s requests %s, but the load balancer has %s, %s",
			p.requested.DescribeSource(p.name), text.Short(p.requested.Value), cmp.Or(p.actual, "none"), r.adviceForImmutableSetting(p.name))
	case r.wasActualValueRequested(p) && !r.matchesAutomaticChoice(p):
		r.report.Advise(problem.SettingIsFixed, "%s was removed, but the load balancer still has %s, %s", p.name, p.actual, r.adviceForImmutableSetting(p.name))
	}
}

// matchesAutomaticChoice reports whether a new Service with the same settings would get the subnet or network that the
// load balancer has. It is false for all other settings, whose defaults only Octavia knows.
func (r *resolver) matchesAutomaticChoice(p immutableSetting) bool {
	fresh := r.newResolver(r.facts)
	fresh.facts.Balancer, fresh.publishedAddresses = nil, nil
	fresh.resolveNewVIPs()
	b := &fresh.desired.Balancer
	switch p.name {
	case setting.SubnetID:
		return p.actual == cmp.Or(b.VIP.SubnetID, r.preferredSubnet(b.VIP.NetworkID, r.families[0]))
	case setting.NetworkID:
		return p.actual == r.facts.NetworkOf(b.VIP)
	case setting.AdditionalSubnetID:
		return slices.ContainsFunc(b.AdditionalVIPs, func(vip tree.VIP) bool { return vip.SubnetID == p.actual })
	}
	return false
}

// canApplyByReplacingBalancer reports whether replacing the load balancer would apply the setting and keep the
// published addresses. It does not check whether a replacement is possible; the controller does that when the user
// requests one.
func (r *resolver) canApplyByReplacingBalancer(name string) bool {
	ofNetwork := name == setting.SubnetID || name == setting.NetworkID
	publishesVIP := slices.ContainsFunc(slices.Collect(maps.Values(r.publishedAddresses)), r.facts.Balancer.HasVIP)
	return slices.Contains([]string{setting.FlavorID, setting.Zone, setting.Provider}, name) || ofNetwork && !publishesVIP
}

func (r *resolver) adviceForImmutableSetting(name string) string {
	const fixed = "which cannot be changed after creation; to apply the change, "
	if r.facts.Balancer.Provisioning == tree.PendingCreate && len(r.publishedAddresses) == 0 {
		return "which cannot be changed while Octavia is creating it; if the creation fails, the next attempt uses the current settings"
	}
	if r.canApplyByReplacingBalancer(name) {
		return fixed + "request a replacement with a new value of the annotation " + Replace +
			"; that closes open connections and can take the Service down for minutes, so first read docs/how-to/update-a-load-balancer.md#downtime"
	}
	return fixed + "create another Service, and move the clients to its address"
}

// AddressNotices returns warnings for floating IP settings that have no effect because the existing floating IP is
// kept. It also warns if the Service is still public because the annotation that should make it internal is invalid.
func (intent Intent) AddressNotices(desired tree.Desired, actual tree.Actual, subnets []neutron.Subnet) []problem.Notice {
	if public := intent.buildStillPublicWarning(actual); public != nil || len(intent.annotations.Invalid.ProblemsFor(addressSettings)) > 0 {
		return public
	}
	floating := desired.FloatingIP
	if floating == nil || floating.Unusable || floating.Address != "" || actual.Balancer == nil || !actual.Owned {
		return nil
	}
	ip := lists.First(actual.FloatingIPs, actual.Balancer.Behind)
	if ip == nil {
		return nil
	}
	mayContain := func(id string) bool { // nothing is known about a subnet that is not visible
		s := facts.Facts{Subnets: subnets}.Subnet(id)
		return s == nil || s.Contains(ip.Address)
	}
	annotated := slices.ContainsFunc([]string{setting.FloatNetworkID, setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}, func(name string) bool {
		return intent.annotations.Text(name, "").Value != ""
	})
	newNotice := func(format string, args ...any) []problem.Notice {
		return []problem.Notice{{Reason: problem.SettingIsFixed, Message: fmt.Sprintf(format, args...) + "; " + adviceNewAddress, Advice: !annotated}}
	}
	network := intent.floating.network
	removed := network.Value == "" && intent.lastApplied.FloatingNetworkID.Is(ip.NetworkID)
	switch {
	case ip.NetworkID != "" && network.Value != "" && network.Value != ip.NetworkID:
		return newNotice("%s requests %s, but floating IP %s is in network %s", network.DescribeSource(setting.FloatNetworkID), network.Value, ip.Address, ip.NetworkID)
	case ip.NetworkID != "" && removed && floating.NetworkID != ip.NetworkID:
		return newNotice("%s was removed, but floating IP %s is still in network %s", setting.FloatNetworkID, ip.Address, ip.NetworkID)
	case floating.BlockedReason != "":
		return newNotice("%s", floating.BlockedReason)
	case len(floating.SubnetIDs) > 0 && !slices.ContainsFunc(floating.SubnetIDs, mayContain):
		return newNotice("%s requests a subnet other than that of floating IP %s", intent.floating.subnets.settingName(), ip.Address)
	}
	return nil
}
