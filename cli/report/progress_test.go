package report_test

import (
	"bytes"
	"testing"

	"underlay/cli/report"
)

func TestProgress_OnlyOnTerminal(t *testing.T) {
	for width, want := range map[int]string{0: "", 80: "Reading...\rReading: 0 %\rReading: 50 %\r             \r"} {
		var out bytes.Buffer
		progress := (&report.Page{Width: width}).Progress(&out, "Reading")
		for _, done := range []int{1, 2, 500} {
			progress.Set(done, 1000)
		}
		progress.Clear()
		if out.String() != want {
			t.Errorf("width %d: got %q, want %q", width, &out, want)
		}
	}
}
