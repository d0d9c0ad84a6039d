package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// manualRanges tracks allowed CIDRs that an operator maintains directly in Octavia, on a load balancer that another
// controller created. It applies only to a Service without source ranges.
//
// The CIDRs are saved in the load-balancer-settings annotation. If the operator changes a listener's CIDRs and they
// still block some clients, the controller saves the new list. If they allow all clients, it writes the saved list back
// to the listener.
type manualRanges struct {
	builder *listenerBuilder
	// allowed maps each restricted port to its comma-separated CIDRs. It includes ports just removed from the Service.
	allowed map[string]string
	// previous and current map each port to its NodePort (or 0), before and after the latest edit of the Service.
	previous, current map[string]int
}

// updateManualRanges updates builder.manualSettings with the allowed CIDRs that were set directly in Octavia. It
// replaces the map with a copy instead of modifying it.
func updateManualRanges(builder *listenerBuilder) {
	m := manualRanges{builder: builder, allowed: map[string]string{}, previous: builder.lastApplied.NotedPorts.Value().ByPort(), current: nodePortsOf(builder.ports)}
	if !builder.adopting {
		m.allowed = builder.lastApplied.ManualSettingsFor(builder.namespacedName()).AllowedCIDRsByPort()
	}
	maps.Copy(m.allowed, builder.manualSettings.AllowedCIDRsByPort())
	if !builder.existing.Adopted && len(m.allowed) == 0 {
		return
	}
	m.readNodePortsAndCIDRs()
	builder.manualSettings = maps.Clone(builder.manualSettings)
	for _, p := range lists.Pointers(builder.ports) {
		allowed := m.allowed[p.key.String()]
		if builder.existing.ByKey[p.key] == nil {
			allowed = cmp.Or(m.inheritedCIDRs(p), allowed)
		}
		if allowed != "" && !builder.isExplicitlySet(p, sourceRangesSetting) {
			builder.manualSettings[stored.ManualSettingKey{Name: sourceRangesSetting, Port: p.key.String()}] = allowed
		}
	}
}

// readNodePortsAndCIDRs updates m from the existing listeners. It fills in the NodePorts that m.previous lacks, and
// stores in m.allowed any allowed CIDRs that an operator set.
func (m manualRanges) readNodePortsAndCIDRs() {
	for _, l := range m.builder.existing.Listeners {
		if l.Protocol == tree.Prometheus {
			continue
		}
		port := l.Key().String()
		nodePort := 0
		if l.Pool != nil && len(l.Pool.Members) > 0 {
			nodePort = l.Pool.Members[0].Port
		}
		m.previous[port] = cmp.Or(m.previous[port], nodePort)
		restricted := source.FromAllowedCIDRs(l.Settings.AllowedCIDRs).BlocksSomeClients(m.builder.vipFamilies...)
		byController := m.controllerMightHaveSetCIDRs() || m.controllerRestrictedIPv6(l) || m.controllerRestrictedIPv4(l)
		if restricted && !byController {
			m.allowed[port] = strings.Join(l.Settings.AllowedCIDRs, ",")
		}
	}
}

// controllerMightHaveSetCIDRs reports whether this controller might have written the listeners' allowed CIDRs. If so,
// they must not be saved as an operator's setting.
func (m manualRanges) controllerMightHaveSetCIDRs() bool {
	builder := m.builder
	return builder.facts.Exposed || builder.lastApplied.ControllerWroteAllowedCIDRs(builder.listenersCanRestrictClients())
}

// controllerRestrictedIPv6 reports whether the controller, rather than an operator, set the listener's allowed CIDRs to
// block the IPv6 internet.
func (m manualRanges) controllerRestrictedIPv6(l *tree.Listener) bool {
	saved, actual := source.FromAllowedCIDRs(setting.SplitCommas(m.allowed[l.Key().String()])), source.FromAllowedCIDRs(l.Settings.AllowedCIDRs)
	needsRestriction := m.builder.lastApplied.GlobalIPv6.Is(stored.Confined) && source.HasIPv6Internet(saved.Clients())
	restrictsIPv4 := slices.Contains(m.builder.vipFamilies, v1.IPv4Protocol) && actual.BlocksSomeClients(v1.IPv4Protocol)
	editedIPv4 := restrictsIPv4 && !slices.Equal(actual.ForFamilies(v1.IPv4Protocol), saved.ForFamilies(v1.IPv4Protocol))
	return needsRestriction && source.AllowsOnlyInternalIPv6Clients(l) && !editedIPv4
}

