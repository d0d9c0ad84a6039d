package session

import (
	"cmp"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// Fault is the error in a service's response body.
type Fault struct {
	// Known is true if the body has the format of a service's error, which a proxy's error page does not.
	Known bool
	// Kind is the service's own error type, Message its text.
	Kind, Message string
}

// maxMessage bounds the service's message in an error, in bytes.
const maxMessage = 500

// readFault parses the formats that the services use:
//
//	Neutron   {"NeutronError": {"type": "PortNotFound", "message": "…", "detail": ""}}
//	Nova      {"itemNotFound": {"code": 404, "message": "…"}}          (Cinder too)
//	Keystone  {"error": {"code": 401, "title": "Unauthorized", "message": "…"}}
//	Octavia   {"faultcode": "Client", "faultstring": "…", "debuginfo": null}
//	WebOb     {"code": "404 Not Found", "title": "Not Found", "message": "…"}
//	Pecan     {"code": 404, "title": "Not Found", "description": "…"}       (before Octavia's own code runs)
func readFault(body []byte) Fault {
	var outer map[string]json.RawMessage
	if json.Unmarshal(body, &outer) != nil || len(outer) == 0 {
		return Fault{}
	}
	flat := cmp.Or(stringAt(outer, "faultstring"), stringAt(outer, "message"), stringAt(outer, "description"))
	if flat != "" {
		return Fault{Known: true, Kind: stringAt(outer, "title"), Message: shorten(flat)}
	}
	for name, raw := range outer {
		if seen, ok := readNestedFault(name, raw); ok && len(outer) == 1 {
			return seen
		}
	}
	return Fault{}
}

// readNestedFault parses a fault that is wrapped in an object with one key. For Nova and Cinder, that key is the error
// type.
func readNestedFault(name string, raw json.RawMessage) (Fault, bool) {
	var sentence string
	if json.Unmarshal(raw, &sentence) == nil {
		return Fault{Known: true, Message: shorten(sentence)}, true
	}
	var inner map[string]json.RawMessage
	if json.Unmarshal(raw, &inner) != nil {
		return Fault{}, false
	}
	seen := Fault{Known: true, Message: shorten(stringAt(inner, "message"))}
	switch name {
	case "NeutronError":
		seen.Kind = stringAt(inner, "type")
	case "error":
		seen.Kind = stringAt(inner, "title")
	default:
		seen.Kind = name
	}
	return seen, true
}

func stringAt(from map[string]json.RawMessage, key string) string {
	var value string
	if json.Unmarshal(from[key], &value) != nil {
		return ""
	}
	return value
}

// shorten reduces a message to one line of about maxMessage bytes by cutting out the middle. The end matters, because
// Neutron lists all rejected routes before it gives the reason.
func shorten(message string) string {
	message = strings.Join(strings.Fields(message), " ")
	if len(message) <= maxMessage {
		return message
	}
	begin, end := maxMessage*3/5, len(message)-maxMessage*2/5
	for !utf8.RuneStart(message[begin]) {
		begin--
	}
	for !utf8.RuneStart(message[end]) {
		end++
	}
	return message[:begin] + "…" + message[end:]
}

// IsQuota reports whether a 403 is a quota error rather than a denial, for services that give it no error type: Nova
// and Cinder ("Quota exceeded for …", nova/exception.py) and Octavia ("Quota has been met …",
// octavia/common/exceptions.py).
func (f Fault) IsQuota() bool {
	return strings.HasPrefix(f.Message, "Quota exceeded") || strings.HasPrefix(f.Message, "Quota has been met")
}
