package cloud_test

import (
	"testing"
	"time"

	"underlay/internal/cloud"
)

func TestParseTime(t *testing.T) {
	noon := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"2026-03-01T12:00:00":       noon,
		"2026-03-01T12:00:00Z":      noon,
		"2026-03-01T13:00:00+01:00": noon,
		"yesterday":                 {},
		"":                          {},
	} {
		if got := cloud.ParseTime(text); !got.Equal(want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
