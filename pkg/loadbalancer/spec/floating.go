package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// floatingIntent is the floating IP that an external Service wants.
type floatingIntent struct {
	// Without a network one is looked for; without an address any will do.
	network, address setting[string]
	subnets          selector
	portDescription  *string
}

// selector chooses subnets: by id, else by name and tags.
type selector struct{ id, name, tags string }

func (s selector) matches() bool { return s.id == "" && (s.name != "" || s.tags != "") }

// floating chooses network and subnets: the class comes first, then the annotations, then cloud.conf; the first that
// has any subnet setting overrides all subnet settings of the others.
func (s scope) floating(conf config.LoadBalancer, class *config.LoadBalancerClass) floatingIntent {
	w := floatingIntent{network: s.uuid(floatNetworkID, conf.FloatingNetworkID)}
	if class.FloatingNetworkID != "" {
		w.network = setting[string]{value: class.FloatingNetworkID}
	}
	w.subnets = cmp.Or(
		selector{class.FloatingSubnetID, class.FloatingSubnet, class.FloatingSubnetTags},
		selector{s.uuid(floatSubnetID, "").value, s.pattern(floatSubnet).value, s.text(floatSubnetTags, "").value},
		selector{conf.FloatingSubnetID, conf.FloatingSubnet, conf.FloatingSubnetTags})
	if text := s.text(portDescription, ""); text.key != "" || s.wasApplied(portDescription) {
		w.portDescription = &text.value
	}
	return w
}

// from names the settings that choose the subnets.
func (s selector) from() string {
	switch {
	case s.id != "":
		return floatSubnetID
	case s.name != "":
		return floatSubnet
	default:
		return floatSubnetTags
	}
}

// String names the choice in messages.
func (s selector) String() string {
	var parts []string
	if s.name != "" {
		parts = append(parts, fmt.Sprintf("name %q", text.Short(s.name)))
	}
	if s.tags != "" {
		parts = append(parts, fmt.Sprintf("tags %q", text.Short(s.tags)))
	}
	return strings.Join(parts, " and ")
}

// match returns the ids of the subnets that match, by name.
func (s selector) match(subnets []tree.Subnet) (ids []string) {
	slices.SortStableFunc(subnets, func(a, b tree.Subnet) int { return cmp.Compare(a.Name, b.Name) })
	for _, subnet := range subnets {
		if matchName(s.name, subnet.Name) && matchTags(s.tags, subnet.Tags) {
			ids = append(ids, subnet.ID)
		}
	}
	return ids
}

// matchName matches the whole name with a glob, or with a regular expression
// after ~; ! in front negates. An empty pattern matches all.
func matchName(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	text, negated := strings.CutPrefix(pattern, "!")
	expression, ok := strings.CutPrefix(text, "~")
	if !ok {
		expression = "^" + globExpression(text) + "$"
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return false
	}
	span := compiled.FindStringIndex(name)
	whole := span != nil && span[0] == 0 && span[1] == len(name)
	return whole != negated
}

// globExpression writes a glob as a regular expression: * and ? do not match a
// slash, ** does; [a-z] is a class, {a,b} a choice.
func globExpression(glob string) string {
	var b strings.Builder
	for rest := glob; rest != ""; {
		_, size := utf8.DecodeRuneInString(rest)
		switch {
		case strings.HasPrefix(rest, "**"):
			b.WriteString(".*")
			rest = rest[1:]
		case rest[0] == '*':
			b.WriteString("[^/]*")
		case rest[0] == '?':
			b.WriteString("[^/]")
		case rest[0] == '{' && strings.Contains(rest, "}"):
			choice, _, _ := strings.Cut(rest[1:], "}")
			quoted := strings.Split(choice, ",")
			for i := range quoted {
				quoted[i] = globExpression(quoted[i])
			}
			b.WriteString("(?:" + strings.Join(quoted, "|") + ")")
			rest = rest[len(choice)+1:]
		case rest[0] == '[' && strings.Contains(rest, "]"):
			class, _, _ := strings.Cut(rest, "]")
			b.WriteString(class + "]")
			rest = rest[len(class):]
		default:
			b.WriteString(regexp.QuoteMeta(rest[:size]))
		}
		rest = rest[size:]
	}
	return b.String()
}

// matchTags matches any of the tags, all of them after &; ! in front negates. An
// empty choice matches all.
func matchTags(choice string, tags []string) bool {
	if choice == "" {
		return true
	}
	text, negated := strings.CutPrefix(choice, "!")
	if all, ok := strings.CutPrefix(text, "&"); ok {
		return sets.New(tags...).HasAll(split(all)...) != negated
	}
	return sets.New(tags...).HasAny(split(text)...) != negated
}
