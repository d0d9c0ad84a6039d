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

// exceeds reports whether a column is clearly larger than in another result. The order of goroutines and the phase of
// periodic checks can shift a write by a second or two, or combine two writes, so small differences do not count. Any
// difference from zero does.
func (r upkeepResult) exceeds(other upkeepResult) bool {
	larger := func(a, b, slack int) bool { return a > b && (b == 0 || a > b+slack) }
	return larger(r.lost, other.lost, 5) || larger(r.cut, other.cut, 1) || larger(r.outage, other.outage, 2) ||
		larger(r.late, other.late, 2) || larger(r.writes, other.writes, 1)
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
