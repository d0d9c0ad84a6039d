package loadbalancer_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestUpkeep_Summary checks that the manual shows the recorded results. -update rewrites its table.
func TestUpkeep_Summary(t *testing.T) {
	const page = "../../docs/developing/performance.md"
	const begin, end = "<!-- figures: TestUpkeep_Summary -->\n\n", "\n<!-- end of figures -->"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), begin)
	got, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no table after %q", page, begin)
	}
	want := summarizeUpkeep(t, readUpkeepTable(t, upkeepGolden), readUpkeepTable(t, upkeepBaseline))
	if *updateUpkeep {
		if err := os.WriteFile(page, []byte(before+begin+want+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s is outdated; run with -update (-want +got):\n%s", page, diff)
	}
}

// summarizeUpkeep returns a Markdown table for the policy Cluster with the default limit.
func summarizeUpkeep(t *testing.T, current, old upkeepTable) string {
	lost := func(r upkeepResult) int { return r.lost }
	columns := []struct {
		title   string
		selects func(upkeepRow) bool
		value   func(upkeepResult) int
	}{
		{"Lost, 3 nodes", func(r upkeepRow) bool { return !r.monitor && r.nodes == 3 }, lost},
		{"30 nodes", func(r upkeepRow) bool { return !r.monitor && r.nodes == 30 }, lost},
		{"200 nodes", func(r upkeepRow) bool { return !r.monitor && r.nodes == 200 }, lost},
		{"Lost with a monitor", func(r upkeepRow) bool { return r.monitor }, lost},
		{"Outage, s", func(upkeepRow) bool { return true }, func(r upkeepResult) int { return r.outage }},
		{"Cut, `amphora`", func(r upkeepRow) bool { return !r.ovn }, func(r upkeepResult) int { return r.cut }},
		{"Cut, `ovn`", func(r upkeepRow) bool { return r.ovn }, func(r upkeepResult) int { return r.cut }},
	}
	var text strings.Builder
	text.WriteString("| Operation |")
	for _, column := range columns {
		fmt.Fprintf(&text, " %s |", column.title)
	}
	fmt.Fprintf(&text, "\n|---|%s\n", strings.Repeat("--:|", len(columns)))
	rows := upkeepRows(upkeepSizes...)
	for i, operation := range upkeepOperations {
		fmt.Fprintf(&text, "| `%s` |", operation.name)
		for _, column := range columns {
			now, before := 0, 0
			for _, row := range rows {
				if row.operation == &upkeepOperations[i] && !row.local && !row.allNodes && column.selects(row) {
					now, before = max(now, column.value(current.resultOf(t, row))), max(before, column.value(old.resultOf(t, row)))
				}
			}
			if fmt.Fprintf(&text, " %d", now); before != now {
				fmt.Fprintf(&text, " (%d)", before)
			}
			text.WriteString(" |")
		}
		text.WriteString("\n")
	}
	return text.String()
}
