// Package problem describes what is wrong with a Service: problems, which make it invalid, and notices, which become
// Warning events. Each part of package spec returns them in a Report.
package problem

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// Problem is an invalid or unsupported setting of a Service or of the configuration. While Read or Resolve returns a
// Problem, no load balancer is created, and an existing load balancer gets only access restrictions and member updates.
type Problem struct {
	// Key is the annotation, the field of the Service or the key of cloud.conf.
	Key string
	// Value is the setting's value; "" if it is not relevant.
	Value string
	// Message describes the mistake, and Advice tells the user how to correct it.
	Message, Advice string

	// Ranges indicates whether the source ranges can be applied despite the problem.
	Ranges RangesState
}

// RangesState records whether the source ranges of a Service with a Problem can still be applied.
type RangesState int

// These are the values of RangesState. With RangesDependOnKey, the key of the Problem decides.
const (
	RangesDependOnKey RangesState = iota
	RangesKnown
	RangesUnknown
)

// Error formats the key, value, message and advice on one line.
func (p Problem) Error() string {
	if p.Value == "" {
		return fmt.Sprintf("%s: %s; %s", p.Key, p.Message, p.Advice)
	}
	return fmt.Sprintf("%s: %q %s; %s", p.Key, text.Short(p.Value), p.Message, p.Advice)
}

// Notice is a warning event about a setting that is not applied as requested, or about something else that the user
// should know.
type Notice struct {
	Reason, Message string
	// Advice is true if the warning is only informational: clients are not affected, and no required feature is
	// missing. See NotAsAsked.
	Advice bool
	// Exposed is true if the warning says that clients which the Service does not allow can connect.
	Exposed bool
}

// In returns the problems in an error of Read or Resolve.
func In(err error) (all []Problem) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			all = append(all, In(e)...)
		}
	} else if one, ok := errors.AsType[Problem](err); ok {
		all = append(all, one)
	}
	return all
}

// HasKey reports whether err has a Problem with one of the keys.
func HasKey(err error, keys ...string) bool {
	return slices.ContainsFunc(In(err), func(p Problem) bool { return slices.Contains(keys, p.Key) })
}

// Problems is a list of problems.
type Problems []Problem

// Reject adds a problem.
func (all *Problems) Reject(key, value, message, advice string) {
	*all = append(*all, Problem{Key: key, Value: value, Message: message, Advice: advice})
}

// Join returns the problems as one error, sorted and without duplicates.
func (all *Problems) Join() error {
	slices.SortFunc(*all, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Message, b.Message)) })
	return cloud.Join(lists.Map(slices.Compact(*all), func(p Problem) error { return p })...)
}
