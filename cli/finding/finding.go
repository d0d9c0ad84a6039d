// Package finding collects the causes that a diagnosis finds, each once, with all that they affect.
package finding

import (
	"slices"

	"underlay/internal/text"
)

// Finding is one cause with all that it affects. Every command that diagnoses collects and prints findings of this
// kind; the released JSON documents are views of them.
type Finding struct {
	// Check names the check or the hop that has found the cause. State is its word for the result, such as "broken".
	Check, State string
	// Reason identifies the cause for programs. It may be "".
	Reason string
	// Evidence is what was seen, Cause what that means. Each text is one line.
	Evidence []string
	Cause    string
	// Fix has shell commands, and comments that begin with "#".
	Fix []text.Command
	// Affects names objects, in the order in which they were found.
	Affects []string
}

// MostEvidence bounds the evidence of a cause that many objects share.
const MostEvidence = 3

// Set collects causes, each once, in time that grows with what is added. The zero value is empty.
type Set struct {
	all []*collected
	// places are indexes of all, by key.
	places map[string]int
}

// collected is a finding that still grows.
type collected struct {
	Finding
	affected map[string]bool
	fix      MergedFix
}

// Add records a finding, and returns its place in All. A finding with the key of an earlier one only adds its
// evidence, its objects and the new lines of its fix to that.
func (s *Set) Add(key string, f Finding) int {
	at, known := s.places[key]
	if !known {
		at = s.begin(key, f)
	}
	into := s.all[at]
	for _, evidence := range f.Evidence {
		evidence = text.Message(evidence)
		if len(into.Evidence) < MostEvidence && !slices.Contains(into.Evidence, evidence) {
			into.Evidence = append(into.Evidence, evidence)
		}
	}
	for _, object := range f.Affects {
		if !into.affected[object] {
			into.affected[object] = true
			into.Affects = append(into.Affects, object)
		}
	}
	into.fix.Add(f.Fix)
	return at
}

func (s *Set) begin(key string, f Finding) int {
	if s.places == nil {
		s.places = map[string]int{}
	}
	s.places[key] = len(s.all)
	s.all = append(s.all, &collected{
		Finding:  Finding{Check: f.Check, State: f.State, Reason: f.Reason, Cause: text.Message(f.Cause), Evidence: []string{}, Affects: []string{}},
		affected: map[string]bool{},
	})
	return s.places[key]
}

// All returns the findings in the order in which their causes were first added. No list in them is nil.
func (s *Set) All() []Finding {
	all := make([]Finding, len(s.all))
	for i, one := range s.all {
		all[i] = one.Finding
		all[i].Fix = one.fix.Lines()
	}
	return all
}
