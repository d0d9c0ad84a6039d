package cloud_test

import (
	"os"
	"strings"
	"testing"

	"underlay/internal/cloud"
)

func TestIsHostDown(t *testing.T) {
	for status, want := range map[string]bool{"": false, "UP": false, "MAINTENANCE": false, "UNKNOWN": true, "DOWN": true} {
		if got := cloud.IsHostDown(status); got != want {
			t.Errorf("%q: got %t, want %t", status, got, want)
		}
	}
}

func TestHypervisorAdvice_SameInManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/how-to/troubleshoot-volumes.md")
	if err != nil {
		t.Fatal(err)
	}
	manual := strings.ToLower(strings.Join(strings.Fields(string(page)), " "))
	for clause := range strings.SplitSeq(cloud.HypervisorAdvice, "; ") {
		if !strings.Contains(strings.ReplaceAll(manual, "`shutoff`", "shutoff"), strings.ToLower(clause)) {
			t.Errorf("the manual does not say %q", clause)
		}
	}
}
