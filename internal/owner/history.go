package owner

import (
	"fmt"
	"slices"
	"strings"
)

// History is a list of IDs or digests, the oldest first. It is text so that an Origin can be compared.
type History string

// historySeparator is in no item. Octavia's filters take a comma for the end of a tag.
const historySeparator = "_"

// NewHistory returns the list of these items.
func NewHistory(items []string) History { return History(strings.Join(items, historySeparator)) }

// Items returns the list.
func (h History) Items() []string {
	if h == "" {
		return nil
	}
	return strings.Split(string(h), historySeparator)
}

// tags spreads the list over as few tags as possible. Each has the prefix and a number, because Octavia keeps no order.
func (h History) tags(prefix string) (all []string) {
	for _, item := range h.Items() {
		if len(all) == 0 || len(all[len(all)-1])+len(historySeparator)+len(item) > MaxName {
			all = append(all, fmt.Sprintf("%s%02d", prefix, len(all)))
		}
		all[len(all)-1] += historySeparator + item
	}
	return all
}

// historyIn reads what History.tags has written.
func historyIn(tags []string, prefix string) History {
	var parts []string
	for _, tag := range tags {
		if strings.HasPrefix(tag, prefix) {
			parts = append(parts, tag[len(prefix):])
		}
	}
	slices.Sort(parts)
	for i := range parts {
		_, parts[i], _ = strings.Cut(parts[i], historySeparator)
	}
	return NewHistory(parts)
}
