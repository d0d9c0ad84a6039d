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
	"underlay/pkg/loadbalancer/tree"
)

// Adoption is the moment at which Underlay first sees a load balancer of another controller. Each port is then compared
// with what its Service would get, and a difference in a setting that nothing names is noted: see stored.Notes. From then on
// the load balancer is served like any other, except for its allowed CIDRs: see manualRanges.

// The names of settings in the Service's spec. 0.3.0 stores them as entries, like every annotation that was named.
const (
	rangesEntry        = stored.SourceRanges
	affinityEntry      = "session-affinity"
	affinityLimitEntry = "session-affinity-timeout"
)

// withNotes returns the intent with the notes for the load balancer, of whose facts it needs only the version, Shared
// and Exposed.
func (intent Intent) withNotes(f Facts) Intent {
	adopts := intent.adopts(f.Balancer, f.Shared)
	upToDate := !adopts && (intent.notes == nil || intent.notesCurrent)
	if upToDate || intent.oversized {
		return intent
	}
	r := intent.resolver(Facts{Version: f.Version, Balancer: f.Balancer, Shared: f.Shared, Exposed: f.Exposed})
	r.adopting = adopts
	if f.Balancer != nil {
		r.balancer()
	}
	k := r.keeper()
	if adopts {
		k.takeNotes()
	} else if anyFollowsCloud(k.notes) {
		k.refreshNotes()
	}
	updateManualRanges(k)
	intent.notes, intent.notesCurrent = k.notes, true
	if setsRanges := intent.hasRanges || f.Exposed; setsRanges {
		intent.applied.SourceRanges.Set(stored.Named)
	}
	intent.adopting = intent.adopting || adopts
	return intent
}

// withNotesOf is withNotes where the version of the API is not known.
func (intent Intent) withNotesOf(actual tree.Actual) Intent {
	return intent.withNotes(Facts{Version: tree.Version{Major: 2, Minor: math.MaxInt}, Balancer: actual.Balancer, Shared: !actual.Owned})
}

// adopts reports whether this is the moment of adoption. A load balancer with another id and the cluster's mark is a
// replacement, which was built from the notes, unless it is being handed over.
func (intent *Intent) adopts(b *tree.Balancer, shared bool) bool {
	switch {
	case intent.adopting, len(intent.ports) == 0, !intent.Adopted(b, shared):
		return false
	case intent.notes == nil:
		return true
	}
	replacement := intent.cluster.Marked(b.Tags, b.Description) && !intent.cluster.Awaits(b.Tags)
	return !intent.lastApplied.Adopted.Is(b.ID) && !replacement
}

func (k *keeper) takeNotes() {
	k.notes = stored.Notes{}
	for _, p := range lists.Pointers(k.ports) {
		k.notePort(p)
	}
	k.noteService()
	k.dropEndedNotes()
}

// note notes a value, unless the setting is named, or was at the last reconcile.
func (k *keeper) note(p *portIntent, name, value string) {
	if !k.names(p, name) && !slices.ContainsFunc(decidedBy(name), p.annotations.wasApplied) {
		k.notes[stored.NoteKey{Name: name, Port: p.key.String()}] = value
	}
}

// notePort notes the protocols and the kind of health check first: the other settings depend on them.
func (k *keeper) notePort(p *portIntent) {
	own, plain := k.byKey[p.key], k.listener(*p)
	if plain == nil {
		return
	}
	if own == nil {
		own = &tree.Listener{Protocol: plain.Protocol, Settings: k.lastApplied.ReplacedListener(p.key), Pool: k.ownPool(p)}
	}
	k.noteProtocols(p, own, plain)
	k.noteAllowedCIDRs(p, own)
	if own.Pool != nil {
		k.notePool(p, own.Pool, plain.Pool)
		k.noteCheck(p, own.Pool)
	}

	plain = k.listener(*p)
	for _, row := range lists.Pointers(portSettings()) {
		have, known := row.get(own)
		want, _ := row.get(plain)
		if known && have != want && row.appliesTo(plain, k.caps) {
			k.note(p, row.name, have)
		}
	}
}

func (k *keeper) noteProtocols(p *portIntent, own, plain *tree.Listener) {
	switch {
	case own.Protocol == plain.Protocol, own.Protocol == tree.Prometheus:
	case terminates(own):
		k.note(p, tlsContainer, ptr.Deref(own.Settings.DefaultTLSContainerRef, ""))
	default:
		k.note(p, protocol, string(own.Protocol))
	}
}

func (k *keeper) noteAllowedCIDRs(p *portIntent, own *tree.Listener) {
	allowed := parseRanges(own.Settings.AllowedCIDRs)
	if allowed.restricted(k.vipFamilies...) && !k.lastApplied.GlobalIPv6.Is(stored.Confined) {
		k.note(p, rangesEntry, strings.Join(own.Settings.AllowedCIDRs, ","))
	}
}

func (k *keeper) notePool(p *portIntent, own, plain *tree.Pool) {
	if isProxy(own.Protocol) && own.Protocol != plain.Protocol {
		k.note(p, proxyProtocol, string(own.Protocol))
	}
	if has := own.Settings.Method; has != nil && *has != *plain.Settings.Method {
		k.note(p, method, *has)
	}
	tuned := slices.ContainsFunc(own.Members, func(m tree.Member) bool {
		checkedApart := m.MonitorAddress != "" || !ptr.Equal(m.MonitorPort, monitorPortOf(own))
		return k.weightOf(&m) != 1 || m.Backup || checkedApart
	})
	if tuned && !p.servedByPods {
		k.note(p, stored.TunedMembers, "weights and roles")
	}
}

