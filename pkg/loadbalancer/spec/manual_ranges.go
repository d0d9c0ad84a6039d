package spec

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// notedPorts is the entry of lastApplied with the Service's ports and their NodePorts, as in "TCP/80=30080,UDP/53=30053".
// It exists while allowed CIDRs are noted, and distinguishes a new port from one whose listener is missing.
const notedPorts = "noted-ports"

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
	m := manualRanges{keeper: k, allowed: map[string]string{}, previous: k.lastApplied.ports(), current: nodePortsOf(k.ports)}
	if !k.adopting {
		m.allowed = k.lastApplied.notes(k.recordName()).ranges()
	}
	maps.Copy(m.allowed, k.notes.ranges())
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
			k.notes[noteKey{rangesEntry, p.key.String()}] = allowed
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
	k, record := m.keeper, m.keeper.lastApplied
	if k.facts.Exposed || record[rangesEntry] != "" {
		return true
	}
	// 0.4.0 recorded only limitedBy, which an internal Service at a global IPv6 address has without source ranges too.
	cannotConfine := record[ipv6Clients] != "" && !k.listenersLimit()
	forIPv6 := record[globalIPv6] == "confined" || record[ipv6Clients] == "open" || cannotConfine
	return record[limitedBy] == byListeners && !forIPv6
}

// controllerConfined reports whether a listener's allowed CIDRs are the result of confinedRanges.
func (m manualRanges) controllerConfined(l *tree.Listener) bool {
	noted, actual := parseRanges(split(m.allowed[l.Key().String()])), parseRanges(l.Settings.AllowedCIDRs)
	needsConfinement := m.keeper.lastApplied[globalIPv6] == "confined" && noted.allowsIPv6Internet()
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
	if knownToBeNew := m.keeper.lastApplied[notedPorts] != ""; knownToBeNew && len(distinct) == 1 {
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

// ranges returns the noted allowed CIDRs by port.
func (all notes) ranges() map[string]string {
	byPort := map[string]string{}
	for key, value := range all {
		if key.name == rangesEntry {
			byPort[key.port] = value
		}
	}
	return byPort
}

// ports parses the entry notedPorts.
func (l lastApplied) ports() map[string]int {
	all := map[string]int{}
	for _, pair := range split(l[notedPorts]) {
		port, nodePort, _ := strings.Cut(pair, "=")
		all[port] = numberIn(nodePort)
	}
	return all
}

// setPorts writes the entry notedPorts, or removes it if no allowed CIDRs are noted.
func (l lastApplied) setPorts(ports []portIntent, all notes) {
	delete(l, notedPorts)
	if len(all.ranges()) > 0 {
		pairs := lists.Map(ports, func(p portIntent) string { return p.key.String() + "=" + strconv.Itoa(int(p.port.NodePort)) })
		l[notedPorts] = strings.Join(pairs, ",")
	}
}

// withRangesOf returns a copy of the record that has the intent's noted allowed CIDRs, and records whether the controller
// is about to write ranges of its own. It removes nothing, because the Service may be invalid.
func (l lastApplied) withRangesOf(intent *Intent) lastApplied {
	next, all := maps.Clone(l), l.notes(intent.recordName())
	if all == nil {
		return next
	}
	for port, allowed := range intent.notes.ranges() {
		all[noteKey{rangesEntry, port}] = allowed
	}
	next.setNotes(intent.recordName(), all)
	if named := intent.applied[rangesEntry]; named != "" {
		next[rangesEntry] = named
	}
	if intent.applied[globalIPv6] == "confined" {
		next[globalIPv6] = "confined"
	}
	return next
}
