package explain

import (
	"slices"
	"testing"

	"underlay/internal/advice"
	"underlay/internal/text"
)

func TestHop_RepairsKeepTheirSteps(t *testing.T) {
	repair := func(command text.Command) []text.Command {
		return advice.NewRepair("repair it", command, "traffic stops", "manual").Requires("disable").FollowedBy("enable").Lines(advice.Target{Fails: true})
	}
	want := slices.Concat(repair("reset a"), repair("reset b"))
	for name, h := range map[string]Hop{
		"in one hop":     broken(hopRouter, "", "cause", want...),
		"in merged hops": mergeWorst(broken(hopRouter, "", "cause", repair("reset a")...), broken(hopRouter, "", "cause", repair("reset b")...)),
	} {
		if got := commands(h.Fix); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
