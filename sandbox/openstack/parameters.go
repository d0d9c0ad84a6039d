package openstack

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// supported has the parameters that a service's handlers implement, by pattern. A
// call with others is refused before its handler runs, so that none is accepted
// and then ignored. Services that describe their
// attributes in a table of their own (Neutron, Octavia) need none.
//
// Names are separated by spaces. "name@19" is an attribute since microversion 2.19,
// "name@1-56" one until 2.56.
type supported map[string]parameters

// parameters are those of one pattern.
type parameters struct {
	// body has the attributes, by the key of their object in the body; the key ""
	// is for the body itself.
	body map[string]string
	// unsimulated are the attributes and query parameters that the real service heeds and
	// this one does not: 501. Those that neither knows get the real service's answer.
	unsimulated string
}

// refuse returns the refusal of a call that asks for what its handler does not
// understand, or nil. unknown refuses an attribute that the real service does not
// know either; nil ignores those.
func (su supported) refuse(r *request, s *service) *response {
	has, declared := su[r.Pattern]
	if !declared {
		return nil
	}
	beyond := strings.Fields(has.unsimulated)
	for _, name := range slices.Sorted(maps.Keys(r.Query)) {
		if slices.Contains(beyond, name) && r.Query.Get(name) != "" {
			return notSimulated(s, r, "the query parameter "+strconv.Quote(name))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(has.body)) {
		if refused := refuseAttributes(r, s, key, strings.Fields(has.body[key]), beyond); refused != nil {
			return refused
		}
	}
	return nil
}

// refuseAttributes looks at one object of the body. One that cannot be read is
// left to the handler.
func refuseAttributes(r *request, s *service, key string, known, beyond []string) *response {
	var sent map[string]json.RawMessage
	var err error
	if key == "" {
		err = json.Unmarshal(r.Body, &sent)
	} else {
		err = r.decode(key, &sent)
	}
	if err != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		switch {
		case slices.ContainsFunc(known, func(k string) bool { return r.knows(k, name) }):
		case slices.ContainsFunc(beyond, func(k string) bool { return r.knows(k, name) }):
			if !isEmptyValue(sent[name]) {
				return notSimulated(s, r, "the attribute "+strconv.Quote(name))
			}
		case s.unknown != nil:
			return s.unknown(key, name)
		}
	}
	return nil
}

// knows compares an attribute with a name of a list, which may have its versions.
func (r *request) knows(listed, name string) bool {
	listed, versions, versioned := strings.Cut(listed, "@")
	if listed != name || !versioned {
		return listed == name
	}
	from, until, ends := strings.Cut(versions, "-")
	first, err := strconv.Atoi(from)
	if err != nil || !r.since(first) {
		return false
	}
	last, err := strconv.Atoi(until)
	return !ends || err == nil && !r.since(last+1)
}

// isEmptyValue reports whether a value is empty: clients send many attributes without one.
func isEmptyValue(value json.RawMessage) bool {
	return slices.Contains([]string{"null", `""`, "false", "[]", "{}"}, string(value))
}

// notSimulated refuses what only the real service does.
func notSimulated(s *service, r *request, what string) *response {
	return &response{Status: http.StatusNotImplemented, Body: s.fault(http.StatusNotImplemented, "",
		"The simulated OpenStack does not support "+what+" of "+r.Pattern+".")}
}
