package spec

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Adoption is the first reconcile of a load balancer that another controller created, usually cloud-provider-openstack.
// Operators might have tuned that load balancer directly in Octavia, for example with a connection limit. If neither
// the Service nor cloud.conf specifies such a value, adoption saves it in the load-balancer-settings annotation, and
// later reconciles preserve it. The code calls these values manual settings. Allowed CIDRs have their own rules; see
// manualRanges.

// A manual setting (a value set directly in Octavia) is normally saved under the name of its annotation. These names
// are for the settings that correspond to a field of the Service's spec instead. They must match the names that
// Underlay 0.3.0 wrote to the load-balancer-settings annotation.
const (
	sourceRangesSetting    = stored.SourceRanges
	affinitySetting        = "session-affinity"
	affinityTimeoutSetting = "session-affinity-timeout"
)

// withUpdatedManualSettings returns a copy of the intent whose manualSettings, the values that an operator set directly
// in Octavia, are up to date with f.Balancer. It reads only f.Version, f.Balancer, f.Shared and f.Exposed.
func (intent Intent) withUpdatedManualSettings(f facts.Facts) Intent {
	adopts := intent.needsAdoption(f.Balancer, f.Shared)
	upToDate := !adopts && (intent.manualSettings == nil || intent.manualSettingsCurrent)
	if upToDate || intent.oversized {
		return intent
	}
	r := intent.newResolver(facts.Facts{Version: f.Version, Balancer: f.Balancer, Shared: f.Shared, Exposed: f.Exposed})
	r.adopting = adopts
	if f.Balancer != nil {
		r.resolveBalancer()
	}
	builder := r.newListenerBuilder()
	if adopts {
		builder.captureManualSettings()
	} else if cloudOverridesAnySavedValue(builder.manualSettings) {
		builder.refreshManualSettings()
	}
	updateManualRanges(builder)
	intent.manualSettings, intent.manualSettingsCurrent = builder.manualSettings, true
	if setsRanges := intent.hasSourceRanges || f.Exposed; setsRanges {
		intent.applied.SourceRanges.Set(stored.Named)
	}
	intent.adopting = intent.adopting || adopts
	return intent
}

// withManualSettingsFromActual calls withUpdatedManualSettings for callers that do not know the Octavia API version. It
// assumes the newest version.
func (intent Intent) withManualSettingsFromActual(actual tree.Actual) Intent {
	return intent.withUpdatedManualSettings(facts.Facts{Version: tree.Version{Major: 2, Minor: math.MaxInt}, Balancer: actual.Balancer, Shared: !actual.Owned})
}

// needsAdoption reports whether another controller created b, and the values that were set on it directly in Octavia
// have yet to be saved. shared is true if the Service does not own b.
func (intent *Intent) needsAdoption(b *tree.Balancer, shared bool) bool {
	switch {
	case intent.adopting, len(intent.ports) == 0, !intent.Adopted(b, shared):
		return false
	case intent.manualSettings == nil:
		return true
	}
	// Values are already saved. They count for b if they were read from b, or if this cluster created b as a
	// replacement. A load balancer that another cluster is handing over is not a replacement, even if it has this
	// cluster's mark.
	replacement := intent.cluster.Marked(b.Tags, b.Description) && !intent.cluster.Awaits(b.Tags)
	return !intent.lastApplied.Adopted.Is(b.ID) && !replacement
}

// captureManualSettings rebuilds builder.manualSettings from the existing load balancer, so that taking it over from
// another controller does not change its behavior.
func (builder *listenerBuilder) captureManualSettings() {
	builder.manualSettings = stored.ManualSettings{}
	for _, p := range lists.Pointers(builder.ports) {
		builder.capturePortSettings(p)
	}
	builder.captureUpstreamBehavior()
	builder.dropObsoleteManualSettings()
}

// saveManualSetting saves a value found in Octavia so that the port keeps it. It skips settings that the Service or
// cloud.conf specifies, and values left over from a removed annotation.
func (builder *listenerBuilder) saveManualSetting(p *portIntent, name, value string) {
	if !builder.isExplicitlySet(p, name) && !slices.ContainsFunc(settingsThatDetermine(name), p.annotations.wasAppliedAndNotInvalid) {
		builder.manualSettings[stored.ManualSettingKey{Name: name, Port: p.key.String()}] = value
	}
}

// capturePortSettings saves the settings in which the port's actual listener, pool and monitor differ from the desired
// state. It saves the protocols and the monitor type first, because the other settings depend on them.
func (builder *listenerBuilder) capturePortSettings(p *portIntent) {
	actual, desired := builder.existing.ByKey[p.key], builder.buildListener(*p)
	if desired == nil {
		return
	}
	if actual == nil {
		actual = &tree.Listener{Protocol: desired.Protocol, Settings: builder.lastApplied.ReplacedListenerSettings(p.key), Pool: builder.existingPool(p)}
	}
	builder.captureListenerProtocol(p, actual, desired)
	builder.captureAllowedCIDRs(p, actual)
	if actual.Pool != nil {
		builder.capturePoolSettings(p, actual.Pool, desired.Pool)
		builder.captureMonitorSettings(p, actual.Pool)
	}

	desired = builder.buildListener(*p)
	for _, row := range lists.Pointers(portSettings()) {
		have, known := row.Get(actual)
		want, _ := row.Get(desired)
		if known && have != want && row.AppliesTo(desired, builder.caps) {
			builder.saveManualSetting(p, row.Name, have)
		}
	}
}

