// Package fixtest checks the fixes that the operator's tool prints.
package fixtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"underlay/internal/text"
)

// placeholder matches a word in capitals, such as GROUP or CLUSTER_CIDR.
var placeholder = regexp.MustCompile(`^[A-Z][A-Z_]{3,}$`)

// RunsAsPrinted fails the test if a command has a placeholder. Only a comment may ask the user for a value.
func RunsAsPrinted[Line ~string](t testing.TB, fix []Line) {
	t.Helper()
	for _, line := range fix {
		command, _, _ := strings.Cut(string(line), "#")
		if slices.ContainsFunc(text.Command(command).Words(), placeholder.MatchString) {
			t.Errorf("this command has a placeholder: %s", line)
		}
	}
}
