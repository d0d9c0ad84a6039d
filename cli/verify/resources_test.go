package verify

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"
)

func TestFit_MeetsEveryCondition(t *testing.T) {
	if _, fits := (namespaceLimits{quotas: []v1.ResourceQuota{*quota("requests.cpu=20 limits.cpu=20", "")}}).fit(2); !fits {
		t.Fatal("two probes do not fit into 20 processors")
	}
	rapid.Check(t, func(t *rapid.T) {
		pods := rapid.Int64Range(1, 20).Draw(t, "pods")
		// rapid prefers small numbers, with which nothing fits. So the bounds count down from the top.
		least := rapid.Int64Range(0, 700).Draw(t, "min")
		most := 2000 - rapid.Int64Range(0, 1999).Draw(t, "below max")
		requests := 20000 - rapid.Int64Range(0, 20000).Draw(t, "below requests")
		limits := 20000 - rapid.Int64Range(0, 20000).Draw(t, "below limits")
		ratio := rapid.Int64Range(1, 10).Draw(t, "ratio")
		cpu := func(milli int64) v1.ResourceList { return amounts(fmt.Sprintf("cpu=%dm", milli)) }
		l := namespaceLimits{
			limitRanges: []v1.LimitRange{*limitRange(v1.LimitRangeItem{Min: cpu(least), Max: cpu(most), MaxLimitRequestRatio: cpu(1000 * ratio)})},
			quotas:      []v1.ResourceQuota{*quota(fmt.Sprintf("requests.cpu=%dm limits.cpu=%dm", requests, limits), "")},
		}
		admitted := func(request, limit int64) bool {
			inRange := least <= request && request <= limit && limit <= most
			inQuota := pods*request <= requests && pods*limit <= limits
			return inRange && inQuota && limit <= ratio*request
		}
		desired, fits := l.fit(pods)
		smallest := max(least, probeResourceNeeds[0].minLimit)
		switch {
		case fits && !admitted(desired.Requests.Cpu().MilliValue(), desired.Limits.Cpu().MilliValue()):
			t.Fatalf("%v is refused", desired)
		case !fits && admitted(max(least, (smallest+ratio-1)/ratio), smallest):
			t.Fatal("nothing was found, although the smallest probe is admitted")
		}
	})
}
