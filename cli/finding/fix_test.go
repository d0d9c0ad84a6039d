package finding_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/cli/finding"
	"underlay/internal/advice"
	"underlay/internal/text"
)

func TestMergedFix_RepairsStayInOnePiece(t *testing.T) {
	type lines = []text.Command
	fails := advice.Target{Fails: true}
	reboot := func(node text.Command) lines {
		return advice.NewRepair("repair it", "reboot "+node, "its pods restart", "manual").Requires("disable router").FollowedBy("enable router").Lines(fails)
	}
	remove := advice.NewRepair("repair it", "delete a", "data is lost", "manual")
	for name, tt := range map[string]struct {
		fixes []lines
		want  lines
	}{
		"the same repair twice":         {[]lines{reboot("a"), reboot("a")}, reboot("a")},
		"repairs with common steps":     {[]lines{reboot("a"), reboot("b")}, slices.Concat(reboot("a"), reboot("b"))},
		"two repairs in one fix":        {[]lines{slices.Concat(reboot("a"), reboot("b")), reboot("b")}, slices.Concat(reboot("a"), reboot("b"))},
		"another cost in between":       {[]lines{reboot("a"), remove.Lines(fails), reboot("b")}, slices.Concat(reboot("a"), remove.Lines(fails), reboot("b"))},
		"a step that another fix has":   {[]lines{{"enable router"}, reboot("a")}, slices.Concat(lines{"enable router"}, reboot("a"))},
		"a repair that is not shown":    {[]lines{reboot("a"), remove.Lines(advice.Target{})}, slices.Concat(remove.Lines(advice.Target{}), reboot("a"))},
		"empty and repeated plain line": {[]lines{{"show a", "", "show b", "show a"}}, lines{"show a", "show b"}},
		"a condition for each repair": {
			[]lines{slices.Concat(lines{"list", "# if a is off:"}, reboot("a")), slices.Concat(lines{"list", "# if b is off:"}, reboot("b"))},
			slices.Concat(lines{"list", "# if a is off:"}, reboot("a"), lines{"# if b is off:"}, reboot("b")),
		},
	} {
		t.Run(name, func(t *testing.T) {
			var found finding.Set
			for _, fix := range tt.fixes {
				found.Add("cause", finding.Finding{Fix: fix})
			}
			merged := found.All()[0].Fix
			if diff := cmp.Diff(tt.want, merged); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			var again finding.MergedFix
			again.Add(merged)
			if diff := cmp.Diff(merged, again.Lines()); diff != "" {
				t.Errorf("merged again (-want +got):\n%s", diff)
			}
		})
	}
}
