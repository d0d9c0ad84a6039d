package spec

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"underlay/pkg/loadbalancer/tree"
)

// portSetting describes one setting of a port's listener, pool or monitor, so that generic code can copy its value from
// an existing resource to the desired state.
type portSetting struct {
	// name identifies the setting. If the setting has an annotation, it is the annotation's name.
	name string
	field
	// onlyTLS is true if the setting applies only to listeners that terminate TLS.
	onlyTLS bool
	// requiredFeature is the Octavia feature that the setting needs.
	requiredFeature tree.Feature
	// securityCritical is true if a Service that requests the setting is rejected when the cloud lacks requiredFeature.
	// If it is false, the setting is omitted with a warning.
	securityCritical bool
}

// octaviasDefault is the Annotation.Default of settings that the controller leaves to Octavia if the annotation is
// absent.
const octaviasDefault = "Octavia's"

// declareListenerField declares an annotation that maps directly to one listener field, and adds row to
// listenerFieldSettings. a.Default must be a literal value or octaviasDefault.
func (g *Group) declareListenerField(row portSetting, a Annotation) string {
	row.name = a.Name
	listenerFieldSettings = append(listenerFieldSettings, row)
	return g.declare(a)
}

// readListenerFields reads the annotations that map directly to a listener field. If onlyTLS is true, it reads the TLS
// settings, and otherwise the settings that apply to every listener.
func (p *portIntent) readListenerFields(s annotationScope, onlyTLS bool) {
	l := &tree.Listener{Settings: p.settings}
	for _, row := range listenerFieldSettings {
		if row.onlyTLS != onlyTLS {
			continue
		}
		requested, byDefault := s.readCanonicalValue(row.name), annotationsByName[row.name].Default
		switch {
		case requested.value != "" && requested.value != byDefault:
			row.set(l, requested.value)
			p.requestedBy[row.name] = requested.key
		case byDefault != octaviasDefault:
			row.set(l, byDefault)
		case s.wasAppliedAndNotInvalid(row.name):
			row.set(l, "") // the annotation was removed, so reset the field to Octavia's default
		}
	}
	p.settings = l.Settings
}

