package verify

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"
)

func TestFit_MeetsEveryCondition(t *testing.T) {
	fitted := 0
	rapid.Check(t, func(t *rapid.T) {
		pods := rapid.Int64Range(1, 20).Draw(t, "pods")
		least, most := rapid.Int64Range(0, 700).Draw(t, "min"), rapid.Int64Range(1, 2000).Draw(t, "max")
		requests, limits := rapid.Int64Range(0, 20000).Draw(t, "requests"), rapid.Int64Range(0, 20000).Draw(t, "limits")
		ratio := rapid.Int64Range(1, 10).Draw(t, "ratio")
		cpu := func(milli int64) v1.ResourceList { return amounts(fmt.Sprintf("cpu=%dm", milli)) }
		a := allowance{
			ranges: []v1.LimitRange{*limitRange(v1.LimitRangeItem{Min: cpu(least), Max: cpu(most), MaxLimitRequestRatio: cpu(1000 * ratio)})},
			quotas: []v1.ResourceQuota{*quota(fmt.Sprintf("requests.cpu=%dm limits.cpu=%dm", requests, limits), "")},
		}
		admitted := func(request, limit int64) bool {
			inRange := least <= request && request <= limit && limit <= most
			inQuota := pods*request <= requests && pods*limit <= limits
			return inRange && inQuota && limit <= ratio*request
		}
		wanted, fits := a.fit(pods)
		smallest := max(least, needs[0].least)
		switch {
		case fits && !admitted(wanted.Requests.Cpu().MilliValue(), wanted.Limits.Cpu().MilliValue()):
			t.Fatalf("%v is refused", wanted)
		case !fits && admitted(max(least, (smallest+ratio-1)/ratio), smallest):
			t.Fatal("nothing was found, although the smallest probe is admitted")
		case fits:
			fitted++
		}
	})
	if fitted == 0 {
		t.Error("nothing has fitted")
	}
}
