package address

import (
	"cmp"
	"maps"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Creation holds the settings other than the addresses that are fixed when a load balancer is created.
type Creation struct {
	Provider, Flavor, Zone setting.Value[string]
}

// ImmutableInput is what CheckImmutable depends on.
type ImmutableInput struct {
	// Input is the input of Place, and Placement is its result.
	Input
	Placement *Placement
	Creation  Creation
	// Last is the load-balancer-settings annotation as the last reconcile wrote it.
	Last *stored.Settings
	// CreatedForService is true if the load balancer was created for this Service.
	CreatedForService bool
	// ReplacementRequested is true if the user's request to replace the load balancer has yet to be carried out.
	ReplacementRequested bool
	// IsInvalid reports whether the named annotation has an invalid value.
	IsInvalid func(name string) bool
}

// immutableCheck computes the result of CheckImmutable.
type immutableCheck struct {
	ImmutableInput
	report problem.Report
}

// CheckImmutable warns if the Service requests a change to a setting that is fixed once the load balancer exists. If the
// load balancer was not created for this Service, only the addresses are checked.
func CheckImmutable(in ImmutableInput) problem.Report {
	actual := in.Facts.Balancer
	if actual == nil {
		return problem.Report{}
	}
	in.VIP = in.Placement.Requested
	c := &immutableCheck{ImmutableInput: in}
	c.warnAboutImmutableAddresses(actual)
	if !in.CreatedForService {
		return c.report
	}
	provider := immutableSetting{setting.Provider, in.Creation.Provider, actual.Provider}
	for _, p := range append(in.immutableSettings(in.Creation, tree.Actual{Balancer: actual}), provider) {
		if p.name != setting.SubnetID || !c.satisfiesSubnetSetting(actual) {
			c.warnIfImmutableSettingChanged(p)
		}
	}
	return c.report
}

// RecordImmutable returns the entries of the load-balancer-settings annotation for the immutable settings, such as the
// flavor, whose actual values were explicitly requested. actual.Balancer must not be nil.
func RecordImmutable(r Request, creation Creation, last *stored.Settings, actual tree.Actual) (entries stored.Settings) {
	for _, p := range r.immutableSettings(creation, actual) {
		if p.actual != "" && (p.requested.Value == p.actual || p.wasRequested(last)) {
			p.storedEntry(&entries).Set(p.actual)
		}
	}
	return entries
}

// immutableSetting is a setting that applies only when the load balancer, or its floating IP, is created.
type immutableSetting struct {
	name      string
	requested setting.Value[string]
	actual    string
}

// immutableSettings returns the requested and the actual value of each setting that is fixed at creation, except for
// the provider. actual.Balancer must not be nil.
func (r Request) immutableSettings(creation Creation, actual tree.Actual) []immutableSetting {
	b, subnet, network := actual.Balancer, r.VIP.Subnet, r.VIP.Network
	if subnet.Key == "" && r.VIP.Port.Value != "" {
		subnet.Value = "" // the VIP port determines the subnet
	}
	if network.Key == "" && (r.VIP.Port.Value != "" || r.VIP.Subnet.Value != "") {
		network.Value = ""
	}
	all := []immutableSetting{{setting.FlavorID, creation.Flavor, b.FlavorID}, {setting.Zone, creation.Zone, b.AvailabilityZone}}
	vipSettings := []immutableSetting{{setting.SubnetID, subnet, b.VIP.SubnetID}, {setting.NetworkID, network, b.VIP.NetworkID}, {setting.PortID, r.VIP.Port, b.VIP.PortID}}
	all = append(all, lists.Filter(vipSettings, func(p immutableSetting) bool { return p.actual != "" })...)
	if len(b.AdditionalVIPs) > 0 {
		all = append(all, immutableSetting{setting.AdditionalSubnetID, r.VIP.AdditionalSubnet, b.AdditionalVIPs[0].SubnetID})
	}
	if ip := lists.First(actual.FloatingIPs, actual.Balancer.Behind); ip != nil {
		all = append(all, immutableSetting{setting.FloatNetworkID, r.Floating.Network, ip.NetworkID})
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

// wasRequested reports whether the setting's value in the cloud (p.actual) was explicitly requested,
// according to the load-balancer-settings annotation.
func (p immutableSetting) wasRequested(last *stored.Settings) bool {
	entry := p.storedEntry(last)
	return entry != nil && entry.Is(p.actual)
}

func (c *immutableCheck) warnAboutImmutableAddresses(actual *tree.Balancer) {
	for _, vip := range actual.VIPs() {
		requested := c.VIP.Addresses[ips.FamilyOf(vip.Address)]
		if requested.Value == "" || requested.Value == vip.Address {
			continue
		}
		advice := "and is shared; remove the request, or stop sharing"
		if !c.Facts.Shared {
			advice = c.adviceForImmutableSetting(setting.BalancerIP)
		}
		c.report.Warn(problem.SettingIsFixed, "%s requests address %s, but the load balancer has %s, %s", requested.Key, requested.Value, vip.Address, advice)
	}
}

// warnIfImmutableSettingChanged warns if the setting was changed or removed after the load balancer was created. If the
// new value comes from cloud.conf, the warning is only informational, because cloud.conf sets defaults for new load
// balancers and requests no change to existing ones.
func (c *immutableCheck) warnIfImmutableSettingChanged(p immutableSetting) {
	sameProvider := p.name == setting.Provider && p.requested.Key == "" && tree.IsAmphora(p.requested.Value) && tree.IsAmphora(p.actual)
	unknownProvider := p.name == setting.Provider && p.actual == ""
	if p.requested.Value == p.actual || sameProvider || unknownProvider || c.IsInvalid(p.name) {
		return
	}
	unsupported := p.name == setting.FlavorID && !c.Caps.Has(tree.Flavors) || p.name == setting.Zone && !c.Caps.Has(tree.AvailabilityZones)
	switch {
	case unsupported: // a new load balancer would ignore it too
		c.report.WarnUnsupported(c.Caps, p.name, p.requested.Key)
	case c.canApplyByReplacingBalancer(p.name) && !c.Facts.Shared && c.ReplacementRequested: // no warning: the load balancer is about to be replaced
	case p.requested.Value != "":
		c.report.Notify(p.requested.Key != "", problem.SettingIsFixed, "%s requests %s, but the load balancer has %s, %s",
			p.requested.DescribeSource(p.name), text.Short(p.requested.Value), cmp.Or(p.actual, "none"), c.adviceForImmutableSetting(p.name))
	case p.wasRequested(c.Last) && !c.matchesAutomaticChoice(p):
		c.report.Advise(problem.SettingIsFixed, "%s was removed, but the load balancer still has %s, %s", p.name, p.actual, c.adviceForImmutableSetting(p.name))
	}
}

// satisfiesSubnetSetting reports whether the load balancer satisfies subnet-id although its primary VIP is in another
// subnet. It does in either of these cases:
//   - An additional VIP is in the requested subnet.
//   - The requested subnet is in the VIP's network, but has an IP family that the load balancer neither has nor needs.
func (c *immutableCheck) satisfiesSubnetSetting(actual *tree.Balancer) bool {
	if slices.ContainsFunc(actual.AdditionalVIPs, func(vip tree.VIP) bool { return vip.SubnetID == c.VIP.Subnet.Value }) {
		return true
	}
	subnet := c.Facts.Subnet(c.VIP.Subnet.Value)
	if subnet == nil || subnet.NetworkID != c.Facts.NetworkOf(actual.VIP) {
		return false
	}
	family := ips.FamilyOfSubnet(subnet)
	return !slices.Contains(c.Placement.Families, family) && !c.settingsSuggestIPFamily(family)
}

// matchesAutomaticChoice reports whether a new Service with the same settings would get the subnet or network that the
// load balancer has. It is false for all other settings, whose defaults only Octavia knows.
func (c *immutableCheck) matchesAutomaticChoice(p immutableSetting) bool {
	fresh := &placer{Input: c.Input}
	fresh.Facts.Balancer, fresh.Published = nil, nil
	fresh.resolveNewVIPs()
	b := &fresh.result
	switch p.name {
	case setting.SubnetID:
		return p.actual == cmp.Or(b.VIP.SubnetID, fresh.preferredSubnet(b.VIP.NetworkID, c.Families[0]))
	case setting.NetworkID:
		return p.actual == c.Facts.NetworkOf(b.VIP)
	case setting.AdditionalSubnetID:
		return slices.ContainsFunc(b.AdditionalVIPs, func(vip tree.VIP) bool { return vip.SubnetID == p.actual })
	}
	return false
}

// canApplyByReplacingBalancer reports whether replacing the load balancer would apply the setting and keep the
// published addresses. It does not check whether a replacement is possible; the controller does that when the user
// requests one.
func (c *immutableCheck) canApplyByReplacingBalancer(name string) bool {
	ofNetwork := name == setting.SubnetID || name == setting.NetworkID
	publishesVIP := slices.ContainsFunc(slices.Collect(maps.Values(c.Published)), c.Facts.Balancer.HasVIP)
	return slices.Contains([]string{setting.FlavorID, setting.Zone, setting.Provider}, name) || ofNetwork && !publishesVIP
}

func (c *immutableCheck) adviceForImmutableSetting(name string) string {
	const fixed = "which cannot be changed after creation; to apply the change, "
	if c.Facts.Balancer.Provisioning == tree.PendingCreate && len(c.Published) == 0 {
		return "which cannot be changed while Octavia is creating it; if the creation fails, the next attempt uses the current settings"
	}
	if c.canApplyByReplacingBalancer(name) {
		return fixed + "request a replacement with a new value of the annotation " + setting.Prefix + setting.Replace +
			"; that closes open connections and can take the Service down for minutes, so first read docs/how-to/update-a-load-balancer.md#downtime"
	}
	return fixed + "create another Service, and move the clients to its address"
}
