package setting

import (
	"strings"

	"underlay/internal/lists"
)

// Value is a parsed value together with the annotation that set it.
type Value[T any] struct {
	Value T
	// Key is the key of the annotation that sets the value, or "" if the value is a default.
	Key string
	// PerPort is true if that annotation is for a single port.
	PerPort bool
}

// SplitCommas splits text at commas, trims the items and drops empty ones. The result is never nil.
func SplitCommas(text string) []string {
	return lists.Filter(lists.Map(strings.Split(text, ","), strings.TrimSpace), func(item string) bool { return item != "" })
}

// DescribeSource returns the annotation or cloud.conf key that the setting comes from, for use in messages.
func (s Value[T]) DescribeSource(name string) string {
	if s.Key != "" {
		return "annotation " + s.Key
	}
	return name + " in cloud.conf"
}

// Requirement describes the API version or provider that an annotation depends on.
func Requirement(name string) string {
	return strings.NewReplacer("`", "", ", not `ovn`", " and a provider other than ovn", "not `ovn`", "a provider other than ovn").Replace(ByName[name].Needs)
}
