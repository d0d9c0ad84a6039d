package spec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// maxRecordedBytes limits the total size of the annotations that are copied into the LoadBalancerSettings annotation.
// Kubernetes allows 256 KiB for all annotations of an object.
const maxRecordedBytes = 96 << 10

// reader parses the annotations of one Service and collects the validation problems.
type reader struct {
	problem.Problems
	// rawValues holds the unparsed annotation values by key.
	rawValues map[string]string
	ports     portIndex
	// lastApplied is the load-balancer-settings annotation as the last reconcile wrote it.
	lastApplied stored.Settings
	// hasIngress is true if the Service has a load balancer ingress in its status.
	hasIngress bool
	// invalid holds the annotations that failed validation in an earlier pass of Read. They are left out of rawValues,
	// so that the rest of the Service can be applied.
	invalid invalidAnnotations
	// blockingKeys lists the keys of the annotations whose problem makes the whole Service invalid. Other invalid
	// annotations are usually skipped.
	blockingKeys []string
	// exemptions are values that the restrict option of cloud.conf forbids, but that the Service is allowed to keep
	// because it already uses them.
	exemptions exemptions
	// oversized is true if the Service exceeds a size limit. See checkSize.
	oversized bool
}

// rejectWholeService records a problem that makes the whole Service invalid, instead of only the one setting. It is for
// well-formed values that must be neither applied nor ignored, such as a value that cloud.conf forbids.
func (r *reader) rejectWholeService(key, value, message, advice string) {
	r.Reject(key, value, message, advice)
	r.blockingKeys = append(r.blockingKeys, key)
}

// rejectConflictingValue records a problem for a value that conflicts with other settings. If the Service has no
// address yet, the problem makes the whole Service invalid, because there is no previous value to keep.
func (r *reader) rejectConflictingValue(key, value, message, advice string) {
	r.Reject(key, value, message, advice)
	if !r.hasIngress {
		r.blockingKeys = append(r.blockingKeys, key)
	}
}

// annotationScope looks up annotations for one port or for the whole Service. It tries the per-port key for each of
// portRefs (the port's name, then its number), and then the Service-wide key. In the scope of the whole Service,
// portRefs is empty.
type annotationScope struct {
	*reader
	portRefs []string
}

func (r *reader) serviceScope() annotationScope { return annotationScope{reader: r} }

// sanitizeAnnotations trims the values in r.rawValues. It rejects values that are too long, that cloud.conf forbids, or
// that must stay ignored because of white space (see isIgnoredForWhitespace).
//
// It removes the rejected values from r.rawValues, because the controller still updates the members of an invalid
// Service, and must not use those values to do so.
func (r *reader) sanitizeAnnotations(in Input) {
	texts, remainingBytes := make(map[string]string, len(r.rawValues)), maxRecordedBytes
	for _, key := range slices.Sorted(maps.Keys(r.rawValues)) {
		a, text, size := setting.ByName[setting.NameOf(key)], strings.TrimSpace(r.rawValues[key]), 0
		if a.Name == setting.Tags || slices.Contains(tagAnnotations, a.Name) || needsResetOnRemoval(a.Name) {
			encoded, _ := json.Marshal(text) // strings always marshal
			size = len(key) + len(encoded)
		}
		switch {
		case !r.exemptions.allows(&in.Config, a.Name, text):
			r.rejectWholeService(key, text, notAllowedMessage(a.Restriction()), restrictionAdvice[a.Restriction()])
		case a.MaxLength > 0 && utf8.RuneCountInString(text) > a.MaxLength:
			r.Reject(key, text, "is too long", fmt.Sprintf("the cloud accepts at most %d characters", a.MaxLength))
		case size > remainingBytes:
			r.Reject(key, text, "is too long", fmt.Sprintf("the annotations that %s records are limited to %d KiB in total", setting.LoadBalancerSettings, maxRecordedBytes>>10))
		case isIgnoredForWhitespace(in, key):
			r.Reject(key, r.rawValues[key], "has leading or trailing whitespace", "remove the whitespace to apply it")
		default:
			texts[key], remainingBytes = text, remainingBytes-size
		}
	}
	r.rawValues = texts
}

