package finding_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/cli/finding"
	"underlay/internal/text"
)

func TestSet_EachCauseOnce(t *testing.T) {
	var found finding.Set
	for _, node := range []string{"a", "b", "b", "c", "d"} {
		at := found.Add("stopped", finding.Finding{
			Check: "server", State: "broken", Cause: "It has\nstopped.", Evidence: []string{node + " is off"}, Affects: []string{node},
			Fix: []text.Command{"# start them:", text.Commandf("start %s", node), "check"},
		})
		if at != 0 {
			t.Errorf("got place %d for %s, want 0", at, node)
		}
	}
	if at := found.Add("other", finding.Finding{Check: "router", State: "unknown"}); at != 1 {
		t.Errorf("got place %d for another cause, want 1", at)
	}
	want := []finding.Finding{
		{
			Check: "server", State: "broken", Cause: text.Message("It has\nstopped."), Evidence: []string{"a is off", "b is off", "c is off"},
			Affects: []string{"a", "b", "c", "d"}, Fix: []text.Command{"# start them:", "start a", "start b", "start c", "start d", "check"},
		},
		{Check: "router", State: "unknown", Evidence: []string{}, Affects: []string{}, Fix: []text.Command{}},
	}
	if diff := cmp.Diff(want, found.All()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
