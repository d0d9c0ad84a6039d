package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// notes are what a load balancer had beyond its Service when it was adopted: see adoption.go. A noted value counts as if
// the Service asked for it, on this load balancer and on its replacements. The note ends when the Service or cloud.conf
// names the setting. A nil value means that nothing has been adopted.
type notes map[noteKey]string

type noteKey struct {
	// name is that of the setting's annotation, if there is one.
	name string
	// port is as tree.Key prints it; "" for the whole Service.
	port string
}

// The notes that have no annotation, beside those in portSettings.
const (
	// checkedPort is the port at which the members are checked.
	checkedPort = "health-monitor-port"
	// tunedMembers: the members keep their weights, roles and monitor addresses.
	tunedMembers = "members"
	// unwatchedPorts: externalTrafficPolicy=Local had no health monitor.
	unwatchedPorts = "no-health-monitor"
	// withoutFloatingIP: see StaysPrivate.
	withoutFloatingIP = "no-floating-ip"
	// onlyNamedSources: see mayAdmitUnasked.
	onlyNamedSources = "no-cluster-sources"
	// paddedKeys: see ignoredPadding.
	paddedKeys = "white-space"
)

// The stored format, in lastApplied. Ports with the same value share an entry:
//
//	"noted": "shop/web", "manual.timeout-client-data@TCP/443,TCP/80": "600000", "manual.ip-mode": "vip"
const (
	// notedFor is the Service for which the notes were taken. A copy under another name ignores them.
	notedFor   = "noted"
	notePrefix = "manual."
	// inCloud stands for a value that is too long to be recorded: the listener keeps the value that it has.
	inCloud = "*"
	// maxNoted bounds the noted values of a Service, in bytes.
	maxNoted = 64 << 10
)

// notes returns those of a Service, or nil.
func (l lastApplied) notes(service string) notes {
	if l[notedFor] != service {
		return nil
	}
	all := notes{}
	for _, entry := range slices.Sorted(maps.Keys(l)) {
		if rest, isNote := strings.CutPrefix(entry, notePrefix); isNote {
			name, ports, _ := strings.Cut(rest, "@")
			for port := range strings.SplitSeq(ports, ",") {
				all[noteKey{name, port}] = l[entry]
			}
		}
	}
	return all
}

// setNotes replaces the notes.
func (l lastApplied) setNotes(service string, all notes) {
	maps.DeleteFunc(l, func(entry, _ string) bool { return entry == notedFor || strings.HasPrefix(entry, notePrefix) })
	if all == nil {
		return
	}
	l[notedFor] = service
	room := maxNoted
	for _, group := range all.grouped() {
		entry := strings.TrimSuffix(notePrefix+group.name+"@"+strings.Join(group.ports, ","), "@")
		if len(group.value) > room {
			l[entry] = inCloud
			continue
		}
		l[entry] = group.value
		room -= len(group.value)
	}
}

// noteGroup is a value with all ports that have it.
type noteGroup struct {
	name, value string
	ports       []string
}

// grouped returns the notes by name and value.
func (all notes) grouped() (groups []noteGroup) {
	inOrder := func(a, b noteKey) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(all[a], all[b]), cmp.Compare(a.port, b.port))
	}
	for _, key := range slices.SortedFunc(maps.Keys(all), inOrder) {
		last := len(groups) - 1
		if last < 0 || groups[last].name != key.name || groups[last].value != all[key] {
			groups = append(groups, noteGroup{name: key.name, value: all[key]})
			last++
		}
		groups[last].ports = append(groups[last].ports, key.port)
	}
	return groups
}

// of returns the noted value of a port's setting.
func (all notes) of(port tree.Key, name string) (text string, found bool) {
	if len(all) == 0 {
		return "", false
	}
	text, found = all[noteKey{name, port.String()}]
	return text, found && text != inCloud
}

// has reports whether the whole Service has the note.
func (all notes) has(name string) bool { return all[noteKey{name: name}] != "" }

// readNotes takes the notes that still hold from the record.
func (intent *Intent) readNotes() {
	intent.notes = intent.lastApplied.notes(intent.recordName())
	intent.dropEndedNotes()
}

// recordName is the value of notedFor.
func (intent *Intent) recordName() string {
	return intent.service.Namespace + "/" + intent.service.Name
}

// dropEndedNotes removes the notes about what is named now, or gone.
func (intent *Intent) dropEndedNotes() {
	if len(intent.notes) == 0 {
		return
	}
	ports := map[string]*portIntent{}
	for i := range intent.ports {
		ports[intent.ports[i].key.String()] = &intent.ports[i]
	}
	maps.DeleteFunc(intent.notes, func(key noteKey, _ string) bool {
		if key.port == "" {
			return !intent.serviceNoteHolds(key.name)
		}
		return ports[key.port] == nil || intent.names(ports[key.port], key.name)
	})
}

// serviceNoteHolds reports whether a note about the whole Service still has its subject.
func (intent *Intent) serviceNoteHolds(name string) bool {
	switch name {
	case unwatchedPorts:
		return slices.ContainsFunc(intent.ports, func(p portIntent) bool { return p.checkPort != 0 && !intent.names(&p, enableMonitor) })
	case ipMode:
		return intent.ipMode == ""
	case withoutFloatingIP:
		return !intent.internal
	case onlyNamedSources:
		return intent.hasRanges
	case paddedKeys:
		return len(intent.padded) > 0
	default:
		return false
	}
}

// decidedBy returns all that decides a setting.
func decidedBy(name string) []string {
	choosesProtocol := []string{protocol, useAppProtocol, tlsContainer, tlsSecrets}
	switch name {
	case tlsContainer:
		return choosesProtocol
	case protocol:
		return append(choosesProtocol, forwardedFor, forwardedPort, forwardedProto)
	case sniContainers:
		return []string{sniContainers, tlsSecrets}
	case monitorProtocol, checkedPort:
		return httpCheckNames
	case enableMonitor:
		return append([]string{enableMonitor}, httpCheckNames...)
	case rangesEntry:
		return []string{rangesEntry, vipGroups}
	default:
		return []string{name}
	}
}

// names reports whether the Service or cloud.conf decides a setting of the port.
func (intent *Intent) names(p *portIntent, name string) bool {
	return slices.ContainsFunc(decidedBy(name), func(name string) bool {
		return p.annotations.annotation(name).key != "" || intent.namesElsewhere(name)
	})
}

// annotation returns the annotation that names a setting; its key is "" if there is none.
func (s scope) annotation(name string) setting[string] {
	found := s.text(name, "")
	if found.value == "" && declared[name].Kind == Enum {
		return setting[string]{}
	}
	return found
}

// namesElsewhere reports whether cloud.conf, the class or the Service's spec names a setting for all ports.
func (intent *Intent) namesElsewhere(name string) bool {
	switch conf := &intent.config; name {
	case method:
		return intent.class.LBMethod != "" || conf.Names("lb-method")
	case monitorDelay, monitorTimeout, monitorRetries, monitorDown:
		return conf.Names(strings.TrimPrefix(name, "health-"))
	case enableMonitor:
		return conf.CreateMonitor
	case useAppProtocol:
		return conf.UseAppProtocol
	case tlsContainer:
		return conf.DefaultTLSContainerRef != ""
	case rangesEntry:
		return intent.hasRanges
	case affinityEntry:
		return intent.affinitySeconds > 0
	case affinityLimitEntry:
		return intent.affinitySeconds > 0 && intent.affinitySeconds != defaultAffinity
	default:
		return false
	}
}
