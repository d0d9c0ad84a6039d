package advice_test

import (
	"slices"
	"strings"
	"testing"

	"underlay/internal/advice"
	"underlay/internal/text"
)

var reboot = advice.NewRepair("drain node a and reboot its server", "openstack server reboot --hard a", "the node's pods restart", "docs/how-to/manage-nodes.md").
	Requires("kubectl drain a").FollowedBy("# wait until the node is Ready", "kubectl uncordon a")

func TestRepair_InWordsUnlessNeeded(t *testing.T) {
	const words, see = "drain node a and reboot its server", "see docs/how-to/manage-nodes.md"
	for target, lead := range map[advice.Target]string{
		{}:                            "to repair it manually, ",
		{RepairedAutomatically: true}: "to repair it without waiting for Underlay, ",
		{Fails: true, RepairedAutomatically: true}: "to repair it without waiting for Underlay, ",
	} {
		want := []text.Command{text.Command("# " + lead + words), "# as a result, the node's pods restart", "# " + see}
		if got := reboot.Lines(target); !slices.Equal(got, want) {
			t.Errorf("%+v: got the lines %q", target, got)
		}
		if got := reboot.Clause(target); got != lead+words+"; "+see {
			t.Errorf("%+v: got the clause %q", target, got)
		}
	}
}

func TestRepair_ShownWithCostAndSteps(t *testing.T) {
	failing := advice.Target{Fails: true}
	lines := []text.Command{
		"# cost: the node's pods restart", "kubectl drain a", "openstack server reboot --hard a", "# wait until the node is Ready", "kubectl uncordon a",
	}
	if got := reboot.Lines(failing); !slices.Equal(got, lines) {
		t.Errorf("got %q, want %q", got, lines)
	}
	const clause = "run `kubectl drain a`, then `openstack server reboot --hard a`, wait until the node is Ready, run `kubectl uncordon a` " +
		"(cost: the node's pods restart)"
	if got := reboot.Clause(failing); got != clause {
		t.Errorf("got %q, want %q", got, clause)
	}
}

func TestRepair_CostStaysAComment(t *testing.T) {
	repair := advice.NewRepair("delete node a", "kubectl delete node a", "node a\nrm b", "docs/how-to/manage-nodes.md")
	if got := repair.Lines(advice.Target{Fails: true})[0]; strings.Contains(string(got), "\n") {
		t.Errorf("got %q, want one line", got)
	}
}

func TestIsCost_OnlyFirstLineOfShownRepair(t *testing.T) {
	for i, line := range slices.Concat(reboot.Lines(advice.Target{Fails: true}), reboot.Lines(advice.Target{})) {
		if got := advice.IsCost(line); got != (i == 0) {
			t.Errorf("%q: got %t", line, got)
		}
	}
}