func (builder *listenerBuilder) captureListenerProtocol(p *portIntent, actual, desired *tree.Listener) {
	switch {
	case actual.Protocol == desired.Protocol, actual.Protocol == tree.Prometheus:
	case setting.IsTerminatedHTTPS(actual):
		builder.saveManualSetting(p, setting.TlsContainer, ptr.Deref(actual.Settings.DefaultTLSContainerRef, ""))
	default:
		builder.saveManualSetting(p, setting.Protocol, string(actual.Protocol))
	}
}

func (builder *listenerBuilder) captureAllowedCIDRs(p *portIntent, actual *tree.Listener) {
	allowed := source.FromAllowedCIDRs(actual.Settings.AllowedCIDRs)
	if allowed.BlocksSomeClients(builder.vipFamilies...) && !builder.lastApplied.GlobalIPv6.Is(stored.Confined) {
		builder.saveManualSetting(p, sourceRangesSetting, strings.Join(actual.Settings.AllowedCIDRs, ","))
	}
}

func (builder *listenerBuilder) capturePoolSettings(p *portIntent, actual, desired *tree.Pool) {
	if isProxyProtocol(actual.Protocol) && actual.Protocol != desired.Protocol {
		builder.saveManualSetting(p, setting.ProxyProtocol, string(actual.Protocol))
	}
	if has := actual.Settings.Method; has != nil && *has != *desired.Settings.Method {
		builder.saveManualSetting(p, setting.Method, *has)
	}
	// Members count as tuned by an operator if one has a custom weight, is a backup, or has its own monitor address or
	// port.
	tuned := slices.ContainsFunc(actual.Members, func(m tree.Member) bool {
		hasOwnMonitorTarget := m.MonitorAddress != "" || !ptr.Equal(m.MonitorPort, monitorPortOf(actual))
		return builder.existing.UndrainedWeight(&m) != 1 || m.Backup || hasOwnMonitorTarget
	})
	if tuned && !p.usesPodMembers {
		builder.saveManualSetting(p, stored.KeepMemberSettings, "weights and roles")
	}
}

// captureMonitorSettings saves the settings of the pool's existing health monitor, so that the controller does not
// delete the monitor or change its type or port.
func (builder *listenerBuilder) captureMonitorSettings(p *portIntent, actual *tree.Pool) {
	if actual.Monitor == nil || builder.probesStaleHealthCheckPort(p, actual) {
		return
	}
	kubeProxyPathWithoutMembers := probesKubeProxyPath(actual) && len(actual.Members) == 0
	probesKubeProxy := p.healthCheckNodePort != 0 && (httpMonitorPortOf(actual) == p.healthCheckNodePort || kubeProxyPathWithoutMembers)
	if probesKubeProxy || builder.mustProbeKubeProxy(p) {
		return
	}
	if !p.monitor.enabled.Value && !p.hasInvalidAnnotation(setting.EnableMonitor) {
		builder.saveManualSetting(p, setting.EnableMonitor, "true")
	}
	desired, _ := builder.chooseMonitor(new(*p))
	if desired == nil || builder.fallbackMonitorPool(p) != nil {
		return
	}
	if desired.Type != actual.Monitor.Type {
		builder.saveManualSetting(p, setting.MonitorProtocol, actual.Monitor.Type)
	}
	port := ptr.Deref(monitorPortOf(actual), 0)
	if port != 0 || p.healthCheckNodePort != 0 && actual.Monitor.Type == "HTTP" {
		builder.saveManualSetting(p, stored.HealthMonitorPort, strconv.Itoa(port))
	}
}

// captureUpstreamBehavior saves a Service-wide manual setting for each way in which cloud-provider-openstack treated
// the Service differently than this controller would, such as its IP mode. The Service then keeps that behavior after
// the migration.
func (builder *listenerBuilder) captureUpstreamBehavior() {
	saveIf := func(condition bool, name, value string) {
		if condition {
			builder.manualSettings[stored.ManualSettingKey{Name: name}] = value
		}
	}
	unmonitored := func(l *tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor == nil }
	saveIf(slices.ContainsFunc(builder.existing.Listeners, unmonitored), stored.NoHealthMonitor, "true")
	// With IP mode VIP, kube-proxy sends clients in the cluster straight to the pods, without the load balancer's TLS
	// termination. Those clients might rely on connecting without TLS, so the Service keeps that IP mode.
	annotatedMode, _ := builder.lastApplied.Annotation(stored.AnnotationKey{Name: setting.IpMode})
	bypassed := builder.publishedIPMode() == "vip" && annotatedMode == ""
	saveIf(bypassed && slices.ContainsFunc(builder.existing.Listeners, setting.IsTerminatedHTTPS), setting.IpMode, "vip")
	publishesVIP := builder.facts.Balancer.HasVIP(builder.publishedAddresses[v1.IPv4Protocol])
	saveIf(builder.families[0] == v1.IPv6Protocol && publishesVIP, stored.WithoutFloatingIP, "true")
	saveIf(builder.managedGroupEnforcesRanges(), stored.NoImplicitSources, "true")
	saveIf(true, stored.WhitespaceIgnoredKeys, strings.Join(builder.whitespaceIgnoredKeys, ","))
}

