package setting

import (
	"cmp"
	"slices"
	"sync"

	"underlay/pkg/loadbalancer/tree"
)

// comparison compares one field of a resource.
type comparison[R Resource] struct {
	label string
	// offset is the field's position in R.
	offset uintptr
	// differs reports whether the field is set in both resources, and has different values.
	differs func(desired, actual *R) bool
	// covers reports whether actual has all that desired requests. The field must be set in both.
	covers func(actual, desired *R) bool
	copy   func(to, from *R)

	leftoverIsHarmless bool
}

// comparisons holds the result of sortedComparisons for each Resource.
var comparisons = sync.OnceValue(func() []any {
	return []any{sortedComparisons[tree.ListenerSettings](), sortedComparisons[tree.PoolSettings](), sortedComparisons[tree.Monitor]()}
})

// sortedComparisons returns a comparison for each field of R that has a row, in the order of the fields.
func sortedComparisons[R Resource]() (all []comparison[R]) {
	for _, row := range Rows {
		if c, ok := row.comparison.(comparison[R]); ok {
			c.leftoverIsHarmless = row.LeftoverIsHarmless
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b comparison[R]) int { return cmp.Compare(a.offset, b.offset) })
	return slices.CompactFunc(all, func(a, b comparison[R]) bool { return a.offset == b.offset }) // several rows can share a field
}

func comparisonsOf[R Resource]() []comparison[R] {
	for _, ofResource := range comparisons() {
		if all, ok := ofResource.([]comparison[R]); ok {
			return all
		}
	}
	return nil
}

// Changed returns the desired settings that differ from the actual ones, and their names for the description of an update.
// It ignores the fields that are nil on either side or have no row.
func Changed[R Resource](desired, actual *R) (change R, labels []string) {
	for _, c := range comparisonsOf[R]() {
		if c.differs(desired, actual) {
			c.copy(&change, desired)
			labels = append(labels, c.label)
		}
	}
	return change, labels
}

// Lacks reports whether a resource lacks a desired setting. Unlike Changed, it ignores harmless leftovers, such as a
// header that is no longer requested.
func Lacks[R Resource](desired, actual *R) bool {
	return slices.ContainsFunc(comparisonsOf[R](), func(c comparison[R]) bool {
		return c.differs(desired, actual) && (!c.leftoverIsHarmless || !c.covers(actual, desired))
	})
}
