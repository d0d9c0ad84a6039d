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

// Underlay adopts a load balancer of another controller when it first observes it. It compares each listener with the
// desired state of its port. If they differ in a setting that neither the Service nor cloud.conf specifies, the actual
// value is saved as a manual setting (see stored.Notes) and preserved. After that, the load balancer is reconciled like
// any other, except for its allowed CIDRs (see manualRanges).

// These names identify settings that come from the Service's spec and so have no annotation name. Release 0.3.0 stored
// them in the settings annotation, together with every annotation that was set.
const (
	rangesEntry        = stored.SourceRanges
	affinityEntry      = "session-affinity"
	affinityLimitEntry = "session-affinity-timeout"
)

// withManualSettings returns a copy of the intent with the current manual settings of the load balancer. It captures
// them at adoption, and refreshes them afterwards. It uses only Version, Balancer, Shared and Exposed of f.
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

// withManualSettingsFromActual calls withManualSettings for callers that do not know the Octavia API version. It
// assumes the newest version.
func (intent Intent) withNotesOf(actual tree.Actual) Intent {
	return intent.withNotes(Facts{Version: tree.Version{Major: 2, Minor: math.MaxInt}, Balancer: actual.Balancer, Shared: !actual.Owned})
}

// needsAdoption reports whether b comes from another controller and its manual settings have yet to be captured. A load
// balancer with a new ID and this cluster's tag needs no adoption, because it is a replacement that was created from
// the saved settings. The exception is a load balancer that is being handed over to this cluster.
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

// saveManualSetting saves a value as a manual setting of the port. It does nothing if the Service or cloud.conf
// specifies the setting, or if the last reconcile applied it from an annotation.
func (k *keeper) note(p *portIntent, name, value string) {
	if !k.names(p, name) && !slices.ContainsFunc(decidedBy(name), p.annotations.wasApplied) {
		k.notes[stored.NoteKey{Name: name, Port: p.key.String()}] = value
	}
}

// capturePortSettings saves the settings in which the port's actual listener, pool and monitor differ from the desired
// state. It saves the protocols and the monitor type first, because the other settings depend on them.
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

// captureMonitorSettings saves the pool's health monitor as a manual setting if the Service would otherwise get no
// monitor, or a monitor with another type or port.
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

// captureUpstreamBehavior saves the Service-wide behavior in which kubernetes/cloud-provider-openstack differs from
// Underlay, so that adoption does not change it.
func (k *keeper) noteService() {
	note := func(is bool, name, value string) {
		if is {
			k.notes[stored.NoteKey{Name: name}] = value
		}
	}
	unwatched := func(l *tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor == nil }
	note(slices.ContainsFunc(k.existing, unwatched), stored.UnwatchedPorts, "true")
	// With IP mode VIP, clients in the cluster bypass the load balancer's TLS termination. They may depend on that.
	namedMode, _ := k.lastApplied.Annotation(stored.AnnotationKey{Name: ipMode})
	bypassed := k.shownMode() == "vip" && namedMode == ""
	note(bypassed && slices.ContainsFunc(k.existing, terminates), ipMode, "vip")
	showsVIP := k.facts.Balancer.HasVIP(k.knownAddresses[v1.IPv4Protocol])
	note(k.families[0] == v1.IPv6Protocol && showsVIP, stored.WithoutFloatingIP, "true")
	note(k.groupLimits(), stored.OnlyNamedSources, "true")
	note(true, stored.PaddedKeys, strings.Join(k.padded, ","))
}

// isRefreshedFromCloud reports whether a saved manual setting is updated from the listener's current value. This
// applies to certificates, which operators renew in Octavia, to settings whose Octavia default cannot be distinguished
// from a manual value, and to values that are saved only as the placeholder stored.InCloud.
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

// refreshManualSettings updates the manual settings that isRefreshedFromCloud selects with the current values of the
// listeners.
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

// ManualSettings describes the port settings that were made manually in Octavia and are preserved, for example
// "connection-limit=77 (TCP/80)". It returns "" if there are none.
func (intent Intent) ManualSettings() string {
	var all []string
	for _, group := range intent.notes.Grouped() {
		if group.Ports[0] != "" && declared[group.Name].Default != octaviasDefault {
			all = append(all, group.Name+"="+text.Short(group.Value)+" ("+strings.Join(lists.Abridged(group.Ports, 5), ", ")+")")
		}
	}
	return strings.Join(all, "; ")
}

// noticeManualSettings advises the user to move manually set allowed CIDRs and PROXY protocol settings into the
// Service, because they determine whether clients can connect.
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

// NotedClients returns the allowed CIDRs that were set manually in Octavia on a port of an adopted Service, as saved in
// its settings annotation. It returns nil if there are none.
func NotedClients(service *v1.Service, port tree.Key) []string {
	last := Input{Service: service}.lastApplied()
	if allowed, found := last.Notes(service.Namespace+"/"+service.Name).Of(port, rangesEntry); found {
		return split(allowed)
	}
	return nil
}