// inheritedCIDRs returns the allowed CIDRs that a port without a listener inherits from another port, or "". This keeps
// a renumbered or added port from being open to all clients. The CIDRs come from the first of these that exists:
//   - a port that had the same NodePort, because p is that port with a new number
//   - if p is new, a port that was removed from the Service
//   - if p is new, the previous ports, provided that they all have the same CIDRs
func (m manualRanges) inheritedCIDRs(p *portIntent) string {
	port := p.key.String()
	if renumbered := findOtherPortByNodePort(m.previous, port, m.current[port]); renumbered != "" {
		return m.allowed[renumbered]
	}
	if _, existed := m.previous[port]; existed || m.allowed[port] != "" {
		return ""
	}
	for _, old := range slices.Sorted(maps.Keys(m.allowed)) {
		if _, remains := m.current[old]; !remains && findOtherPortByNodePort(m.current, old, m.previous[old]) == "" {
			return m.allowed[old]
		}
	}
	distinct := lists.Unique(lists.Map(slices.Collect(maps.Keys(m.previous)), func(old string) string { return m.allowed[old] }))
	if knownToBeNew := m.builder.lastApplied.NotedPorts.HasValue(); knownToBeNew && len(distinct) == 1 {
		return distinct[0]
	}
	return ""
}

// findOtherPortByNodePort returns another Service port that has the given NodePort and the same transport protocol as
// port, or "". Ports are written like "TCP/80", and all maps each one to its NodePort.
func findOtherPortByNodePort(all map[string]int, port string, nodePort int) string {
	transport, _, _ := strings.Cut(port, "/")
	for _, other := range slices.Sorted(maps.Keys(all)) {
		if nodePort != 0 && all[other] == nodePort && other != port && strings.HasPrefix(other, transport) {
			return other
		}
	}
	return ""
}

func nodePortsOf(ports []portIntent) map[string]int {
	all := map[string]int{}
	for _, p := range lists.Pointers(ports) {
		all[p.key.String()] = int(p.port.NodePort)
	}
	return all
}

// recordNodePorts saves each port's NodePort in applied if an operator set allowed CIDRs directly in Octavia. When the
// user changes a port's number, a later reconcile recognizes the port by its NodePort, and keeps its allowed CIDRs.
func (intent *Intent) recordNodePorts(applied *stored.Settings) {
	if len(intent.manualSettings.AllowedCIDRsByPort()) == 0 {
		applied.NotedPorts.Remove()
		return
	}
	applied.NotedPorts.Set(stored.NodePortsOf(lists.Map(intent.ports, func(p portIntent) stored.NodePort {
		return stored.NodePort{Port: p.key.String(), Number: int(p.port.NodePort)}
	})))
}

// lastAppliedWithManualCIDRs returns the load-balancer-settings annotation to write before the listeners are changed.
// It is a copy of lastApplied with two additions:
//   - the allowed CIDRs that were set directly in Octavia
//   - whether the controller is about to write allowed CIDRs itself
//
// It removes no entry: if the Service is invalid, the intent is incomplete, and can lack entries that are still needed.
func (intent *Intent) lastAppliedWithManualCIDRs() stored.Settings {
	next := intent.lastApplied
	notes := next.ManualSettingsFor(intent.namespacedName())
	if notes == nil {
		return next
	}
	for port, allowed := range intent.manualSettings.AllowedCIDRsByPort() {
		notes[stored.ManualSettingKey{Name: sourceRangesSetting, Port: port}] = allowed
	}
	next.SetManualSettings(intent.namespacedName(), notes)
	if intent.applied.SourceRanges.HasValue() {
		next.SourceRanges = intent.applied.SourceRanges
	}
	if intent.applied.GlobalIPv6.Is(stored.Confined) {
		next.GlobalIPv6.Set(stored.Confined)
	}
	return next
}
