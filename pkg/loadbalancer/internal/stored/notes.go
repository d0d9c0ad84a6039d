package stored

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// Notes are the settings that a load balancer had beyond those of its Service when it was adopted. A noted value counts
// as if the Service asked for it, on this load balancer and on its replacements. The note ends when the Service or
// cloud.conf names the setting. A nil value means that nothing has been adopted.
type Notes map[NoteKey]string

// NoteKey identifies a note.
type NoteKey struct {
	// Name is that of the setting's annotation, if there is one.
	Name string
	// Port is as tree.Key prints it; "" for the whole Service.
	Port string
}

// The names of the notes that belong to no annotation and to no row of spec's table of port settings.
const (
	// SourceRanges has the allowed CIDRs of a port. It is also the key of Settings.SourceRanges.
	SourceRanges = "source-ranges"
	// CheckedPort is the port at which the members are checked.
	CheckedPort = "health-monitor-port"
	// TunedMembers means that the members keep their weights, roles and monitor addresses.
	TunedMembers = "members"
	// UnwatchedPorts means that a Service with externalTrafficPolicy=Local had no health monitor.
	UnwatchedPorts = "no-health-monitor"
	// WithoutFloatingIP means that an external Service which prefers IPv6 had no floating IP.
	WithoutFloatingIP = "no-floating-ip"
	// OnlyNamedSources means that the security group did not admit the cluster's own addresses.
	OnlyNamedSources = "no-cluster-sources"
	// PaddedKeys lists the annotations that had no effect because of white space around their values.
	PaddedKeys = "white-space"
)

const (
	notePrefix = "manual."
	// InCloud stands for a value that is too long to be stored: the listener keeps the value that it has.
	InCloud = "*"
	// maxNoted bounds the noted values of a Service, in bytes.
	maxNoted = 64 << 10
)

// noteEntry is NAME for a note about the whole Service, or NAME@PORT,PORT for ports that have the same value.
type noteEntry string

// Notes returns the notes if they were taken for this Service, and else nil. service is NAMESPACE/NAME.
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

// CopiedTo reports whether the notes were taken for another Service, whose manifest was copied to this one.
func (s Settings) CopiedTo(service string) bool {
	return s.NotedFor.HasValue() && !s.NotedFor.Is(service)
}

// SetNotes replaces the notes. With nil it removes NotedFor too.
func (s *Settings) SetNotes(service string, all Notes) {
	s.notes = map[noteEntry]string{}
	if all == nil {
		s.NotedFor.Remove()
		return
	}
	s.NotedFor.Set(service)
	room := maxNoted
	for _, group := range all.Grouped() {
		entry := noteEntry(strings.TrimSuffix(group.Name+"@"+strings.Join(group.Ports, ","), "@"))
		if len(group.Value) > room {
			s.notes[entry] = InCloud
			continue
		}
		s.notes[entry] = group.Value
		room -= len(group.Value)
	}
}

// NoteGroup is a value with all ports that have it.
type NoteGroup struct {
	Name, Value string
	Ports       []string
}

// Grouped returns the notes by name and value.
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

// Of returns the noted value of a port's setting.
func (all Notes) Of(port tree.Key, name string) (text string, found bool) {
	if len(all) == 0 {
		return "", false
	}
	text, found = all[NoteKey{name, port.String()}]
	return text, found && text != InCloud
}

// Has reports whether the whole Service has the note.
func (all Notes) Has(name string) bool { return all[NoteKey{Name: name}] != "" }

// Ranges returns the noted allowed CIDRs by port. The result is never nil.
func (all Notes) Ranges() map[string]string {
	byPort := map[string]string{}
	for key, value := range all {
		if key.Name == SourceRanges {
			byPort[key.Port] = value
		}
	}
	return byPort
}
