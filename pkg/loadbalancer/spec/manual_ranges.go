package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// manualRanges updates the noted allowed CIDRs of an adopted Service that sets no source ranges. The operator maintains
// these lists in the cloud, so a restriction found on a listener replaces the note. A listener that allows all clients
// does not: it gets the noted list back.
type manualRanges struct {
	keeper *keeper
	// allowed has the restricted ports, including those that were just removed from the Service.
	allowed map[string]string
	// previous and current have the NodePort of each port before and after the latest edit; 0 if there is none.
	previous, current map[string]int
}

// updateManualRanges replaces the keeper's notes with a copy that has the current allowed CIDRs.
func updateManualRanges(k *keeper) {
	m := manualRanges{keeper: k, allowed: map[string]string{}, previous: k.lastApplied.NotedPorts.Value().ByPort(), current: nodePortsOf(k.ports)}
	if !k.adopting {
		m.allowed = k.lastApplied.Notes(k.namespacedName()).Ranges()
	}
	maps.Copy(m.allowed, k.notes.Ranges())
	if !k.adopted && len(m.allowed) == 0 {
		return
	}
	m.readListeners()
	k.notes = maps.Clone(k.notes)
	for _, p := range lists.Pointers(k.ports) {
		allowed := m.allowed[p.key.String()]
		if k.byKey[p.key] == nil {
			allowed = cmp.Or(m.inherited(p), allowed)
		}
		if allowed != "" && !k.names(p, rangesEntry) {
			k.notes[stored.NoteKey{Name: rangesEntry, Port: p.key.String()}] = allowed
		}
	}
}

// readListeners adds the existing ports and their manual restrictions.
func (m manualRanges) readListeners() {
	for _, l := range m.keeper.existing {
		if l.Protocol == tree.Prometheus {
			continue
		}
		port := l.Key().String()
		nodePort := 0
		if l.Pool != nil && len(l.Pool.Members) > 0 {
			nodePort = l.Pool.Members[0].Port
		}
		m.previous[port] = cmp.Or(m.previous[port], nodePort)
		restricted := parseRanges(l.Settings.AllowedCIDRs).restricted(m.keeper.vipFamilies...)
		if restricted && !m.controllerSetRanges() && !m.controllerConfined(l) {
			m.allowed[port] = strings.Join(l.Settings.AllowedCIDRs, ",")
		}
	}
}

// controllerSetRanges reports whether the listeners may have source ranges that the controller wrote.
func (m manualRanges) controllerSetRanges() bool {
	k := m.keeper
	return k.facts.Exposed || k.lastApplied.ControllerSetRanges(k.listenersLimit())
}

// controllerConfined reports whether a listener's allowed CIDRs are the result of confinedRanges.
func (m manualRanges) controllerConfined(l *tree.Listener) bool {
	noted, actual := parseRanges(split(m.allowed[l.Key().String()])), parseRanges(l.Settings.AllowedCIDRs)
	needsConfinement := m.keeper.lastApplied.GlobalIPv6.Is(stored.Confined) && noted.allowsIPv6Internet()
	restrictsIPv4 := slices.Contains(m.keeper.vipFamilies, v1.IPv4Protocol) && actual.restricted(v1.IPv4Protocol)
	editedIPv4 := restrictsIPv4 && !slices.Equal(actual.of(v1.IPv4Protocol), noted.of(v1.IPv4Protocol))
	return needsConfinement && looksConfined(l) && !editedIPv4
}

// inherited returns the allowed CIDRs that a port without a listener takes from another port, or "". These are, in
// order: those of the port that had its NodePort, those of a port that it replaces, and those that all ports have.
func (m manualRanges) inherited(p *portIntent) string {
	port := p.key.String()
	if renumbered := findByNodePort(m.previous, port, m.current[port]); renumbered != "" {
		return m.allowed[renumbered]
	}
	if _, existed := m.previous[port]; existed || m.allowed[port] != "" {
		return ""
	}
	for _, old := range slices.Sorted(maps.Keys(m.allowed)) {
		if _, remains := m.current[old]; !remains && findByNodePort(m.current, old, m.previous[old]) == "" {
			return m.allowed[old]
		}
	}
	distinct := lists.Unique(lists.Map(slices.Collect(maps.Keys(m.previous)), func(old string) string { return m.allowed[old] }))
	if knownToBeNew := m.keeper.lastApplied.NotedPorts.HasValue(); knownToBeNew && len(distinct) == 1 {
		return distinct[0]
	}
	return ""
}

// findByNodePort returns another port of the same transport that has the NodePort, or "".
func findByNodePort(all map[string]int, port string, nodePort int) string {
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

// recordPorts stores the ports with their NodePorts while allowed CIDRs are noted.
func (intent *Intent) recordPorts(applied *stored.Settings) {
	if len(intent.notes.Ranges()) == 0 {
		applied.NotedPorts.Remove()
		return
	}
	applied.NotedPorts.Set(stored.NodePortsOf(lists.Map(intent.ports, func(p portIntent) stored.NodePort {
		return stored.NodePort{Port: p.key.String(), Number: int(p.port.NodePort)}
	})))
}

// lastAppliedWithRanges returns lastApplied with the intent's noted allowed CIDRs, and with whether the controller is
// about to write ranges of its own. It removes nothing, because the Service may be invalid.
func (intent *Intent) lastAppliedWithRanges() stored.Settings {
	next := intent.lastApplied
	notes := next.Notes(intent.namespacedName())
	if notes == nil {
		return next
	}
	for port, allowed := range intent.notes.Ranges() {
		notes[stored.NoteKey{Name: rangesEntry, Port: port}] = allowed
	}
	next.SetNotes(intent.namespacedName(), notes)
	if intent.applied.SourceRanges.HasValue() {
		next.SourceRanges = intent.applied.SourceRanges
	}
	if intent.applied.GlobalIPv6.Is(stored.Confined) {
		next.GlobalIPv6.Set(stored.Confined)
	}
	return next
}
