package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
)

// upkeepLateLimit is the number of seconds after NotReady in which a single dead node may still get new connections.
const upkeepLateLimit = 45

// checkUpkeepTargets checks what must hold whatever the golden table says. old has the results of 0.9.0.
func checkUpkeepTargets(t *testing.T, row upkeepRow, got upkeepResult, old upkeepTable) {
	t.Helper()
	if row.local {
		// A write is not a loss, so only the other columns are compared.
		before := old.resultOf(t, row)
		if before.writes = got.writes; got.exceeds(before, upkeepLocalSlack) {
			t.Errorf("got %s; want no more than in 0.9.0: %s", got, old.resultOf(t, row))
		}
		return
	}
	if row.allNodes {
		return
	}
	if !row.operation.isFailure() {
		if got.lost > 0 {
			t.Errorf("lost %d new connections, want 0", got.lost)
		}
		// While a large cluster is cordoned, so many members are drained in turn that the pool deletes some.
		overflows := strings.HasPrefix(row.operation.name, "cordon-") && row.nodes == slices.Max(upkeepSizes)
		if got.cut > 0 && !row.ovn && !overflows {
			t.Errorf("the amphora cut %d open connections, want 0", got.cut)
		}
		return
	}
	unlimited := row
	unlimited.allNodes = row.hasLimit()
	if most := old.resultOf(t, unlimited).outage; got.outage > most {
		t.Errorf("got %d s without a living member, want at most the %d s of all nodes as members", got.outage, most)
	}
	if row.operation.kind == upkeepOneFailure && got.late > upkeepLateLimit {
		t.Errorf("the dead node got a connection %d s after it became NotReady, want at most %d s", got.late, upkeepLateLimit)
	}
}