// readCanonicalValue validates an annotation, and returns its value in the format of field.get, for example a list
// joined by commas. If the annotation is absent, the value is "". If it is invalid, the value is the default or zero
// value.
func (s annotationScope) readCanonicalValue(name string) setting[string] {
	found := s.text(name, "")
	if found.key == "" {
		return found
	}
	switch a := annotationsByName[name]; a.Kind {
	case Int:
		found.value = strconv.Itoa(s.integer(name, atoiOrZero(a.Default)).value)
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
func protocolIndependentSettings(all tree.ListenerSettings) tree.ListenerSettings {
	from, to := &tree.Listener{Settings: all}, &tree.Listener{}
	for _, row := range listenerFieldSettings {
		if text, ok := row.get(from); ok && !row.onlyTLS {
			row.set(to, text)
		}
	}
	return to.Settings
}

// affinityGranularity names the setting for Octavia's persistence_granularity: a netmask that groups clients, so that
// all clients of a group reach the same member. The setting has no annotation.
const affinityGranularity = "session-affinity-granularity"

// sslHeaders are the client certificate headers that a listener can insert. They have no annotations, and can only be
// set directly in Octavia.
// Source: octavia/common/constants.py, SUPPORTED_SSL_HEADERS.
var sslHeaders = []string{
	"X-SSL-Client-Verify", "X-SSL-Client-Has-Cert", "X-SSL-Client-DN", "X-SSL-Client-CN", "X-SSL-Issuer",
	"X-SSL-Client-SHA1", "X-SSL-Client-Not-Before", "X-SSL-Client-Not-After",
}

// portSettings returns the table of all port settings: listenerFieldSettings, and the settings that have their own
// parsing code or no annotation.
var portSettings = sync.OnceValue(func() []portSetting {
	hsts := func(l *tree.Listener) **tree.HSTS { return &l.Settings.HSTS }
	persistence := poolSettingLocator(func(s *tree.PoolSettings) **tree.Persistence { return &s.Persistence })
	all := slices.Concat(listenerFieldSettings, []portSetting{
		{name: sniContainers, onlyTLS: true, field: sortedListField(func(l *tree.Listener) *[]string { return &l.Settings.SNIContainerRefs })},
		{name: hstsMaxAge, onlyTLS: true, requiredFeature: tree.HSTSHeader, field: structField(hsts,
			func(h *tree.HSTS) string { return strconv.Itoa(h.MaxAge) },
			func(h *tree.HSTS, text string) { h.MaxAge = atoiOrZero(text) })},
		{name: hstsSubdomains, onlyTLS: true, requiredFeature: tree.HSTSHeader, field: structField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.IncludeSubdomains) },
			func(h *tree.HSTS, text string) { h.IncludeSubdomains = text == "true" && h.MaxAge > 0 })},
		{name: hstsPreload, onlyTLS: true, requiredFeature: tree.HSTSHeader, field: structField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.Preload) },
			func(h *tree.HSTS, text string) { h.Preload = text == "true" && h.MaxAge > 0 })},

		{name: tlsToMembers, field: boolField(poolSettingLocator(func(s *tree.PoolSettings) **bool { return &s.TLSEnabled }))},
		{name: affinitySetting, field: structField(persistence,
			func(p *tree.Persistence) string { return strings.TrimSpace(p.Type + " " + p.CookieName) },
			func(p *tree.Persistence, text string) { p.Type, p.CookieName, _ = strings.Cut(text, " ") })},
		{name: affinityTimeoutSetting, field: structField(persistence,
			func(p *tree.Persistence) string { return strconv.Itoa(p.Timeout) },
			func(p *tree.Persistence, text string) { p.Timeout = atoiOrZero(text) })},
		{name: affinityGranularity, field: structField(persistence,
			func(p *tree.Persistence) string { return p.Granularity },
			func(p *tree.Persistence, text string) { p.Granularity = text })},

		{name: monitorDelay, field: numberField(monitorSettingLocator(func(m *tree.Monitor) **int { return &m.Delay }))},
		{name: monitorTimeout, field: numberField(monitorSettingLocator(func(m *tree.Monitor) **int { return &m.Timeout }))},
		{name: monitorRetries, field: numberField(monitorSettingLocator(func(m *tree.Monitor) **int { return &m.MaxRetries }))},
		{name: monitorRetriesDown, field: numberField(monitorSettingLocator(func(m *tree.Monitor) **int { return &m.MaxRetriesDown }))},
		{name: monitorMethod, field: textField(monitorSettingLocator(func(m *tree.Monitor) **string { return &m.HTTPMethod }))},
		{name: monitorPath, field: textField(monitorSettingLocator(func(m *tree.Monitor) **string { return &m.URLPath }))},
		{name: monitorCodes, field: textField(monitorSettingLocator(func(m *tree.Monitor) **string { return &m.ExpectedCodes }))},
	})
	for _, h := range headerAnnotations {
		all = append(all, portSetting{name: h.name, field: headerField(h.header)})
	}
	for _, header := range sslHeaders {
		all = append(all, portSetting{name: strings.ToLower(header), onlyTLS: true, field: headerField(header)})
	}
	return all
})

// appliesTo reports whether the desired listener l can have the setting. A TLS setting requires a listener that
// terminates TLS, and support in Octavia. Any other setting applies if row.get reports that the controller manages it
// for l.
func (row *portSetting) appliesTo(l *tree.Listener, caps tree.Capabilities) bool {
	if row.onlyTLS {
		return isTerminatedHTTPS(l) && caps.Has(row.requiredFeature)
	}
	_, managed := row.get(l)
	return managed
}

// needsResetOnRemoval reports whether the setting must be reset explicitly when its annotation is removed, because it has
// no default that would overwrite the old value.
func needsResetOnRemoval(name string) bool {
	return annotationsByName[name].Default == octaviasDefault || slices.Contains([]string{portDescription, vipGroups, tlsSecrets}, name)
}

// tlsOnlyAnnotations returns the names of the annotations that apply only to listeners that terminate TLS.
var tlsOnlyAnnotations = sync.OnceValue(func() (names []string) {
	for _, row := range portSettings() {
		if row.onlyTLS && annotationsByName[row.name].PerPort {
			names = append(names, row.name)
		}
	}
	return names
})
