package loadbalancer_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

var upkeepSizes = []int{3, 30, 200}

// upkeepRow is one operation on one kind of cluster and Service.
type upkeepRow struct {
	operation                     *upkeepOperation
	nodes                         int
	ovn, local, monitor, allNodes bool
}

// hasLimit reports whether the default limit of members makes a difference. It does not apply to the policy Local, and
// the smallest cluster does not reach it.
func (r upkeepRow) hasLimit() bool { return !r.local && r.nodes > upkeepSizes[0] }

// upkeepRows returns the rows for these cluster sizes.
func upkeepRows(sizes ...int) (rows []upkeepRow) {
	for i := range upkeepOperations {
		for _, nodes := range sizes {
			for bits := range 16 {
				row := upkeepRow{
					operation: &upkeepOperations[i], nodes: nodes,
					local: bits&8 != 0, ovn: bits&4 != 0, monitor: bits&2 != 0, allNodes: bits&1 != 0,
				}
				if !row.allNodes || row.hasLimit() {
					rows = append(rows, row)
				}
			}
		}
	}
	return rows
}

func (r upkeepRow) provider() string {
	if r.ovn {
		return "ovn"
	}
	return "amphora"
}

// String returns the name of the row's subtest.
func (r upkeepRow) String() string {
	policy, checks, members := "Cluster", "unchecked", "default"
	if r.local {
		policy = "Local"
	}
	if r.monitor {
		checks = "monitor"
	}
	if r.allNodes {
		members = "all"
	}
	return strings.Join([]string{r.operation.name, strconv.Itoa(r.nodes), r.provider(), policy, checks, members}, "/")
}

// upkeepResult has the columns that upkeepHeader explains.
type upkeepResult struct{ lost, cut, outage, late, writes int }

const upkeepHeader = `# A row is operation/nodes/provider/externalTrafficPolicy/health checks/limit of members.
#
# lost    new connections that failed, of ten a second
# cut     open connections that ended although their node could have kept them, of one through each member
# outage  seconds in which no new connection succeeded
# late    seconds from NotReady to the last new connection to a dead node
# writes  writes to Octavia
`

func (r upkeepResult) String() string {
	return fmt.Sprintf("lost %d, cut %d, outage %d, late %d, writes %d", r.lost, r.cut, r.outage, r.late, r.writes)
}

// The order of goroutines and the phase of periodic checks can shift a write by a second or two, or combine writes.
var (
	// upkeepGoldenSlack allows for that in any row. When many Nodes are deleted at once, ovn removes them in varying groups.
	upkeepGoldenSlack = upkeepResult{lost: 20, cut: 1, outage: 2, late: 2, writes: 4}
	// upkeepLocalSlack allows for it in the rows with the policy Local, which vary less.
	upkeepLocalSlack = upkeepResult{lost: 5, cut: 1, outage: 2, late: 2}
)

// exceeds reports whether a column is larger than in another result by more than its slack. Any difference from zero counts.
func (r upkeepResult) exceeds(other, slack upkeepResult) bool {
	larger := func(a, b, slack int) bool { return a > b && (b == 0 || a > b+slack) }
	return larger(r.lost, other.lost, slack.lost) || larger(r.cut, other.cut, slack.cut) ||
		larger(r.outage, other.outage, slack.outage) || larger(r.late, other.late, slack.late) ||
		larger(r.writes, other.writes, slack.writes)
}

// upkeepTable has the results by the names of their rows.
type upkeepTable map[string]upkeepResult

func readUpkeepTable(t *testing.T, path string) upkeepTable {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	table := upkeepTable{}
	for line := range strings.Lines(string(text)) {
		if line == "\n" || strings.HasPrefix(line, "#") {
			continue
		}
		var name string
		var r upkeepResult
		if _, err := fmt.Sscan(line, &name, &r.lost, &r.cut, &r.outage, &r.late, &r.writes); err != nil {
			t.Fatalf("%s: read %q: %v", path, line, err)
		}
		table[name] = r
	}
	return table
}

func (table upkeepTable) resultOf(t *testing.T, row upkeepRow) upkeepResult {
	t.Helper()
	result, found := table[row.String()]
	if !found {
		t.Errorf("no result is recorded for %s", row)
	}
	return result
}

func (table upkeepTable) write(t *testing.T, path string) {
	t.Helper()
	const format = "%-58v %6v %4v %6v %5v %6v\n"
	var text strings.Builder
	text.WriteString(upkeepHeader)
	var last *upkeepOperation
	for _, row := range upkeepRows(upkeepSizes...) {
		r, found := table[row.String()]
		if !found {
			continue
		}
		if row.operation != last {
			fmt.Fprintf(&text, "\n"+format, "#", "lost", "cut", "outage", "late", "writes")
			last = row.operation
		}
		fmt.Fprintf(&text, format, row, r.lost, r.cut, r.outage, r.late, r.writes)
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}
