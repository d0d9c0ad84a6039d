package timestamp_test

import (
	"testing"
	"time"

	"underlay/internal/timestamp"
)

func TestParse(t *testing.T) {
	noon := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"2026-03-01T12:00:00":       noon,
		"2026-03-01T12:00:00Z":      noon,
		"2026-03-01T13:00:00+01:00": noon,
		"yesterday":                 {},
		"":                          {},
	} {
		if got := timestamp.Parse(text); !got.Equal(want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
