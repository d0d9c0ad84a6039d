package plan

import (
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
)

// differences collects the names of the fields that differ between the desired and the actual state. The names appear
// in the description of an update step.
type differences struct{ names []string }

func (d *differences) add(name string) { d.names = append(d.names, name) }

func (d *differences) empty() bool { return len(d.names) == 0 }

func (d *differences) summary() string { return strings.Join(d.names, ", ") }

// bothSetAndDiffer reports whether both values are non-nil and differ.
func bothSetAndDiffer[T comparable](desired, actual *T) bool {
	return desired != nil && actual != nil && *desired != *actual
}

// changedSet returns the desired items, sorted, and records name in d if both lists are non-nil and have different items.
// Otherwise it returns nil.
func changedSet(d *differences, name string, desired, actual []string) []string {
	if desired = lists.Unique(desired); desired == nil || actual == nil || slices.Equal(desired, lists.Unique(actual)) {
		return nil
	}
	d.add(name)
	return desired
}

// changedSettings returns the desired settings of a listener, a pool or a monitor that differ from the actual ones, and
// records their names in d. It omits the allowed CIDRs, which are updated in a separate step.
func changedSettings[R setting.Resource](d *differences, desired, actual *R) R {
	change, names := setting.Changed(desired, actual)
	d.names = append(d.names, names...)
	return change
}
