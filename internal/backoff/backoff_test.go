package backoff_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/backoff"
)

var errFull = errors.New("full")

func TestBackoff_DoublesToLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k backoff.Keyed[string]
		var waits []time.Duration
		began := time.Now()
		for range 4 {
			e := k.Fail("a", errFull, time.Minute, 3*time.Minute)
			if !e.First.Equal(began) || !errors.Is(k.Active("a"), errFull) || k.Active("b") != nil {
				t.Errorf("first failure at %s, errors %v and %v", e.First, k.Active("a"), k.Active("b"))
			}
			waits = append(waits, e.Wait())
			time.Sleep(e.Wait())
			if err := k.Active("a"); err != nil {
				t.Errorf("after the delay: %v", err)
			}
		}
		if want := []time.Duration{time.Minute, 2 * time.Minute, 3 * time.Minute, 3 * time.Minute}; !slices.Equal(waits, want) {
			t.Errorf("got %v, want %v", waits, want)
		}
	})
}

func TestBackoff_ForgetsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k backoff.Keyed[int]
		k.Fail(1, errFull, time.Minute, time.Hour)
		k.Fail(1, errFull, time.Minute, time.Hour)
		k.Reset(1)
		if err := k.Active(1); err != nil {
			t.Errorf("after a reset: %v", err)
		}
		for range 2 {
			if e := k.Fail(1, errFull, time.Minute, time.Hour); e.Count != 1 || e.Wait() != time.Minute {
				t.Errorf("got failure %d with a wait of %s, want a first one", e.Count, e.Wait())
			}
			time.Sleep(time.Minute + time.Hour + 1)
		}
	})
}
