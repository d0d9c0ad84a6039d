package stored

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// Notes are the preserved manual settings of an adopted load balancer: values that it had in Octavia at adoption, and
// that its Service did not specify. They are treated as if the Service requested them, also on replacements. A value is
// dropped once the Service or cloud.conf specifies that setting. Nil means that nothing was adopted.
type Notes map[NoteKey]string

// NoteKey identifies a preserved manual setting.
type NoteKey struct {
	// Name is the name of the setting. If an annotation exists for the setting, it has the same name.
	Name string
	// Port has the format of tree.Key.String, such as "TCP/80". It is empty for a Service-wide setting.
	Port string
}

// These are the names of the manual settings that have neither an annotation nor a row in portSettings of package spec.
const (
	// SourceRanges is the manual setting for a port's allowed CIDRs. It is also the JSON key of Settings.SourceRanges.
	SourceRanges = "source-ranges"
	// CheckedPort is the manual setting for the port on which the health monitor checks the members.
	CheckedPort = "health-monitor-port"
	// TunedMembers means that the members' manually set weights, backup roles and monitor addresses are preserved.
	TunedMembers = "members"
	// UnwatchedPorts means that a Service with externalTrafficPolicy=Local had no health monitor at adoption.
	UnwatchedPorts = "no-health-monitor"
	// WithoutFloatingIP means that an external Service that prefers IPv6 had no floating IP at adoption.
	WithoutFloatingIP = "no-floating-ip"
	// OnlyNamedSources means that at adoption the security group did not allow the cluster's own addresses in addition to
	// the specified source ranges.
	OnlyNamedSources = "no-cluster-sources"
	// PaddedKeys lists the annotations that had no effect because of white space around their values.
	PaddedKeys = "white-space"
)

const (
	notePrefix = "manual."
	// InCloud is stored in place of a value that is too long for the annotation. The listener then keeps its current
	// value in Octavia.
	InCloud = "*"
	// maxManualSettingsBytes limits the total size of the manual settings that are saved for a Service.
	maxManualSettingsBytes = 64 << 10
)

// manualSettingKey is the stored key of a manual setting: NAME if it is Service-wide, or NAME@PORT,PORT for ports that
// have the same value.
type manualSettingKey string

// Notes returns the preserved manual settings, or nil if they were not saved for this Service. service has the form
// NAMESPACE/NAME.
func (s Settings) Notes(service string) Notes {
	if !s.NotedFor.Is(service) {
		return nil
	}
	all := Notes{}
	for _, entry := range slices.Sorted(maps.Keys(s.notes)) {
		name, ports, _ := strings.Cut(string(entry), "@")
		for port := range strings.SplitSeq(ports, ",") {
			all[NoteKey{name, port}] = s.notes[entry]
		}
	}
	return all
}

// CopiedTo reports whether the manual settings were saved for a different Service, which means that the annotation was
// copied from that Service's manifest.
func (s Settings) CopiedTo(service string) bool {
	return s.NotedFor.HasValue() && !s.NotedFor.Is(service)
}

// SetNotes replaces the preserved manual settings, and records the Service in NotedFor. If all is nil, it removes both.
func (s *Settings) SetNotes(service string, all Notes) {
	s.notes = map[manualSettingKey]string{}
	if all == nil {
		s.NotedFor.Remove()
		return
	}
	s.NotedFor.Set(service)
	room := maxManualSettingsBytes
	for _, group := range all.Grouped() {
		entry := manualSettingKey(strings.TrimSuffix(group.Name+"@"+strings.Join(group.Ports, ","), "@"))
		if len(group.Value) > room {
			s.notes[entry] = InCloud
			continue
		}
		s.notes[entry] = group.Value
		room -= len(group.Value)
	}
}

// NoteGroup is one value of a manual setting, together with all ports that have this value.
type NoteGroup struct {
	Name, Value string
	Ports       []string
}

// Grouped returns the manual settings, grouped and sorted by name and value.
func (all Notes) Grouped() (groups []NoteGroup) {
	inOrder := func(a, b NoteKey) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(all[a], all[b]), cmp.Compare(a.Port, b.Port))
	}
	for _, key := range slices.SortedFunc(maps.Keys(all), inOrder) {
		last := len(groups) - 1
		if last < 0 || groups[last].Name != key.Name || groups[last].Value != all[key] {
			groups = append(groups, NoteGroup{Name: key.Name, Value: all[key]})
			last++
		}
		groups[last].Ports = append(groups[last].Ports, key.Port)
	}
	return groups
}

// Of returns the preserved value of a port's setting. found is false if there is none, or if it was too long to store.
func (all Notes) Of(port tree.Key, name string) (text string, found bool) {
	if len(all) == 0 {
		return "", false
	}
	text, found = all[NoteKey{name, port.String()}]
	return text, found && text != InCloud
}

// Has reports whether a Service-wide manual setting of this name is preserved.
func (all Notes) Has(name string) bool { return all[NoteKey{Name: name}] != "" }

// Ranges returns the preserved allowed CIDRs by port. The result is never nil.
func (all Notes) Ranges() map[string]string {
	byPort := map[string]string{}
	for key, value := range all {
		if key.Name == SourceRanges {
			byPort[key.Port] = value
		}
	}
	return byPort
}
