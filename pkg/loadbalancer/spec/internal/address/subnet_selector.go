package address

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/setting"
)

// SubnetSelector selects subnets by ID or, if no ID is set, by name pattern and tags.
type SubnetSelector struct{ ID, Name, Tags string }

// Matches reports whether a subnet has the name pattern and the tags.
func (s SubnetSelector) Matches(subnet neutron.Subnet) bool {
	return matchesNamePattern(s.Name, subnet.Name) && matchesTagSelector(s.Tags, subnet.Tags)
}

// settingName returns the name of the setting that selects the subnets, for use in messages.
func (s SubnetSelector) settingName() string {
	switch {
	case s.ID != "":
		return setting.FloatSubnetID
	case s.Name != "":
		return setting.FloatSubnet
	default:
		return setting.FloatSubnetTags
	}
}

// String describes the name pattern and tags for use in messages.
func (s SubnetSelector) String() string {
	var parts []string
	if s.Name != "" {
		parts = append(parts, fmt.Sprintf("name %q", text.Short(s.Name)))
	}
	if s.Tags != "" {
		parts = append(parts, fmt.Sprintf("tags %q", text.Short(s.Tags)))
	}
	return strings.Join(parts, " and ")
}

// matchingSubnetIDs returns the IDs of the matching subnets, ordered by subnet name.
func (s SubnetSelector) matchingSubnetIDs(subnets []neutron.Subnet) (ids []string) {
	slices.SortStableFunc(subnets, func(a, b neutron.Subnet) int { return cmp.Compare(a.Name, b.Name) })
	for _, subnet := range subnets {
		if s.Matches(subnet) {
			ids = append(ids, subnet.ID)
		}
	}
	return ids
}

// matchesNamePattern reports whether the whole name matches the pattern. The pattern is a glob, or a regular expression
// if it starts with "~". A leading "!" negates it. An empty pattern matches every name.
func matchesNamePattern(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	text, negated := strings.CutPrefix(pattern, "!")
	expression, ok := strings.CutPrefix(text, "~")
	if !ok {
		expression = "^" + globToRegexp(text) + "$"
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return false
	}
	span := compiled.FindStringIndex(name)
	whole := span != nil && span[0] == 0 && span[1] == len(name)
	return whole != negated
}

// globToken matches one token of a glob: a wildcard, a list of alternatives, a character class or a single character.
var globToken = regexp.MustCompile(`(?s)\*\*|\{[^}]*}|\[[^]]*]|.`)

// globToRegexp converts a glob to a regular expression. "*" and "?" do not match a slash, but "**" does. "[a-z]" is a
// character class, and "{a,b}" is a list of alternatives.
func globToRegexp(glob string) string {
	wildcards := map[string]string{"**": ".*", "*": "[^/]*", "?": "[^/]"}
	return globToken.ReplaceAllStringFunc(glob, func(token string) string {
		switch {
		case len(token) > 1 && token[0] == '[':
			return token
		case len(token) > 1 && token[0] == '{':
			choices := strings.Split(token[1:len(token)-1], ",")
			for i := range choices {
				choices[i] = globToRegexp(choices[i])
			}
			return "(?:" + strings.Join(choices, "|") + ")"
		default:
			return cmp.Or(wildcards[token], regexp.QuoteMeta(token))
		}
	})
}

// matchesTagSelector reports whether tags contains any of the comma-separated tags in choice, or all of them if choice
// starts with "&". A leading "!" negates the result. An empty choice always matches.
func matchesTagSelector(choice string, tags []string) bool {
	if choice == "" {
		return true
	}
	text, negated := strings.CutPrefix(choice, "!")
	if all, ok := strings.CutPrefix(text, "&"); ok {
		return sets.New(tags...).HasAll(setting.SplitCommas(all)...) != negated
	}
	return sets.New(tags...).HasAny(setting.SplitCommas(text)...) != negated
}
