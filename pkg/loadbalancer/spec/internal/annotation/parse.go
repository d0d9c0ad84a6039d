package annotation

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

// Parse parses an annotation with convert, and returns the default if it is unset or invalid. convert's
// second result is "" for a valid value. Otherwise it tells the user how to correct the value, and is recorded in a
// Problem.
func Parse[T any](s Scope, name string, defaultValue T, convert func(text string) (T, string)) setting.Value[T] {
	found := s.Text(name, "")
	if found.Key == "" {
		return setting.Value[T]{Value: defaultValue}
	}
	got, advice := convert(found.Value)
	if advice != "" {
		kind := setting.ByName[name].Kind
		s.Reject(found.Key, found.Value, "is not a "+cmp.Or(kindDescriptions[kind], string(kind)), advice)
		got = defaultValue
	}
	return setting.Value[T]{Value: got, Key: found.Key, PerPort: found.PerPort}
}

// kindDescriptions says how error messages refer to a Kind. Other kinds appear under their own name.
var kindDescriptions = map[setting.Kind]string{
	setting.Bool: "bool", setting.Int: "valid number for this annotation", setting.Enum: "valid value for this annotation", setting.List: "valid value for this annotation",
}

// Bool parses an annotation as true or false.
func (s Scope) Bool(name string, defaultValue bool) setting.Value[bool] {
	return Parse(s, name, defaultValue, func(text string) (bool, string) {
		if text != "true" && text != "false" {
			return false, "use true or false"
		}
		return text == "true", ""
	})
}

// Int parses an annotation as a number within its declared bounds.
func (s Scope) Int(name string, defaultValue int) setting.Value[int] {
	return Parse(s, name, defaultValue, func(text string) (int, string) {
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

// Enum parses an annotation as one of its declared values, in canonical spelling. An empty value yields the default.
func (s Scope) Enum(name, defaultValue string) setting.Value[string] {
	return Parse(s, name, defaultValue, func(text string) (string, string) {
		if got, ok := setting.ByName[name].CanonicalValue(text); ok || text == "" {
			return cmp.Or(got, defaultValue), ""
		}
		return "", "use " + config.Alternatives(setting.ByName[name].Values)
	})
}

// List parses a comma-separated annotation. If the annotation declares values, each item must be one of them.
func (s Scope) List(name string) setting.Value[[]string] {
	return Parse(s, name, nil, func(text string) ([]string, string) {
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

// UUID parses an annotation as an OpenStack ID. An empty value yields the default.
func (s Scope) UUID(name, defaultValue string) setting.Value[string] {
	return Parse(s, name, defaultValue, func(text string) (string, string) {
		if id, ok := config.ParseUUID(text); ok || text == "" {
			return cmp.Or(id, defaultValue), ""
		}
		return "", "use the ID, not the name: 8-4-4-4-12 hexadecimal digits"
	})
}

// UUIDs parses an annotation as a sorted list of OpenStack IDs.
func (s Scope) UUIDs(name string) setting.Value[[]string] {
	return Parse(s, name, nil, func(text string) ([]string, string) {
		if ids, ok := parseList(text, config.ParseUUID); ok {
			return lists.Unique(ids), ""
		}
		return nil, "use IDs, not names, separated by commas"
	})
}

// CIDRs parses an annotation as a list of CIDRs, and returns them masked and sorted. Commas and white space both
// separate items, as in kubernetes/cloud-provider-openstack.
func (s Scope) CIDRs(name string) setting.Value[[]netip.Prefix] {
	return Parse(s, name, nil, func(text string) ([]netip.Prefix, string) {
		got, err := ips.ParsePrefixes(strings.Fields(strings.ReplaceAll(text, ",", " ")))
		if err != nil {
			return nil, "use address/length, such as 192.0.2.0/24, separated by commas"
		}
		return got, ""
	})
}

// Pattern parses an annotation as a glob or regular expression for subnet names, with the same rules as
// cloud.conf.
func (s Scope) Pattern(name string) setting.Value[string] {
	return Parse(s, name, "", func(text string) (string, string) {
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

// Labels parses an annotation as a node selector: a map from label names to required values. A name that maps to ""
// matches any value of that label.
func (s Scope) Labels(name, defaultValue string) setting.Value[map[string]string] {
	fallback, _ := parseLabels(defaultValue)
	return Parse(s, name, fallback, func(text string) (map[string]string, string) {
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

// Hostname parses an annotation as a DNS name.
func (s Scope) Hostname(name string) setting.Value[string] {
	return Parse(s, name, "", func(text string) (string, string) {
		if _, err := netip.ParseAddr(text); err == nil {
			return "", "use a DNS name: the Service publishes its IP address by default"
		}
		if text != "" && len(validation.IsDNS1123Subdomain(text)) > 0 {
			return "", "use lower case letters, digits, hyphens and dots, such as www.example.com"
		}
		return text, ""
	})
}

// Canonical validates the annotation of a row, and returns its value in the format of setting.Values, for example a list
// joined by commas. If the annotation is absent, the value is "". If it is not of its kind, the value is "" or
// defaultValue.
func (s Scope) Canonical(name, defaultValue string) setting.Value[string] {
	found, row := s.Text(name, ""), setting.RowByName[name]
	if found.Key == "" {
		return found
	}
	switch row.Kind {
	case setting.Int:
		found.Value = strconv.Itoa(s.Int(name, setting.AtoiOrZero(defaultValue)).Value)
	case setting.Bool:
		found.Value = strconv.FormatBool(s.Bool(name, defaultValue == "true").Value)
	case setting.Enum:
		found = s.Enum(name, "")
	case setting.List:
		found.Value = strings.Join(s.List(name).Value, ",")
	case setting.Path:
		found = Parse(s, name, "", parsePath)
	case setting.Codes:
		found = Parse(s, name, "", parseCodes)
	default:
	}
	if row.Check != nil && found.Value != "" {
		if message, advice := row.Check(found.Value); message != "" {
			s.Reject(found.Key, found.Value, message, advice)
		}
	}
	return found
}

var (
	// pathPattern matches the URL paths that reach HAProxy unchanged. Octavia accepts more characters, but they would be
	// corrupted: Octavia HTML-escapes the HAProxy configuration, and HAProxy treats # as the start of a comment
	// (octavia/common/jinja/haproxy/combined_listeners/jinja_cfg.py).
	pathPattern = regexp.MustCompile(`^/(?:[\w.~!$()*+,;=:@?%-][\w.~!$()*+,;=:@?%/-]*)?$`)
	// codesPattern matches the expected_codes that Octavia accepts (octavia/api/v2/types/health_monitor.py), limited to
	// the status codes 100 to 599.
	codesPattern = regexp.MustCompile(`^[1-5]\d\d(?:(?:,[1-5]\d\d)*|-[1-5]\d\d)$`)
)

func parsePath(text string) (path, advice string) {
	if text != "" && !pathPattern.MatchString(text) {
		return "", "start with a single slash, and percent-encode spaces, quotes, & and #"
	}
	return text, ""
}

func parseCodes(text string) (codes, advice string) {
	codes = strings.Join(setting.SplitCommas(text), ",")
	if first, last, isRange := strings.Cut(codes, "-"); text != "" && !codesPattern.MatchString(codes) || isRange && first > last {
		return "", "use one status code, a list such as 200,204, or a range such as 200-299"
	}
	return codes, ""
}
