package adoption

import (
	"maps"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/tree"
)

// Manual settings are saved in the load-balancer-settings annotation, where anyone who can edit the Service can forge
// them. A saved value is therefore validated like user input, unless the load balancer already uses that value.

// isValid reports whether a saved value is valid for the named setting, by the rules for that setting's annotation.
func isValid(conf *config.LoadBalancer, name, value string) bool {
	row := setting.RowByName[name]
	switch {
	case name == setting.Protocol:
		return tree.Protocol(value).Transport() == tree.TCP
	case row == nil, row.Kind == setting.Bool, name == setting.Method:
		return true // these settings have few valid values, and Octavia validates them
	case row.Certificate:
		return port.IsValidCertificateRef(value, conf.ContainerStore)
	case name == setting.TLSCiphers && setting.SelectsNoCipher(value):
		return false
	}
	s := annotation.Of(map[string]string{row.Key(): value})
	s.Canonical(name, "")
	return len(s.Problems) == 0
}

// invalidItems returns the invalid items in the saved value of one setting. A value has several items if it is a list,
// such as the SNI certificates.
func invalidItems(conf *config.LoadBalancer, group stored.ManualSettingGroup) []restriction.Value {
	if group.Value == "" || group.Value == stored.ValueTooLong {
		return nil
	}
	return lists.Filter(restriction.Split(group.Name, group.Value), func(v restriction.Value) bool { return !isValid(conf, group.Name, v.Value) })
}

// InvalidValues returns the invalid items of all manual settings.
func InvalidValues(conf *config.LoadBalancer, manual stored.ManualSettings) (all []restriction.Value) {
	for _, group := range manual.GroupByNameAndValue() {
		all = append(all, invalidItems(conf, group)...)
	}
	return all
}

// Validate returns the manual settings without the invalid values, and a warning for each. Values that the load balancer
// already uses count as valid. An invalid default certificate stays and is a problem instead, because dropping it would
// turn off TLS.
func Validate(conf *config.LoadBalancer, manual stored.ManualSettings, exempt restriction.Exemptions) (valid stored.ManualSettings, report problem.Report) {
	groups := lists.Filter(manual.GroupByNameAndValue(), func(group stored.ManualSettingGroup) bool { return !exempt.HasAll(invalidItems(conf, group)) })
	if len(groups) == 0 {
		return manual, report
	}
	valid = maps.Clone(manual)
	for _, group := range groups {
		if group.Name == setting.TLSContainer {
			report.Reject(setting.LoadBalancerSettings, group.Value, "is not the reference of a Barbican container or secret", "specify a Secret with tls-secrets")
			continue
		}
		for _, port := range group.Ports {
			delete(valid, stored.ManualSettingKey{Name: group.Name, Port: port})
		}
		report.Advise(problem.SettingNotSupported, "%s: the value %q of %s is invalid, and has no effect on port %s; set the annotation %s",
			setting.LoadBalancerSettings, text.Short(group.Value), group.Name, strings.Join(lists.Abridged(group.Ports, 5), ", "), setting.Prefix+group.Name)
	}
	return valid, report
}
