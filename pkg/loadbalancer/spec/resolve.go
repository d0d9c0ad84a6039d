package spec

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolver computes the desired state of a Service from its parsed settings (Intent) and the cloud's state (Facts).
type resolver struct {
	Intent
	facts        facts.Facts
	caps         tree.Capabilities
	balancerName string
	// vipFamilies are the IP families of the load balancer's addresses.
	vipFamilies []v1.IPFamily
	// backends lists the node addresses that can be members, sorted by address.
	backends []backend
	// followsPods is the result of mayFollowPods. resolveListeners sets it.
	followsPods bool
	// preservedMemberSubnets holds the subnet ID of each existing member that keeps its current subnet.
	preservedMemberSubnets map[tree.Target]*string
	// legacyRestriction lists the ports that stay closed to the IPv6 internet because Underlay 0.3.0 closed them.
	// restrictIPv6Access sets it.
	legacyRestriction legacyIPv6Restriction
	// ipv4Restriction limits the clients of an internal Service without source ranges. restrictIPv4Access sets it.
	ipv4Restriction ipv4Restriction
	// managedGroups caches the result of managedRules.
	managedGroups *access.Groups
	// servingPorts caches the result of findServingPorts.
	servingPorts map[string]bool
	// allowedCIDRs caches the result of desiredAllowedCIDRs, which all listeners share.
	allowedCIDRs []string
	desired      tree.Desired
}

// Resolve returns the Service's desired state in this cloud, and the Warning events to emit. The error contains a
// Problem for each setting that cannot be applied and must not be ignored. After an error, the caller must only
// restrict access and update members (see plan.Essentials).
//
// Resolve does not set Desired.Shared; the caller must do that.
func (intent Intent) Resolve(f facts.Facts) (tree.Desired, []problem.Notice, error) {
	r := intent.withUpdatedManualSettings(f).withoutIPv6IfExposed(f).newResolver(f)
	valid, report := adoption.Validate(&r.config, r.manualSettings, r.exemptions)
	r.manualSettings = valid
	r.report.Add(report)
	r.resolveBalancer()
	r.warnAboutImmutableSettings()
	r.checkVIPFamily()
	r.checkInternalVIP()
	r.warnAboutUnknownSubnets()
	r.resolveVIPSecurityGroups()
	r.resolveBackends()
	r.checkSourceRangesEnforced()
	r.restrictIPv6Access()
	r.restrictIPv4Access()
	r.checkPeerPorts()
	r.checkTLSToMembers()
	r.checkInternalRequest()
	r.admitPorts()
	r.desired.ClientLimit = r.describeClientLimit()
	r.resolveListeners()
	r.report.Add(adoption.Advise(r.manualSettings))
	r.checkMemberSubnets()
	r.warnAboutUnroutedPods()
	r.resolveFloatingIP()
	r.withholdFloatingIP()
	r.blockCreationIfPlacementInvalid()
	r.checkRestrictions()
	r.resolveSecurityGroup()
	if slices.Contains(r.report.Problems, noNodesProblem) {
		r.report.Notices = nil // the warnings are unreliable while the VIP's subnet is unknown
	}
	slices.SortFunc(r.report.Notices, func(a, b problem.Notice) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Message, b.Message))
	})
	return r.desired, slices.Compact(r.report.Notices), r.report.Join()
}

// DesiredForDeletion returns the desired state of a Service that is deleted or no longer of type LoadBalancer. The
// state has no resources, except for a VIP port that the user created. The function never fails, because invalid
// annotations must not block the deletion. If keep-floatingip is invalid, the floating IP is kept, because a released
// address may be lost forever.
func DesiredForDeletion(in Input) tree.Desired {
	service := ServiceOf(in.Service)
	port, _ := config.ParseUUID(cmp.Or(in.lastApplied().PortID.Value(), strings.TrimSpace(in.Service.Annotations[PortID])))
	return tree.Desired{
		Balancer: tree.Balancer{VIP: tree.VIP{PortID: port}},
		Cluster:  in.Cluster, Service: service, BalancerName: in.Cluster.BalancerName(service), Gone: true,
		CascadeDelete:  in.Config.CascadeDelete,
		KeepFloatingIP: KeepsFloatingIP(in.Service, in.Config),
		PinnedAddress:  PinnedAddress(in.Service),
		Serial:         in.Config.ProviderRequiresSerialAPICalls,
		KnownAddress:   ShownAddress(in.Service),
	}
}

