package cleanup

import "cmp"

// decision allows or forbids the deletion of data. The zero value forbids it.
type decision struct {
	deletable bool
	reason    string
}

// mayDelete is the decision of a check that has found no reason to keep the data.
var mayDelete = decision{deletable: true}

func keep(reason string) decision { return decision{reason: reason} }

// Reason returns why the data is kept.
func (d decision) Reason() string { return cmp.Or(d.reason, "it was not checked") }

// allOf combines decisions. It returns the first one that forbids the deletion. It allows the deletion only if there is
// at least one decision and all of them allow it.
func allOf(decisions ...decision) decision {
	var last decision
	for _, last = range decisions {
		if !last.deletable {
			break
		}
	}
	return last
}
