package config

import (
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// checks has a function for each kind with restrictions. It returns the canonical form of the text,
// or what is wrong with it.
var checks = map[Kind]func(*Key, string) (string, []fault){
	Enum: checkEnum, Words: checkEnum, UUID: checkUUID, URL: checkURL, CIDRs: checkCIDR,
	Pattern: checkPattern, Labels: checkLabels, Domain: checkDomain,
}

func check(key *Key, text string) (string, []fault) {
	if f := checks[key.Kind]; f != nil {
		return f(key, text)
	}
	return text, nil
}

// checkEnum accepts one of the key's values in any case.
func checkEnum(key *Key, text string) (string, []fault) {
	if alias, ok := key.Aliases[strings.ToLower(text)]; ok {
		return alias, nil
	}
	i := slices.IndexFunc(key.Values, func(v string) bool { return strings.EqualFold(v, text) })
	if i >= 0 {
		return key.Values[i], nil
	}
	advice := "write " + Alternatives(key.Values)
	if near := Nearest(text, key.Values); near != "" {
		advice = fmt.Sprintf("did you mean %s? Valid values are %s", near, Alternatives(key.Values))
	}
	if key.Open {
		return text, warning("%s is not a known value", advice, text)
	}
	return "", invalid("%s is not a valid value for this key", advice, text)
}

// Alternatives returns the values as a phrase: "a, b or c".
func Alternatives(values []string) string {
	if len(values) == 1 {
		return values[0]
	}
	return strings.Join(values[:len(values)-1], ", ") + " or " + values[len(values)-1]
}

var (
	dashed   = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	undashed = regexp.MustCompile(`^[0-9a-fA-F]{32}$`)
)

// ParseUUID accepts the same forms of a UUID as oslo_utils.uuidutils, and returns the one that the
// APIs use.
func ParseUUID(text string) (uuid string, ok bool) {
	t := strings.ToLower(text)
	switch {
	case dashed.MatchString(t):
		return t, true
	case undashed.MatchString(t):
		return strings.Join([]string{t[:8], t[8:12], t[12:16], t[16:20], t[20:]}, "-"), true
	default:
		return "", false
	}
}

func checkUUID(_ *Key, text string) (string, []fault) {
	if uuid, ok := ParseUUID(text); ok {
		return uuid, nil
	}
	return "", invalid("%s is not an OpenStack ID", "write the UUID, not the name: 8-4-4-4-12 hexadecimal digits", text)
}

// checkURL accepts an absolute http or https URL without a query.
func checkURL(key *Key, text string) (string, []fault) {
	advice, ofProvider := "write it as https://keystone.example.com:5000/v3", key.Method == ByOIDC
	if ofProvider {
		advice = "write it as https://login.example.com/PATH"
	}
	u, err := url.Parse(text)
	switch {
	case err != nil && strings.Contains(text, "@"):
		return "", []fault{{Error, "the value is not a URL", advice}}
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return "", invalid("%s is not an http or https URL", advice, redactURL(text))
	case u.User != nil && ofProvider:
		return "", []fault{{Error, "the URL contains a user name or password", "write the URL without them, and use client-id and client-secret"}}
	case u.User != nil:
		return "", []fault{{Error, "the URL contains a user name or password, which Keystone does not accept in a URL",
			"write the URL without them, and use username and password"}}
	case u.RawQuery != "" && !ofProvider || u.Fragment != "":
		return "", invalid("%s has a query or fragment after the path", advice, redactURL(text))
	}
	return text, nil
}

// checkPattern accepts a pattern for subnet names: a glob, or ~ and a regular expression; a leading
// ! negates it.
func checkPattern(_ *Key, text string) (string, []fault) {
	pattern := strings.TrimPrefix(text, "!")
	if expression, ok := strings.CutPrefix(pattern, "~"); ok {
		if _, err := regexp.Compile(expression); err != nil {
			return "", invalid("%s is not a regular expression", "see https://pkg.go.dev/regexp/syntax", expression)
		}
		return text, nil
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return "", invalid("%s is not a glob", "close the bracket, or write ~ and a regular expression", pattern)
	}
	return text, nil
}

// checkLabels accepts a list of label names with or without a value. It ignores spaces and empty
// items.
func checkLabels(key *Key, text string) (string, []fault) {
	for item := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(item) == "" {
			continue
		}
		name, val, _ := strings.Cut(item, "=")
		name, val = strings.TrimSpace(name), strings.TrimSpace(val)
		if len(validation.IsQualifiedName(name)) > 0 || len(validation.IsValidLabelValue(val)) > 0 {
			return "", invalid("%s is not a label", fmt.Sprintf("write %s=name=value, or names alone, separated by commas", key.Name), item)
		}
	}
	return text, nil
}

func checkDomain(_ *Key, text string) (string, []fault) {
	if len(validation.IsDNS1123Subdomain(strings.TrimPrefix(text, "."))) > 0 {
		return "", invalid("%s is not a DNS domain", "write lower case letters, digits, hyphens and dots, such as nip.io", text)
	}
	return text, nil
}
