package spec

import (
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Values that were set directly in Octavia are saved in the load-balancer-settings annotation, where anyone who can
// edit the Service can forge them. A saved value is therefore validated like user input, unless the load balancer
// already uses that value.

// isValidManualValue reports whether a saved value is valid for the named setting, by the rules for that setting's
// annotation.
func (intent *Intent) isValidManualValue(name, value string) bool {
	switch name {
	case setting.TlsContainer, setting.SniContainers:
		return isValidCertificateRef(value, intent.config.ContainerStore)
	case setting.Protocol:
		return tree.Protocol(value).Transport() == tree.TCP
	case setting.TlsCiphers:
		return cipherListPattern.MatchString(value) && !noCipherPattern.MatchString(value)
	case setting.MonitorPath:
		return monitorPathPattern.MatchString(value)
	case setting.MonitorCodes:
		_, advice := parseHealthCheckCodes(value)
		return advice == ""
	}
	isPortSetting := slices.ContainsFunc(portSettings(), func(row setting.PortSetting) bool { return row.Name == name })
	if a := setting.ByName[name]; !isPortSetting || a.Kind == setting.Bool {
		return true // these settings have few valid values, and Octavia validates them
	}
	r := &reader{rawValues: map[string]string{setting.Prefix + name: value}}
	r.serviceScope().readCanonicalValue(name)
	return len(r.Problems) == 0
}

// invalidItemsOfSetting returns the invalid items in the saved value of one setting. A value has several items if it is
// a list, such as the SNI certificates.
func (intent *Intent) invalidItemsOfSetting(name, value string) []settingValue {
	if value == "" || value == stored.ValueTooLong {
		return nil
	}
	return lists.Filter(splitSettingValues(name, value), func(v settingValue) bool { return !intent.isValidManualValue(name, v.Value) })
}

func (intent *Intent) invalidManualValues() (all []settingValue) {
	for _, group := range intent.manualSettings.GroupByNameAndValue() {
		all = append(all, intent.invalidItemsOfSetting(group.Name, group.Value)...)
	}
	return all
}

// checkManualSettings validates the values saved in the load-balancer-settings annotation, except those that the load
// balancer already uses. It drops an invalid value with a warning. For an invalid default certificate it rejects the
// Service instead, because dropping the certificate would turn off TLS.
func (r *resolver) checkManualSettings() {
	groups := lists.Filter(r.manualSettings.GroupByNameAndValue(), func(group stored.ManualSettingGroup) bool {
		return !r.exemptions.hasAll(r.invalidItemsOfSetting(group.Name, group.Value))
	})
	if len(groups) > 0 {
		r.manualSettings = maps.Clone(r.manualSettings)
	}
	for _, group := range groups {
		if group.Name == setting.TlsContainer {
			r.report.Reject(setting.LoadBalancerSettings, group.Value, "is not the reference of a Barbican container or secret", "specify a Secret with tls-secrets")
			continue
		}
		for _, port := range group.Ports {
			delete(r.manualSettings, stored.ManualSettingKey{Name: group.Name, Port: port})
		}
		r.report.Advise(problem.SettingNotSupported, "%s: the value %q of %s is invalid, and has no effect on port %s; set the annotation %s",
			setting.LoadBalancerSettings, text.Short(group.Value), group.Name, strings.Join(lists.Abridged(group.Ports, 5), ", "), setting.Prefix+group.Name)
	}
}
