package report_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/text"
	"underlay/internal/tool/report"
)

func TestFindings_EachCauseOnce(t *testing.T) {
	var found report.Findings
	for _, node := range []string{"a", "b", "b", "c", "d"} {
		at := found.Add("stopped", report.Finding{
			Check: "server", State: "broken", Cause: "It has\nstopped.", Evidence: []string{node + " is off"}, Affects: []string{node},
			Fix: []text.Command{"# start them:", text.Commandf("start %s", node), "check"},
		})
		if at != 0 {
			t.Errorf("got place %d for %s, want 0", at, node)
		}
	}
	if at := found.Add("other", report.Finding{Check: "router", State: "unknown"}); at != 1 {
		t.Errorf("got place %d for another cause, want 1", at)
	}
	want := []report.Finding{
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

func TestPage_Findings(t *testing.T) {
	long := report.Finding{Check: "route", State: "broken", Evidence: []string{"none"}, Cause: "It was removed."}
	for i := range 14 {
		long.Affects = append(long.Affects, fmt.Sprint("n", i))
		long.Fix = append(long.Fix, text.Commandf("add %s", i))
	}
	var out bytes.Buffer
	(&report.Page{}).Findings(&out, []report.Finding{long, {Check: "router", Evidence: []string{"not checked"}}})
	for _, want := range []string{
		"\n1. broken at route: none\n   Affects: n0, n1, n2, n3, n4, n5 and 8 more\n   Cause: It was removed.\n   Fix:\n     add 0\n",
		"     add 11\n     # --output json has 2 more lines\n\n2. router: not checked\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
