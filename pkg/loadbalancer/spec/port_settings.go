package spec

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"underlay/pkg/loadbalancer/tree"
)

// portSetting describes one setting of a port's listener, pool or monitor. Generic code uses it to preserve the value
// while the annotation is invalid, to save it at adoption, and to copy it to a recreated resource.
type portSetting struct {
	// name identifies the setting. If the setting has an annotation, it is the annotation's name.
	name string
	field
	// onlyTLS is true if the setting applies only to listeners that terminate TLS.
	onlyTLS bool
	// requiredFeature is the Octavia feature that the setting needs. If it is unsupported, the setting is omitted with
	// a notice or, if securityCritical is true, the Service is rejected.
	needs    tree.Feature
	protects bool
}

// octaviasDefault is the Annotation.Default of settings that the controller leaves to Octavia if the annotation is
// absent.
const octaviasDefault = "Octavia's"

// declareListenerField declares an annotation that maps directly to one listener field. Its Default must be a literal
// value or octaviasDefault.
func (g *Group) declarePlain(row portSetting, a Annotation) string {
	row.name = a.Name
	plainSettings = append(plainSettings, row)
	return g.declare(a)
}

// readListenerFields reads the annotations that map directly to a listener field. If onlyTLS is true, it reads the TLS
// settings, and otherwise the settings that apply to every listener.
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
			row.set(l, "") // the annotation was removed, so reset the field to Octavia's default
		}
	}
	p.settings = l.Settings
}

// canonicalText validates an annotation, and returns its value in the format of field.get. The value is "" if the
// annotation is absent, and the default or zero value if it is invalid.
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

// protocolIndependentSettings returns only the settings that apply to listeners of every protocol, such as timeouts.
func ofAnyProtocol(all tree.ListenerSettings) tree.ListenerSettings {
	from, to := &tree.Listener{Settings: all}, &tree.Listener{}
	for _, row := range plainSettings {
		if text, ok := row.get(from); ok && !row.onlyTLS {
			row.set(to, text)
		}
	}
	return to.Settings
}

// affinityGranularity is the name of the setting for Octavia's persistence_granularity, the netmask of the clients that
// share a member. It has no annotation.
const affinityGranularity = "session-affinity-granularity"

// sslHeaders are the client certificate headers that a listener can insert. They have no annotations, and can only be
// set manually.
// Source: octavia/common/constants.py, SUPPORTED_SSL_HEADERS.
var sslHeaders = []string{
	"X-SSL-Client-Verify", "X-SSL-Client-Has-Cert", "X-SSL-Client-DN", "X-SSL-Client-CN", "X-SSL-Issuer",
	"X-SSL-Client-SHA1", "X-SSL-Client-Not-Before", "X-SSL-Client-Not-After",
}

// portSettings returns the table of all port settings: listenerFieldSettings, and the settings that have their own
// parsing code or no annotation.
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

// resetsOnRemoval reports whether the setting must be reset explicitly when its annotation is removed. Such a setting
// has no default that would overwrite the old value, so the settings annotation records that it was applied.
func resetsOnRemoval(name string) bool {
	return declared[name].Default == octaviasDefault || slices.Contains([]string{portDescription, vipGroups, tlsSecrets}, name)
}

// tlsOnlyAnnotations returns the names of the annotations that apply only to listeners that terminate TLS.
var tlsNames = sync.OnceValue(func() (names []string) {
	for _, row := range portSettings() {
		if row.onlyTLS && declared[row.name].PerPort {
			names = append(names, row.name)
		}
	}
	return names
})
