package instances

import (
	"strings"
	"testing"
)

// TestTablesAreComplete: the reference pages are made from these.
func TestTablesAreComplete(t *testing.T) {
	declared := map[string]bool{}
	for _, e := range Events {
		if declared[e.Reason] || e.Type == "" || e.Meaning == "" || e.Advice == "" {
			t.Errorf("event %+v is incomplete or declared twice", e)
		}
		declared[e.Reason] = true
	}
	for _, m := range Metrics() {
		if !strings.HasPrefix(m.Name, "underlay_node_") || m.Type == "" || m.Meaning == "" {
			t.Errorf("metric %+v is incomplete", m)
		}
	}
}

func TestSurvey(t *testing.T) {
	tests := []struct {
		known, missing, percent, missingButReady int
		want                                     bool
	}{
		{known: 100, missing: 25, percent: 25, want: false},
		{known: 100, missing: 26, percent: 25, want: true},
		{known: 5, missing: 3, percent: 25, want: false},
		{known: 5, missing: 4, percent: 25, want: true},
		{known: 100, missing: 100, percent: 0, want: false},
		{known: 100, missing: 100, percent: 100, want: false},
		{known: 0, missing: 1, percent: 25, want: false},
		{known: 3, missing: 3, percent: 25, want: false},
		{known: 3, missing: 3, percent: 25, missingButReady: 1, want: true},
		{known: 3, missing: 2, percent: 25, missingButReady: 1, want: false},
		{known: 3, missing: 3, percent: 0, missingButReady: 1, want: false},
	}
	for _, tt := range tests {
		s := serverCount{known: tt.known, missing: tt.missing, percent: tt.percent, missingButReady: tt.missingButReady}
		if got := s.blocksDeletion(); got != tt.want {
			t.Errorf("%+v held = %v, want %v", s, got, tt.want)
		}
	}
}
