package cleanup

import "cmp"

// decision allows or forbids the deletion of data. The zero value keeps them.
type decision struct {
	deletable bool
	reason    string
}

// mayDelete is the decision of a check that has found no reason to keep the data.
var mayDelete = decision{deletable: true}

func keep(reason string) decision { return decision{reason: reason} }

// Reason returns why the data are kept.
func (d decision) Reason() string { return cmp.Or(d.reason, "it was not checked") }

// allOf returns the first decision that keeps the data. It allows their deletion only if there is a decision, and none
// keeps them.
func allOf(decisions ...decision) decision {
	var last decision
	for _, last = range decisions {
		if !last.deletable {
			break
		}
	}
	return last
}