// noteCheck notes a health monitor that the Service would not get, or of another kind.
func (k *keeper) noteCheck(p *portIntent, own *tree.Pool) {
	if own.Monitor == nil || k.probesFormerPort(p, own) {
		return
	}
	onlyPathTells := asksKubeProxyPath(own) && len(own.Members) == 0
	asksKubeProxy := p.checkPort != 0 && (probedPort(own) == p.checkPort || onlyPathTells)
	if asksKubeProxy || k.mustAskKubeProxy(p) {
		return
	}
	if !p.monitor.enabled.value && !p.holds(enableMonitor) {
		k.note(p, enableMonitor, "true")
	}
	plain, _ := k.chooseMonitor(new(*p))
	if plain == nil || k.checkSource(p) != nil {
		return
	}
	if plain.Type != own.Monitor.Type {
		k.note(p, monitorProtocol, own.Monitor.Type)
	}
	port := ptr.Deref(monitorPortOf(own), 0)
	if port != 0 || p.checkPort != 0 && own.Monitor.Type == "HTTP" {
		k.note(p, stored.CheckedPort, strconv.Itoa(port))
	}
}

// noteService notes what kubernetes/cloud-provider-openstack does in another way for the whole Service.
func (k *keeper) noteService() {
	note := func(is bool, name, value string) {
		if is {
			k.notes[stored.NoteKey{Name: name}] = value
		}
	}
	unwatched := func(l *tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor == nil }
	note(slices.ContainsFunc(k.existing, unwatched), stored.UnwatchedPorts, "true")
	// Clients in the cluster have bypassed TLS so far.
	namedMode, _ := k.lastApplied.Annotation(stored.AnnotationKey{Name: ipMode})
	bypassed := k.shownMode() == "vip" && namedMode == ""
	note(bypassed && slices.ContainsFunc(k.existing, terminates), ipMode, "vip")
	showsVIP := k.facts.Balancer.HasVIP(k.knownAddresses[v1.IPv4Protocol])
	note(k.families[0] == v1.IPv6Protocol && showsVIP, stored.WithoutFloatingIP, "true")
	note(k.groupLimits(), stored.OnlyNamedSources, "true")
	note(true, stored.PaddedKeys, strings.Join(k.padded, ","))
}

// followsCloud reports whether a note has the value that the listener has now: certificates are renewed by hand, and
// Octavia's defaults cannot be told from manual values.
func followsCloud(name, value string) bool {
	isCertificate := name == tlsContainer || name == sniContainers
	return isCertificate || declared[name].Default == octaviasDefault || value == stored.InCloud
}

func anyFollowsCloud(all stored.Notes) bool {
	for key, value := range all {
		if followsCloud(key.Name, value) {
			return true
		}
	}
	return false
}

// refreshNotes takes the values that follow the cloud from the listeners that have them.
func (k *keeper) refreshNotes() {
	k.notes = maps.Clone(k.notes)
	rows := append(slices.Clone(portSettings()),
		portSetting{name: tlsContainer, onlyTLS: true, field: textField(func(l *tree.Listener) **string { return &l.Settings.DefaultTLSContainerRef })},
		portSetting{name: rangesEntry, field: setField(func(l *tree.Listener) *[]string { return &l.Settings.AllowedCIDRs })})
	for _, l := range k.existing {
		for _, row := range rows {
			key := stored.NoteKey{Name: row.name, Port: l.Key().String()}
			if value, noted := k.notes[key]; !noted || !followsCloud(row.name, value) {
				continue
			}
			if now, known := row.get(l); known && (terminates(l) || !row.onlyTLS) {
				k.notes[key] = now
			}
		}
	}
}

// ManualSettings describes the noted settings of the ports, such as "connection-limit=77 (TCP/80)"; "" for none.
func (intent Intent) ManualSettings() string {
	var all []string
	for _, group := range intent.notes.Grouped() {
		if group.Ports[0] != "" && declared[group.Name].Default != octaviasDefault {
			all = append(all, group.Name+"="+text.Short(group.Value)+" ("+strings.Join(lists.Abridged(group.Ports, 5), ", ")+")")
		}
	}
	return strings.Join(all, "; ")
}

// noticeManualSettings advises to name the noted settings that decide whether a client gets through.
func (r *resolver) noticeManualSettings() {
	for _, group := range r.notes.Grouped() {
		ports := strings.Join(lists.Abridged(group.Ports, 5), ", ")
		switch group.Name {
		case rangesEntry:
			r.advise(ManualSettingKept, "port %s allows only %s, which the Service does not specify; list the clients in %s",
				ports, strings.Join(lists.Abridged(split(group.Value), 10), ", "), sourceRangesField)
		case proxyProtocol:
			version := map[bool]string{false: "v1", true: "v2"}[tree.Protocol(group.Value) == tree.ProxyV2]
			r.advise(ManualSettingKept, "port %s sends the PROXY protocol, which the Service does not specify; set annotation %s to %s, or to false",
				ports, Prefix+proxyProtocol, version)
		}
	}
}

// NotedClients returns the allowed CIDRs that were set by hand on a port of an adopted Service; nil if there are none.
func NotedClients(service *v1.Service, port tree.Key) []string {
	last := Input{Service: service}.lastApplied()
	if allowed, found := last.Notes(service.Namespace+"/"+service.Name).Of(port, rangesEntry); found {
		return split(allowed)
	}
	return nil
}
