package spec

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"underlay/pkg/loadbalancer/tree"
)

// portSetting is a row of the table of a port's settings. The row is all that is needed to hold the setting back, to note
// it at adoption, and to give it to a replacement.
type portSetting struct {
	// name is that of the annotation, if there is one.
	name string
	field
	// onlyTLS: only a listener that terminates TLS has the setting.
	onlyTLS bool
	// needs is the feature without which the setting is left out, with a notice. With protects, the Service is refused.
	needs    tree.Feature
	protects bool
}

// octaviasDefault is the Default of an annotation whose setting is not managed while it is absent.
const octaviasDefault = "Octavia's"

// declarePlain declares an annotation that sets one field of a listener, and nothing else. Its Default is a value, or
// octaviasDefault.
func (g *Group) declarePlain(row portSetting, a Annotation) string {
	row.name = a.Name
	plainSettings = append(plainSettings, row)
	return g.declare(a)
}

// readPlain reads the plain settings of any listener, or those of one that terminates TLS.
func (p *portIntent) readPlain(s scope, onlyTLS bool) {
	l := &tree.Listener{Settings: p.settings}
	for _, row := range plainSettings {
		if row.onlyTLS != onlyTLS {
			continue
		}
		asked, byDefault := s.canonical(row.name), declared[row.name].Default
		switch {
		case asked.value != "" && asked.value != byDefault:
			row.set(l, asked.value)
			p.requestedBy[row.name] = asked.key
		case byDefault != octaviasDefault:
			row.set(l, byDefault)
		case s.wasApplied(row.name):
			row.set(l, "") // Octavia's own
		}
	}
	p.settings = l.Settings
}

// canonical reads an annotation as its field would show it; "" if it is absent or invalid.
func (s scope) canonical(name string) setting[string] {
	found := s.text(name, "")
	if found.key == "" {
		return found
	}
	switch a := declared[name]; a.Kind {
	case Int:
		found.value = strconv.Itoa(s.integer(name, numberIn(a.Default)).value)
	case Bool:
		found.value = strconv.FormatBool(s.boolean(name, false).value)
	case Enum:
		found.value = s.enum(name, "").value
	case List:
		found.value = strings.Join(s.list(name).value, ",")
	default:
	}
	return found
}

// ofAnyProtocol returns the plain settings that a listener of any protocol has.
func ofAnyProtocol(all tree.ListenerSettings) tree.ListenerSettings {
	from, to := &tree.Listener{Settings: all}, &tree.Listener{}
	for _, row := range plainSettings {
		if text, ok := row.get(from); ok && !row.onlyTLS {
			row.set(to, text)
		}
	}
	return to.Settings
}

// affinityGranularity is the netmask of clients that share a member. It has no annotation.
const affinityGranularity = "session-affinity-granularity"

// sslHeaders have no annotations.
// Source: octavia/common/constants.py, SUPPORTED_SSL_HEADERS.
var sslHeaders = []string{
	"X-SSL-Client-Verify", "X-SSL-Client-Has-Cert", "X-SSL-Client-DN", "X-SSL-Client-CN", "X-SSL-Issuer",
	"X-SSL-Client-SHA1", "X-SSL-Client-Not-Before", "X-SSL-Client-Not-After",
}

// portSettings is the whole table: the plain settings, and those whose values are computed.
var portSettings = sync.OnceValue(func() []portSetting {
	hsts := func(l *tree.Listener) **tree.HSTS { return &l.Settings.HSTS }
	persistence := ofPool(func(s *tree.PoolSettings) **tree.Persistence { return &s.Persistence })
	all := slices.Concat(plainSettings, []portSetting{
		{name: sniContainers, onlyTLS: true, field: setField(func(l *tree.Listener) *[]string { return &l.Settings.SNIContainerRefs })},
		{name: hstsMaxAge, onlyTLS: true, needs: tree.HSTSHeader, field: partField(hsts,
			func(h *tree.HSTS) string { return strconv.Itoa(h.MaxAge) },
			func(h *tree.HSTS, text string) { h.MaxAge = numberIn(text) })},
		{name: hstsSubdomains, onlyTLS: true, needs: tree.HSTSHeader, field: partField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.IncludeSubdomains) },
			func(h *tree.HSTS, text string) { h.IncludeSubdomains = text == "true" && h.MaxAge > 0 })},
		{name: hstsPreload, onlyTLS: true, needs: tree.HSTSHeader, field: partField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.Preload) },
			func(h *tree.HSTS, text string) { h.Preload = text == "true" && h.MaxAge > 0 })},

		{name: tlsToMembers, field: switchField(ofPool(func(s *tree.PoolSettings) **bool { return &s.TLSEnabled }))},
		{name: affinityEntry, field: partField(persistence,
			func(p *tree.Persistence) string { return strings.TrimSpace(p.Type + " " + p.CookieName) },
			func(p *tree.Persistence, text string) { p.Type, p.CookieName, _ = strings.Cut(text, " ") })},
		{name: affinityLimitEntry, field: partField(persistence,
			func(p *tree.Persistence) string { return strconv.Itoa(p.Timeout) },
			func(p *tree.Persistence, text string) { p.Timeout = numberIn(text) })},
		{name: affinityGranularity, field: partField(persistence,
			func(p *tree.Persistence) string { return p.Granularity },
			func(p *tree.Persistence, text string) { p.Granularity = text })},

		{name: monitorDelay, field: numberField(ofMonitor(func(m *tree.Monitor) **int { return &m.Delay }))},
		{name: monitorTimeout, field: numberField(ofMonitor(func(m *tree.Monitor) **int { return &m.Timeout }))},
		{name: monitorRetries, field: numberField(ofMonitor(func(m *tree.Monitor) **int { return &m.MaxRetries }))},
		{name: monitorDown, field: numberField(ofMonitor(func(m *tree.Monitor) **int { return &m.MaxRetriesDown }))},
		{name: monitorMethod, field: textField(ofMonitor(func(m *tree.Monitor) **string { return &m.HTTPMethod }))},
		{name: monitorPath, field: textField(ofMonitor(func(m *tree.Monitor) **string { return &m.URLPath }))},
		{name: monitorCodes, field: textField(ofMonitor(func(m *tree.Monitor) **string { return &m.ExpectedCodes }))},
	})
	for _, h := range headers {
		all = append(all, portSetting{name: h.name, field: headerField(h.header)})
	}
	for _, header := range sslHeaders {
		all = append(all, portSetting{name: strings.ToLower(header), onlyTLS: true, field: headerField(header)})
	}
	return all
})

// appliesTo reports whether a desired listener can have the setting.
func (row *portSetting) appliesTo(l *tree.Listener, can tree.Capabilities) bool {
	if row.onlyTLS {
		return terminates(l) && can.Has(row.needs)
	}
	_, managed := row.get(l)
	return managed
}

// resetsOnRemoval reports whether an annotation has no default. The cloud keeps its value until another is written, so
// it is recorded in lastApplied, and reset when the annotation is removed.
func resetsOnRemoval(name string) bool {
	return declared[name].Default == octaviasDefault || slices.Contains([]string{portDescription, vipGroups, tlsSecrets}, name)
}

// tlsNames are the annotations that apply only to a listener that terminates TLS.
var tlsNames = sync.OnceValue(func() (names []string) {
	for _, row := range portSettings() {
		if row.onlyTLS && declared[row.name].PerPort {
			names = append(names, row.name)
		}
	}
	return names
})
