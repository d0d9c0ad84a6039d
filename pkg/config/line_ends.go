package config

import (
	"slices"
	"strings"
)

// convertLineEnds is the advice for variables from a file with Windows line ends. A shell keeps the
// carriage return of each line in the value.
const convertLineEnds = "convert the openrc from Windows line ends to Unix line ends (dos2unix FILE), and source it again"

// hasWindowsLineEnd reports whether a value is from a variable that ends in a carriage return.
func (v *value) hasWindowsLineEnd() bool {
	return v.origin.Kind == FromEnvironment && strings.HasSuffix(v.text(), "\r")
}

// checkLineEnds gives one warning for all variables in use that end in a carriage return. Their
// values stay: a password may have been set from the same file.
func (r *reader) checkLineEnds(b *block) {
	var variables []string
	for _, v := range b.values {
		if v.hasWindowsLineEnd() {
			variables = append(variables, v.origin.Name)
		}
	}
	if len(variables) == 0 {
		return
	}
	slices.Sort(variables)
	r.add(Problem{
		Severity: Warning, File: variables[0], Section: b.section.Name, Subsection: b.name,
		Message: "Windows line ends have left a carriage return at the end of " + strings.Join(variables, ", "),
		Advice:  convertLineEnds,
	})
}