func (intent Intent) newResolver(f facts.Facts) *resolver {
	r := &resolver{Intent: intent, facts: f, balancerName: intent.cluster.BalancerName(intent.service)}
	r.report.Notices = slices.Clone(intent.report.Notices)
	r.caps = tree.Capabilities{Version: f.Version, Provider: intent.creation.provider.Value}
	if f.Balancer != nil && f.Balancer.Provider != "" {
		r.caps.Provider = f.Balancer.Provider
	}
	r.desired = tree.Desired{
		Cluster: intent.cluster, Service: intent.service, BalancerName: r.balancerName, Capabilities: r.caps,
		KeepFloatingIP: intent.keepFloatingIP, PinnedAddress: intent.pinnedAddress, CascadeDelete: intent.config.CascadeDelete,
		Serial: intent.config.ProviderRequiresSerialAPICalls, KnownAddress: intent.publishedAddresses[v1.IPv4Protocol],
		ObsoleteTags: intent.obsoleteTags(), PortDescription: intent.floating.portDescription,
	}
	if f.PortIndex == nil {
		r.facts.PortIndex = neutron.IndexPorts(f.Ports)
	}
	r.resolveSubnetNetworkConflict()
	return r
}

// resolveBalancer sets the desired load balancer, except for its listeners.
func (r *resolver) resolveBalancer() {
	b := &r.desired.Balancer
	b.Name, b.Description = r.balancerName, r.cluster.BalancerDescription(r.service)
	if r.caps.Has(tree.Tags) {
		b.Tags = append([]string{r.cluster.Tag(), r.balancerName}, slices.DeleteFunc(slices.Clone(r.creation.tags), r.warnIfTagIsSkipped)...)
		slices.Sort(b.Tags)
	} else if len(r.creation.tags) > 0 {
		r.report.WarnUnsupported(r.caps, setting.Tags, setting.Prefix+setting.Tags)
	}
	if r.facts.Balancer != nil {
		r.copyImmutableSettings(r.facts.Balancer)
		return
	}
	// If the Service's previous load balancer came from another controller, the new one inherits the values that an
	// operator set in Octavia. Mark it as adopted in its description, so that those values can be read from Octavia
	// again if the load-balancer-settings annotation is lost.
	if r.manualSettings != nil && r.lastApplied.Adopted.HasValue() {
		b.Description = r.cluster.AdoptedBalancerDescription(r.service)
	}
	b.Provider = r.creation.provider.Value
	if b.FlavorID = r.creation.flavor.Value; b.FlavorID != "" && !r.caps.Has(tree.Flavors) {
		b.FlavorID = ""
		r.report.WarnUnsupported(r.caps, setting.FlavorID, r.creation.flavor.Key)
	}
	if b.AvailabilityZone = r.creation.zone.Value; b.AvailabilityZone != "" && !r.caps.Has(tree.AvailabilityZones) {
		b.AvailabilityZone = ""
		r.report.WarnUnsupported(r.caps, setting.Zone, cmp.Or(r.creation.zone.Key, "[LoadBalancer] "+setting.Zone))
	}
	r.resolveNewVIPs()
}

// warnIfTagIsSkipped reports whether a user's tag is skipped because it has the reserved prefix, and warns if so. A tag
// that the load balancer already has is never skipped.
func (r *resolver) warnIfTagIsSkipped(tag string) bool {
	if !slices.Contains(r.creation.reservedTags, tag) || r.facts.Balancer != nil && slices.Contains(r.facts.Balancer.Tags, tag) {
		return false
	}
	r.report.Advise(problem.SettingNotSupported, "%s: tag %q is not added, because the prefix %s is reserved; choose another prefix", setting.Prefix+setting.Tags, text.Short(tag), reservedTagPrefix)
	return true
}

