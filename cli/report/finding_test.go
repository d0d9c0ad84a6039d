package report_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/internal/text"
)

func TestPage_Findings(t *testing.T) {
	long := finding.Finding{Check: "route", State: "broken", Evidence: []string{"none"}, Cause: "It was removed."}
	for i := range 14 {
		long.Affects = append(long.Affects, fmt.Sprint("n", i))
		long.Fix = append(long.Fix, text.Commandf("add %s", i))
	}
	var out bytes.Buffer
	(&report.Page{}).Findings(&out, []finding.Finding{long, {Check: "router", Evidence: []string{"not checked"}}})
	for _, want := range []string{
		"\n1. route (broken): none\n   Affects: n0, n1, n2, n3, n4, n5 and 8 more\n   Cause: It was removed.\n   Fix:\n     add 0\n",
		"     add 11\n     # use --output json to see 2 more lines\n\n2. router: not checked\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

func TestFindings_KeepRepairsWhole(t *testing.T) {
	repair := []text.Command{"# cost: all traffic stops", "drain", "disable", "sleep 20", "enable"}
	var out strings.Builder
	(&report.Page{}).Findings(&out, []finding.Finding{{Check: "router", State: "broken", Fix: slices.Repeat(repair, 4)}})
	if want := "enable\n     # use --output json to see 5 more lines\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("no %q at the end of\n%s", want, &out)
	}
}

func TestFindings_UseLabels(t *testing.T) {
	var out strings.Builder
	(&report.Page{}).Findings(&out, []finding.Finding{{Check: "claim", State: "broken", Evidence: []string{"data does not exist"}}})
	if want := "\n1. PVC (broken): data does not exist\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
