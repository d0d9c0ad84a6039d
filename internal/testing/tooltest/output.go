package tooltest

import (
	"strings"
	"testing"
)

// Unruly has all that output must not have.
var Unruly = "a\nforged\r\x1b[2J\u009b\u202e" + strings.Repeat("x ", 100_000)

// CheckOutput fails the test unless the output shows Unruly as one short line of text.
func CheckOutput(t *testing.T, what, got string) {
	t.Helper()
	hasControls := strings.ContainsAny(got, "\r\u009b\u202e") || strings.Contains(got, "\x1b[2J")
	oneLine := strings.Contains(got, "forged") && !strings.Contains(got, "\nforged")
	if len(got) > 10_000 || hasControls || !oneLine {
		t.Errorf("%s: got %d bytes: %.400q", what, len(got), got)
	}
}