// cloudOverridesSavedValue reports whether a listener's current value in Octavia overrides the value saved in the
// load-balancer-settings annotation. This applies to:
//   - certificates, which operators renew in Octavia
//   - settings for which Octavia fills in a default, which cannot be told apart from an operator's choice
//   - values that were too long to save, and for which the annotation has the placeholder stored.ValueTooLong
func cloudOverridesSavedValue(name, value string) bool {
	isCertificate := name == setting.TlsContainer || name == setting.SniContainers
	return isCertificate || setting.ByName[name].Default == setting.OctaviasDefault || value == stored.ValueTooLong
}

func cloudOverridesAnySavedValue(all stored.ManualSettings) bool {
	for key, value := range all {
		if cloudOverridesSavedValue(key.Name, value) {
			return true
		}
	}
	return false
}

// refreshManualSettings updates the saved manual settings from the existing listeners. It covers only values that are
// expected to change in Octavia, such as certificates.
func (builder *listenerBuilder) refreshManualSettings() {
	builder.manualSettings = maps.Clone(builder.manualSettings)
	rows := append(slices.Clone(portSettings()),
		setting.PortSetting{Name: setting.TlsContainer, OnlyTLS: true, Field: setting.TextField(func(l *tree.Listener) **string { return &l.Settings.DefaultTLSContainerRef })},
		setting.PortSetting{Name: sourceRangesSetting, Field: setting.SortedListField(func(l *tree.Listener) *[]string { return &l.Settings.AllowedCIDRs })})
	for _, l := range builder.existing.Listeners {
		for _, row := range rows {
			key := stored.ManualSettingKey{Name: row.Name, Port: l.Key().String()}
			if value, saved := builder.manualSettings[key]; !saved || !cloudOverridesSavedValue(row.Name, value) {
				continue
			}
			if now, known := row.Get(l); known && (setting.IsTerminatedHTTPS(l) || !row.OnlyTLS) {
				builder.manualSettings[key] = now
			}
		}
	}
}

// ManualSettings returns a summary of the port settings that an operator made directly in Octavia and that the
// controller preserves, for example "connection-limit=77 (TCP/80)". It returns "" if there are none.
func (intent Intent) ManualSettings() string {
	var all []string
	for _, group := range intent.manualSettings.GroupByNameAndValue() {
		if group.Ports[0] != "" && setting.ByName[group.Name].Default != setting.OctaviasDefault {
			all = append(all, group.Name+"="+text.Short(group.Value)+" ("+strings.Join(lists.Abridged(group.Ports, 5), ", ")+")")
		}
	}
	return strings.Join(all, "; ")
}

// warnAboutManualSettings advises the user to copy allowed CIDRs and PROXY protocol settings from Octavia into the
// Service, because they determine whether clients can connect.
func (r *resolver) warnAboutManualSettings() {
	for _, group := range r.manualSettings.GroupByNameAndValue() {
		ports := strings.Join(lists.Abridged(group.Ports, 5), ", ")
		switch group.Name {
		case sourceRangesSetting:
			r.report.Advise(problem.ManualSettingKept, "port %s allows only %s, which the Service does not specify; list the clients in %s",
				ports, strings.Join(lists.Abridged(setting.SplitCommas(group.Value), 10), ", "), source.Field)
		case setting.ProxyProtocol:
			version := map[bool]string{false: "v1", true: "v2"}[tree.Protocol(group.Value) == tree.ProxyV2]
			r.report.Advise(problem.ManualSettingKept, "port %s sends the PROXY protocol, which the Service does not specify; set annotation %s to %s, or to false",
				ports, setting.Prefix+setting.ProxyProtocol, version)
		}
	}
}

// NotedClients returns the allowed CIDRs that were set directly in Octavia on the port's listener, or nil. It reads the
// copy in the Service's load-balancer-settings annotation.
func NotedClients(service *v1.Service, port tree.Key) []string {
	last := Input{Service: service}.lastApplied()
	if allowed, found := last.ManualSettingsFor(service.Namespace+"/"+service.Name).ValueForPort(port, sourceRangesSetting); found {
		return setting.SplitCommas(allowed)
	}
	return nil
}
