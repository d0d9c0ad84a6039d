package spec

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// readListenerFields reads the annotations that map directly to a listener field. If OnlyTLS is true, it reads the TLS
// settings, and otherwise the settings that apply to every listener.
func (p *portIntent) readListenerFields(s annotationScope, onlyTLS bool) {
	l := &tree.Listener{Settings: p.settings}
	for _, row := range setting.ListenerFieldSettings {
		if row.OnlyTLS != onlyTLS {
			continue
		}
		requested, byDefault := s.readCanonicalValue(row.Name), setting.ByName[row.Name].Default
		switch {
		case requested.Value != "" && requested.Value != byDefault:
			row.Set(l, requested.Value)
			p.requestedBy[row.Name] = requested.Key
		case byDefault != setting.OctaviasDefault:
			row.Set(l, byDefault)
		case s.wasAppliedAndNotInvalid(row.Name):
			row.Set(l, "") // the annotation was removed, so reset the field to Octavia's default
		}
	}
	p.settings = l.Settings
}

// readCanonicalValue validates an annotation, and returns its value in the format of field.get, for example a list
// joined by commas. If the annotation is absent, the value is "". If it is invalid, the value is the default or zero
// value.
func (s annotationScope) readCanonicalValue(name string) setting.Value[string] {
	found := s.text(name, "")
	if found.Key == "" {
		return found
	}
	switch a := setting.ByName[name]; a.Kind {
	case setting.Int:
		found.Value = strconv.Itoa(s.integer(name, setting.AtoiOrZero(a.Default)).Value)
	case setting.Bool:
		found.Value = strconv.FormatBool(s.boolean(name, false).Value)
	case setting.Enum:
		found.Value = s.enum(name, "").Value
	case setting.List:
		found.Value = strings.Join(s.list(name).Value, ",")
	default:
	}
	return found
}

// protocolIndependentSettings returns only the settings that apply to listeners of every protocol, such as timeouts.
func protocolIndependentSettings(all tree.ListenerSettings) tree.ListenerSettings {
	from, to := &tree.Listener{Settings: all}, &tree.Listener{}
	for _, row := range setting.ListenerFieldSettings {
		if text, ok := row.Get(from); ok && !row.OnlyTLS {
			row.Set(to, text)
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

// portSettings returns the table of all port settings: ListenerFieldSettings, and the settings that have their own
// parsing code or no annotation.
var portSettings = sync.OnceValue(func() []setting.PortSetting {
	hsts := func(l *tree.Listener) **tree.HSTS { return &l.Settings.HSTS }
	persistence := setting.PoolSettingLocator(func(s *tree.PoolSettings) **tree.Persistence { return &s.Persistence })
	all := slices.Concat(setting.ListenerFieldSettings, []setting.PortSetting{
		{Name: setting.SniContainers, OnlyTLS: true, Field: setting.SortedListField(func(l *tree.Listener) *[]string { return &l.Settings.SNIContainerRefs })},
		{Name: setting.HstsMaxAge, OnlyTLS: true, RequiredFeature: tree.HSTSHeader, Field: setting.StructField(hsts,
			func(h *tree.HSTS) string { return strconv.Itoa(h.MaxAge) },
			func(h *tree.HSTS, text string) { h.MaxAge = setting.AtoiOrZero(text) })},
		{Name: setting.HstsSubdomains, OnlyTLS: true, RequiredFeature: tree.HSTSHeader, Field: setting.StructField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.IncludeSubdomains) },
			func(h *tree.HSTS, text string) { h.IncludeSubdomains = text == "true" && h.MaxAge > 0 })},
		{Name: setting.HstsPreload, OnlyTLS: true, RequiredFeature: tree.HSTSHeader, Field: setting.StructField(hsts,
			func(h *tree.HSTS) string { return strconv.FormatBool(h.Preload) },
			func(h *tree.HSTS, text string) { h.Preload = text == "true" && h.MaxAge > 0 })},

		{Name: setting.TlsToMembers, Field: setting.BoolField(setting.PoolSettingLocator(func(s *tree.PoolSettings) **bool { return &s.TLSEnabled }))},
		{Name: affinitySetting, Field: setting.StructField(persistence,
			func(p *tree.Persistence) string { return strings.TrimSpace(p.Type + " " + p.CookieName) },
			func(p *tree.Persistence, text string) { p.Type, p.CookieName, _ = strings.Cut(text, " ") })},
		{Name: affinityTimeoutSetting, Field: setting.StructField(persistence,
			func(p *tree.Persistence) string { return strconv.Itoa(p.Timeout) },
			func(p *tree.Persistence, text string) { p.Timeout = setting.AtoiOrZero(text) })},
		{Name: affinityGranularity, Field: setting.StructField(persistence,
			func(p *tree.Persistence) string { return p.Granularity },
			func(p *tree.Persistence, text string) { p.Granularity = text })},

		{Name: setting.MonitorDelay, Field: setting.NumberField(setting.MonitorSettingLocator(func(m *tree.Monitor) **int { return &m.Delay }))},
		{Name: setting.MonitorTimeout, Field: setting.NumberField(setting.MonitorSettingLocator(func(m *tree.Monitor) **int { return &m.Timeout }))},
		{Name: setting.MonitorRetries, Field: setting.NumberField(setting.MonitorSettingLocator(func(m *tree.Monitor) **int { return &m.MaxRetries }))},
		{Name: setting.MonitorRetriesDown, Field: setting.NumberField(setting.MonitorSettingLocator(func(m *tree.Monitor) **int { return &m.MaxRetriesDown }))},
		{Name: setting.MonitorMethod, Field: setting.TextField(setting.MonitorSettingLocator(func(m *tree.Monitor) **string { return &m.HTTPMethod }))},
		{Name: setting.MonitorPath, Field: setting.TextField(setting.MonitorSettingLocator(func(m *tree.Monitor) **string { return &m.URLPath }))},
		{Name: setting.MonitorCodes, Field: setting.TextField(setting.MonitorSettingLocator(func(m *tree.Monitor) **string { return &m.ExpectedCodes }))},
	})
	for _, h := range headerAnnotations {
		all = append(all, setting.PortSetting{Name: h.name, Field: setting.HeaderField(h.header)})
	}
	for _, header := range sslHeaders {
		all = append(all, setting.PortSetting{Name: strings.ToLower(header), OnlyTLS: true, Field: setting.HeaderField(header)})
	}
	return all
})

// needsResetOnRemoval reports whether the setting must be reset explicitly when its annotation is removed, because it has
// no default that would overwrite the old value.
func needsResetOnRemoval(name string) bool {
	return setting.ByName[name].Default == setting.OctaviasDefault || slices.Contains([]string{setting.PortDescription, setting.VipGroups, setting.TlsSecrets}, name)
}

// tlsOnlyAnnotations returns the names of the annotations that apply only to listeners that terminate TLS.
var tlsOnlyAnnotations = sync.OnceValue(func() (names []string) {
	for _, row := range portSettings() {
		if row.OnlyTLS && setting.ByName[row.Name].PerPort {
			names = append(names, row.Name)
		}
	}
	return names
})