// isSet reports whether the annotation is set under the key. An empty bool or number counts as unset, because Helm
// charts write such values and kubernetes/cloud-provider-openstack uses the default for them.
func (r *reader) isSet(a setting.Annotation, key string) bool {
	text, ok := r.rawValues[key]
	return ok && (text != "" || a.Kind != setting.Bool && a.Kind != setting.Int)
}

// text returns the unparsed value of the named annotation, or defaultValue if it is unset. An empty value counts as set
// and overrides the default, unless the annotation is a Bool or an Int.
func (s annotationScope) text(name, defaultValue string) setting.Value[string] {
	a := setting.ByName[name]
	for _, portRef := range s.portRefs {
		if key := setting.PortPrefix + portRef + "." + name; a.PerPort && s.isSet(a, key) {
			return setting.Value[string]{s.rawValues[key], key, true}
		}
	}
	if !a.OnlyPort && s.isSet(a, a.Key()) {
		return setting.Value[string]{s.rawValues[a.Key()], a.Key(), false}
	}
	return setting.Value[string]{Value: defaultValue}
}

// parseAnnotation parses an annotation with convert, and returns the default if it is unset or invalid. convert's
// second result is "" for a valid value. Otherwise it tells the user how to correct the value, and is recorded in a
// Problem.
func parseAnnotation[T any](s annotationScope, name string, defaultValue T, convert func(text string) (T, string)) setting.Value[T] {
	found := s.text(name, "")
	if found.Key == "" {
		return setting.Value[T]{Value: defaultValue}
	}
	got, advice := convert(found.Value)
	if advice != "" {
		kind := setting.ByName[name].Kind
		s.Reject(found.Key, found.Value, "is not a "+cmp.Or(kindDescriptions[kind], string(kind)), advice)
		got = defaultValue
	}
	return setting.Value[T]{got, found.Key, found.PerPort}
}

// kindDescriptions says how error messages refer to a Kind. Other kinds appear under their own name.
var kindDescriptions = map[setting.Kind]string{
	setting.Bool: "bool", setting.Int: "valid number for this annotation", setting.Enum: "valid value for this annotation", setting.List: "valid value for this annotation",
}

func (s annotationScope) boolean(name string, defaultValue bool) setting.Value[bool] {
	return parseAnnotation(s, name, defaultValue, func(text string) (bool, string) {
		if text != "true" && text != "false" {
			return false, "use true or false"
		}
		return text == "true", ""
	})
}

func (s annotationScope) integer(name string, defaultValue int) setting.Value[int] {
	return parseAnnotation(s, name, defaultValue, func(text string) (int, string) {
		got, err := strconv.Atoi(text)
		switch a := setting.ByName[name]; {
		case err == nil && got >= a.Min && (a.Max == 0 || got <= a.Max):
			return got, ""
		case a.Max > 0:
			return 0, fmt.Sprintf("use a whole number from %d to %d", a.Min, a.Max)
		default:
			return 0, fmt.Sprintf("use a whole number, %d or more", a.Min)
		}
	})
}

// enum parses an annotation as one of its declared values, in canonical spelling. An empty value yields the default.
func (s annotationScope) enum(name, defaultValue string) setting.Value[string] {
	return parseAnnotation(s, name, defaultValue, func(text string) (string, string) {
		if got, ok := setting.ByName[name].CanonicalValue(text); ok || text == "" {
			return cmp.Or(got, defaultValue), ""
		}
		return "", "use " + config.Alternatives(setting.ByName[name].Values)
	})
}

// list parses a comma-separated annotation. If the annotation declares values, each item must be one of them.
func (s annotationScope) list(name string) setting.Value[[]string] {
	return parseAnnotation(s, name, nil, func(text string) ([]string, string) {
		if items, ok := parseList(text, setting.ByName[name].CanonicalValue); ok {
			return items, ""
		}
		return nil, "use " + config.Alternatives(setting.ByName[name].Values) + ", separated by commas"
	})
}

