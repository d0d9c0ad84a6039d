package csimetrics

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"
)

func TestFailures(t *testing.T) {
	Register()
	expect := func(when string, want int) {
		families, err := legacyregistry.DefaultGatherer.Gather()
		got := 0
		for _, family := range families {
			if family.GetName() == table.failures.Name {
				got = len(family.GetMetric())
			}
		}
		if err != nil || got != want {
			t.Errorf("%s: got %d series, %v, want %d", when, got, err, want)
		}
	}
	synctest.Test(t, func(*testing.T) {
		var f Failures
		f.Set("finish a", "CreateSnapshot", "a", true)
		f.Set("take a", "CreateSnapshot", "a", false)
		expect("after the success of another operation on the object", 1)
		time.Sleep(abandonedAfter + time.Second)
		f.Set("delete b", "DeleteVolume", "b", true)
		expect("after one operation was abandoned and another failed", 1)
		f.Set("delete b", "DeleteVolume", "no known object", false)
		expect("after a success", 0)
	})
}
