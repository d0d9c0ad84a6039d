// Package step defines the unit of work of every feature: one change to the cloud, as a value with
// a readable description. A plan is a sorted list of steps; a dry run prints it, apply executes it.
package step

import "fmt"

// Step is one change to the cloud with at most one API write. Steps are plain values that can be
// compared. They hold no client, clock or context.
type Step interface {
	// String describes the step in one line, verb first: "add 3 routes to router r1".
	String() string
}

// Is reports whether a step is of the type T.
func Is[T Step](s Step) bool {
	_, ok := s.(T)
	return ok
}

// Count returns a number with its noun: "1 route", "3 routes".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