// resolveVIPSecurityGroups sets the user-defined security groups of the VIP port. Existing groups are kept if the
// annotation is absent or the Service does not own the load balancer. Source ranges are rejected whenever the port has
// such groups, because Octavia does not accept allowed_cidrs together with them.
func (r *resolver) resolveVIPSecurityGroups() {
	groups := r.creation.vipGroups
	if r.facts.Shared {
		isMissing := func(id string) bool { return !slices.Contains(r.facts.Balancer.VIPSecurityGroupIDs, id) }
		if slices.ContainsFunc(groups.Value, isMissing) {
			r.report.Reject(groups.Key, "", "cannot change a load balancer that the Service does not own", "set it on the Service that the load balancer was created for, or remove it")
		}
		groups = setting.Value[[]string]{}
	}
	if groups.Key != "" && (r.caps.Has(tree.VIPSecurityGroups) || len(groups.Value) > 0) {
		r.desired.Balancer.VIPSecurityGroupIDs = groups.Value
	}
	if len(groups.Value) > 0 && !r.caps.Has(tree.VIPSecurityGroups) {
		r.report.RejectUnsupported(r.caps, setting.VIPGroups, groups.Key)
	}
	if r.hasVIPSecurityGroups() && r.ranges.BlocksSomeClients(r.vipFamilies...) {
		r.report.Reject(r.ranges.Key, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups, or remove them with an empty "+setting.VIPGroups)
	}
}

// hasVIPSecurityGroups reports whether the VIP port has, or will have, user-defined security groups.
func (r *resolver) hasVIPSecurityGroups() bool {
	if r.creation.vipGroups.Key != "" && !r.facts.Shared {
		return len(r.creation.vipGroups.Value) > 0
	}
	return r.facts.Balancer != nil && len(r.facts.Balancer.VIPSecurityGroupIDs) > 0
}

// copyImmutableSettings copies the settings that cannot change, such as the provider, flavor and VIPs, from the
// existing load balancer to the desired one. It also sets r.vipFamilies.
func (r *resolver) copyImmutableSettings(actual *tree.Balancer) {
	b := &r.desired.Balancer
	if actual.Name == owner.LegacyBalancerName(r.service) {
		b.Name = actual.Name
	}
	if r.caps.Has(tree.Tags) && actual.Description != "" {
		b.Description = actual.Description // the tags identify the owner, so the description can stay as it is
	}
	b.Provider, b.FlavorID, b.AvailabilityZone = actual.Provider, actual.FlavorID, actual.AvailabilityZone
	desiredVIP := func(vip tree.VIP) tree.VIP {
		requested := r.vip.addresses[ips.FamilyOf(vip.Address)].Value == vip.Address
		return tree.VIP{NetworkID: vip.NetworkID, SubnetID: vip.SubnetID, Address: vip.Address, Kept: vip.Address != "" && !requested}
	}
	b.VIP = desiredVIP(actual.VIP)
	b.VIP.PortID = r.vip.port.Value
	for _, vip := range actual.AdditionalVIPs {
		b.AdditionalVIPs = append(b.AdditionalVIPs, desiredVIP(vip))
	}
	for _, vip := range actual.VIPs() {
		if family := ips.FamilyOf(vip.Address); family != "" && !slices.Contains(r.vipFamilies, family) {
			r.vipFamilies = append(r.vipFamilies, family)
		}
	}
	if len(r.vipFamilies) == 0 {
		r.vipFamilies = r.families[:1]
	}
	if len(r.families) > 1 && len(r.vipFamilies) < 2 && r.canHaveAdditionalVIP(ips.OtherFamily(r.vipFamilies[0])) {
		r.warnAboutMissingIPFamily(ips.OtherFamily(r.vipFamilies[0]), "the load balancer was created with one address, and a second one cannot be added later")
	}
}

// warnAboutImmutableSettings warns if the Service requests a change to a setting that is fixed once the load balancer
// exists. If the load balancer was not created for this Service, only the addresses are checked.
func (r *resolver) warnAboutImmutableSettings() {
	actual := r.facts.Balancer
	if actual == nil {
		return
	}
	r.warnAboutImmutableAddresses(actual)
	ownAfterRename := !r.facts.Shared && r.service.MatchesBalancerName(actual.Name)
	if actual.Name != r.balancerName && !ownAfterRename {
		return
	}
	for _, p := range append(r.immutableSettings(tree.Actual{Balancer: actual}), immutableSetting{setting.Provider, r.creation.provider, actual.Provider}) {
		if p.name != setting.SubnetID || !r.satisfiesSubnetSetting(actual) {
			r.warnIfImmutableSettingChanged(p)
		}
	}
}

func (r *resolver) warnAboutImmutableAddresses(actual *tree.Balancer) {
	for _, vip := range actual.VIPs() {
		requested := r.vip.addresses[ips.FamilyOf(vip.Address)]
		if requested.Value == "" || requested.Value == vip.Address {
			continue
		}
		advice := "and is shared; remove the request, or stop sharing"
		if !r.facts.Shared {
			advice = r.adviceForImmutableSetting(setting.BalancerIP)
		}
		r.report.Warn(problem.SettingIsFixed, "%s requests address %s, but the load balancer has %s, %s", requested.Key, requested.Value, vip.Address, advice)
	}
}
