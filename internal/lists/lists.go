// Package lists has the functions on slices that package slices lacks. None modifies its argument.
package lists

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"
)

// Unique returns the items sorted and without duplicates. Only nil gives nil.
func Unique[T cmp.Ordered](all []T) []T {
	all = slices.Clone(all)
	slices.Sort(all)
	return slices.Compact(all)
}

// Filter returns the items that match. Only nil gives nil.
func Filter[T any](all []T, matches func(T) bool) []T {
	found := all[:0:0]
	for _, item := range all {
		if matches(item) {
			found = append(found, item)
		}
	}
	return found
}

// First returns the first item that matches, or nil.
func First[T any](all []T, matches func(T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return &all[i]
	}
	return nil
}

// Map returns what convert gives for each item; never nil.
func Map[T, U any](all []T, convert func(T) U) []U {
	converted := make([]U, len(all))
	for i := range all {
		converted[i] = convert(all[i])
	}
	return converted
}

// Pointers returns the address of each item.
func Pointers[T any](all []T) []*T {
	pointers := make([]*T, len(all))
	for i := range all {
		pointers[i] = &all[i]
	}
	return pointers
}

// Values returns what the pointers point to.
func Values[T any](all []*T) []T { return Map(all, func(p *T) T { return *p }) }

// Abridged returns the first items, and then "and 3 more" for those beyond most.
func Abridged(all []string, most int) []string {
	if len(all) <= most {
		return all
	}
	return append(all[:most:most], fmt.Sprintf("and %d more", len(all)-most))
}

// Find is First for a list of pointers.
func Find[T any](all []*T, matches func(*T) bool) *T {
	return ptr.Deref(First(all, matches), nil)
}
