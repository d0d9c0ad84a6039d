package backoff_test

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/backoff"
)

func TestJitter_SeededByClock(t *testing.T) {
	drawAfter := func(delay time.Duration) (drawn [3]time.Duration) {
		synctest.Test(t, func(*testing.T) {
			time.Sleep(delay)
			var jitter backoff.Jitter
			for i := range drawn {
				drawn[i] = jitter.Below(time.Minute)
			}
		})
		return drawn
	}
	first := drawAfter(0)
	if again := drawAfter(0); again != first {
		t.Errorf("got %v, and %v in the next run", first, again)
	}
	if later := drawAfter(time.Nanosecond); later[0] == first[0] || first[0] == first[1] {
		t.Errorf("got %v, and %v a moment later, want different durations", first, later)
	}
}

func TestJitter_Ceiling(t *testing.T) {
	var jitter backoff.Jitter
	seen := map[time.Duration]bool{}
	for range 1000 {
		pause := jitter.Below(time.Second)
		if pause < 0 || pause >= time.Second {
			t.Fatalf("got %v, want less than a second", pause)
		}
		seen[pause] = true
	}
	if len(seen) < 500 {
		t.Errorf("got %d different pauses of 1000, want chance", len(seen))
	}
}
