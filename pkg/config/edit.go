package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Reading is a configuration as it was read at one time.
type Reading struct {
	Config *Config
	// Problems are those that concern the program.
	Problems []Problem
}

// Edit is what a running program does not apply of a changed configuration. It has no values.
type Edit struct {
	// Keys take effect at the next start: "[LoadBalancer] create-monitor", or the header of a section that came or went.
	Keys []string
	// Errors and Warnings are the places of new problems: "cloud.conf:12".
	Errors, Warnings []string
}

// EditSince compares a reading with the one that a program has started with.
func (r Reading) EditSince(start Reading, program Program) Edit {
	var edit Edit
	for i := range sections {
		edit.Keys = append(edit.Keys, sections[i].changes(start.Config, r.Config, program)...)
	}
	for _, p := range r.Problems {
		switch {
		case p.IsFatal():
			edit.Errors = append(edit.Errors, p.line())
		case slices.ContainsFunc(start.Problems, p.sameSubject):
		case p.Kind == ProtectionIgnored, p.Kind == endpointInCloudsFile, p.Severity == Warning && p.Section != globalSection.Name:
			edit.Warnings = append(edit.Warnings, p.line())
		}
	}
	edit.Errors, edit.Warnings = slices.Compact(edit.Errors), slices.Compact(edit.Warnings)
	return edit
}

// sameSubject ignores lines, which an edit shifts.
func (p Problem) sameSubject(other Problem) bool {
	return p.Section == other.Section && p.Subsection == other.Subsection && p.Key == other.Key
}

func (p Problem) line() string {
	if p.Line == 0 {
		return filepath.Base(p.File)
	}
	return fmt.Sprintf("%s:%d", filepath.Base(p.File), p.Line)
}

// changes names what differs between two configurations in the sections of this kind, and is read only at the start.
func (s *Section) changes(was, is *Config, program Program) (changed []string) {
	before, after := s.present(was, program), s.present(is, program)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(before, after)))) {
		title := header(s.Name, name)
		if slices.Contains(before, name) != slices.Contains(after, name) {
			changed = append(changed, title)
			continue
		}
		for i := range s.Keys {
			key := &s.Keys[i]
			if s.readsOnce(key, program) && !key.same(s.holder(was, name), s.holder(is, name)) {
				changed = append(changed, title+" "+key.Name)
			}
		}
	}
	return changed
}

// present returns the names of the sections of this kind that a program uses.
func (s *Section) present(c *Config, program Program) []string {
	switch {
	case !slices.ContainsFunc(s.Keys, func(k Key) bool { return k.UsedBy&program != 0 }):
		return nil
	case s.Name == routeSection.Name && !c.Route.Present:
		return nil
	case s.Name == globalSection.Name && program == Controller:
		return []string{""}
	}
	return s.names(c)
}

// readsOnce reports whether a program uses a key, and does not reload it. Of [Global], the controller manager keeps the
// region for provider IDs and the ledger of routes.
func (s *Section) readsOnce(key *Key, program Program) bool {
	if s.Name == globalSection.Name {
		return key.Name == "region" && program == Controller
	}
	return key.field != nil && key.UsedBy&program != 0
}

// same reports whether the key has the same effect in two holders of its section.
func (k *Key) same(was, is any) bool {
	if before, ok := was.(*LoadBalancer); ok && before.Names(k.Name) != is.(*LoadBalancer).Names(k.Name) {
		return false
	}
	return strings.Join(format(k, k.field(was)), "\n") == strings.Join(format(k, k.field(is)), "\n")
}
