package spec

import (
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// Whoever may edit a Service can write its notes. So a noted value has to be one that the setting's annotation accepts,
// unless the load balancer has it.

// validNote reports whether the annotation of that name would accept the value.
func (intent *Intent) validNote(name, value string) bool {
	switch name {
	case tlsContainer, sniContainers:
		return validRef(value, intent.config.ContainerStore)
	case protocol:
		return tree.Protocol(value).Transport() == tree.TCP
	case tlsCiphers:
		return cipherList.MatchString(value) && !noCipher.MatchString(value)
	case monitorPath:
		return checkPath.MatchString(value)
	case monitorCodes:
		_, advice := parseCheckCodes(value)
		return advice == ""
	}
	isRow := slices.ContainsFunc(portSettings(), func(row portSetting) bool { return row.name == name })
	if a := declared[name]; !isRow || a.Kind == Bool {
		return true // Octavia accepts only a few values
	}
	r := &reader{texts: map[string]string{Prefix + name: value}}
	r.service().canonical(name)
	return len(r.problems) == 0
}

// invalidValues returns those of a note that validNote refuses.
func (intent *Intent) invalidValues(name, value string) []exemption {
	if value == "" || value == stored.InCloud {
		return nil
	}
	return lists.Filter(valuesOf(name, value), func(v exemption) bool { return !intent.validNote(name, v.Value) })
}

// invalidNotedValues returns the invalid values of all notes.
func (intent *Intent) invalidNotedValues() (all []exemption) {
	for _, group := range intent.notes.Grouped() {
		all = append(all, intent.invalidValues(group.Name, group.Value)...)
	}
	return all
}

// checkNotes drops the notes with an invalid value that the load balancer does not have, and adds a notice for each. A
// port that is to terminate TLS is refused instead: it must not be served without.
func (r *resolver) checkNotes() {
	groups := lists.Filter(r.notes.Grouped(), func(group stored.NoteGroup) bool {
		return !r.exemptions.hasAll(r.invalidValues(group.Name, group.Value))
	})
	if len(groups) > 0 {
		r.notes = maps.Clone(r.notes)
	}
	for _, group := range groups {
		if group.Name == tlsContainer {
			r.reject(LoadBalancerSettings, group.Value, "is not the reference of a Barbican container or secret", "specify a Secret with tls-secrets")
			continue
		}
		for _, port := range group.Ports {
			delete(r.notes, stored.NoteKey{Name: group.Name, Port: port})
		}
		r.advise(SettingNotSupported, "%s: the value %q of %s is invalid, and has no effect on port %s; set the annotation %s",
			LoadBalancerSettings, text.Short(group.Value), group.Name, strings.Join(lists.Abridged(group.Ports, 5), ", "), Prefix+group.Name)
	}
}
