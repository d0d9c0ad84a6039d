package app

import "testing"

func TestVersion_SameAsFlag(t *testing.T) {
	_, want := run(t, "--version")
	if code, got := run(t, "version"); code != 0 || got != want {
		t.Errorf("got exit code %d and %q, want %q", code, got, want)
	}
}
