package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Severity is the consequence of a Problem.
type Severity int

// The severities, mildest first.
const (
	// Note: nothing is wrong; something may be worth knowing.
	Note Severity = iota
	// Warning: the file is usable, but probably does not say what was meant.
	Warning
	// Error: the file must be corrected. See Problem.IsFatal.
	Error
)

// String returns "note", "warning" or "error".
func (s Severity) String() string {
	switch s {
	case Error:
		return "error"
	case Warning:
		return "warning"
	default:
		return "note"
	}
}

// MarshalText writes a Severity as a word in JSON.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Problem is one thing that is wrong, or worth knowing, about a configuration.
// No field ever holds a secret.
type Problem struct {
	Severity Severity `json:"severity"`
	// File names what was read: the configuration file, a clouds.yaml or, for
	// a value from the environment, the variable.
	File string `json:"file,omitempty"`
	// Line counts from 1; 0 where the problem has no line of its own.
	Line       int    `json:"line,omitempty"`
	Section    string `json:"section,omitempty"`
	Subsection string `json:"subsection,omitempty"`
	Key        string `json:"key,omitempty"`
	Message    string `json:"message"`
	// Advice is what to write instead; empty if nothing has to be done.
	Advice string `json:"advice,omitempty"`
	// Excerpt is the line as written, with whatever may be secret masked.
	Excerpt string `json:"excerpt,omitempty"`
	// Kind is set for the problems that a caller may want to report in its own way.
	Kind ProblemKind `json:"-"`
	// UnreadableFile is the path for which Env.ReadFile has failed, if that is the problem.
	UnreadableFile string `json:"-"`
}

// ProblemKind identifies a problem independently of its message. It is zero for most problems.
type ProblemKind int

// The kinds of problems.
const (
	// CloudsFileAsConfig means that the configuration is a clouds.yaml instead of a cloud.conf.
	CloudsFileAsConfig ProblemKind = iota + 1
	// UnknownCloud means that clouds.yaml has no cloud of the chosen name. The advice lists its clouds.
	UnknownCloud
	// ProtectionIgnored means that a line has no effect, but may be meant to protect load balancers.
	ProtectionIgnored
	// UnknownKey means that a line is ignored, because its section has no such key.
	UnknownKey
	// UnknownSection means that a section is ignored with all its lines.
	UnknownSection
	// endpointInCloudsFile means that a key of clouds.yaml selects an endpoint that may not be used.
	endpointInCloudsFile
)

// IsFatal reports whether the problem makes the file unusable. An ignored protection does not, because the controller
// manager also has to initialize nodes and to repair the load balancers that exist.
func (p Problem) IsFatal() bool { return p.Severity == Error && p.Kind != ProtectionIgnored }

// Place returns where the problem is: `cloud.conf:12: [Route] router-id`.
func (p Problem) Place() string {
	var parts []string
	switch {
	case p.File != "" && p.Line > 0:
		parts = append(parts, fmt.Sprintf("%s:%d:", p.File, p.Line))
	case p.File != "":
		parts = append(parts, p.File+":")
	}
	if p.Section != "" {
		parts = append(parts, header(p.Section, p.Subsection))
	}
	if p.Key != "" {
		parts = append(parts, p.Key)
	}
	return strings.Join(parts, " ")
}

// Error returns place, message and advice in one line.
func (p Problem) Error() string {
	text := p.Message
	if p.Advice != "" {
		text += "; " + p.Advice
	}
	place := p.Place()
	switch {
	case place == "":
		return text
	case strings.HasSuffix(place, ":"):
		return place + " " + text
	default:
		return place + ": " + text
	}
}

// Report is the result of reading a configuration.
type Report struct {
	// Problems in the order of the lines; those without a line come last.
	Problems []Problem `json:"problems"`
	// Settings are the effective settings with their origin.
	Settings []Setting `json:"settings"`
}

// Err joins all fatal problems; nil when the file can be used.
func (r Report) Err() error {
	var errs []error
	for _, p := range r.Problems {
		if p.IsFatal() {
			errs = append(errs, p)
		}
	}
	return errors.Join(errs...)
}

// Count returns how many problems have exactly this severity.
func (r Report) Count(s Severity) int {
	n := 0
	for _, p := range r.Problems {
		if p.Severity == s {
			n++
		}
	}
	return n
}

// sort orders the problems and removes repetitions, which come from sections that use the same clouds.yaml.
func (r *Report) sort() {
	seen := map[Problem]bool{}
	r.Problems = slices.DeleteFunc(r.Problems, func(p Problem) bool {
		repeated := seen[p]
		seen[p] = true
		return repeated
	})
	slices.SortStableFunc(r.Problems, func(a, b Problem) int {
		if (a.Line == 0) != (b.Line == 0) {
			return cmp.Compare(b.Line, a.Line)
		}
		return cmp.Compare(a.Line, b.Line)
	})
}

// header formats a section header: `[Global]`, `[Global "second"]`. In a name, gcfg supports escapes only for the quote
// and the backslash.
func header(section, subsection string) string {
	if subsection == "" {
		return "[" + section + "]"
	}
	return "[" + section + ` "` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(subsection) + `"]`
}