// parseList splits text at commas and parses each item. It returns false if an item is invalid.
func parseList(text string, parse func(string) (string, bool)) (items []string, ok bool) {
	items = setting.SplitCommas(text)
	for i := range items {
		if items[i], ok = parse(items[i]); !ok {
			return nil, false
		}
	}
	return items, true
}

// uuid parses an annotation as an OpenStack ID. An empty value yields the default.
func (s annotationScope) uuid(name, defaultValue string) setting.Value[string] {
	return parseAnnotation(s, name, defaultValue, func(text string) (string, string) {
		if id, ok := config.ParseUUID(text); ok || text == "" {
			return cmp.Or(id, defaultValue), ""
		}
		return "", "use the ID, not the name: 8-4-4-4-12 hexadecimal digits"
	})
}

func (s annotationScope) uuids(name string) setting.Value[[]string] {
	return parseAnnotation(s, name, nil, func(text string) ([]string, string) {
		if ids, ok := parseList(text, config.ParseUUID); ok {
			return lists.Unique(ids), ""
		}
		return nil, "use IDs, not names, separated by commas"
	})
}

// cidrs parses an annotation as a list of CIDRs, and returns them masked and sorted. Commas and white space both
// separate items, as in kubernetes/cloud-provider-openstack.
func (s annotationScope) cidrs(name string) setting.Value[[]netip.Prefix] {
	return parseAnnotation(s, name, nil, func(text string) ([]netip.Prefix, string) {
		got, err := ips.ParsePrefixes(strings.Fields(strings.ReplaceAll(text, ",", " ")))
		if err != nil {
			return nil, "use address/length, such as 192.0.2.0/24, separated by commas"
		}
		return got, ""
	})
}

// subnetNamePattern parses an annotation as a glob or regular expression for subnet names, with the same rules as
// cloud.conf.
func (s annotationScope) subnetNamePattern(name string) setting.Value[string] {
	return parseAnnotation(s, name, "", func(text string) (string, string) {
		pattern, isExpression := strings.CutPrefix(strings.TrimPrefix(text, "!"), "~")
		if _, err := regexp.Compile(pattern); isExpression && err != nil {
			return "", "use a valid regular expression after ~, see https://pkg.go.dev/regexp/syntax"
		}
		if _, err := path.Match(pattern, ""); !isExpression && err != nil {
			return "", "close the bracket, or use ~ and a regular expression"
		}
		return text, ""
	})
}

// labels parses an annotation as a node selector: a map from label names to required values. A name that maps to ""
// matches any value of that label.
func (s annotationScope) labels(name, defaultValue string) setting.Value[map[string]string] {
	fallback, _ := parseLabels(defaultValue)
	return parseAnnotation(s, name, fallback, func(text string) (map[string]string, string) {
		got, ok := parseLabels(text)
		if !ok {
			return nil, "use name=value or name, separated by commas"
		}
		return got, ""
	})
}

func parseLabels(text string) (map[string]string, bool) {
	all := map[string]string{}
	for _, item := range setting.SplitCommas(text) {
		name, value, _ := strings.Cut(item, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if len(validation.IsQualifiedName(name)) > 0 || len(validation.IsValidLabelValue(value)) > 0 {
			return nil, false
		}
		all[name] = value
	}
	return all, true
}

func (s annotationScope) hostname(name string) setting.Value[string] {
	return parseAnnotation(s, name, "", func(text string) (string, string) {
		if _, err := netip.ParseAddr(text); err == nil {
			return "", "use a DNS name: the Service publishes its IP address by default"
		}
		if text != "" && len(validation.IsDNS1123Subdomain(text)) > 0 {
			return "", "use lower case letters, digits, hyphens and dots, such as www.example.com"
		}
		return text, ""
	})
}
