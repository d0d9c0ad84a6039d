package step_test

import (
	"testing"
	"time"

	"underlay/internal/step"
)

func TestCount(t *testing.T) {
	for n, want := range map[int]string{0: "0 routes", 1: "1 route", 2: "2 routes"} {
		if got := step.Count(n, "route"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIs(t *testing.T) {
	if !step.Is[time.Month](time.May) || step.Is[time.Weekday](time.May) || step.Is[time.Month](nil) {
		t.Error("only a value of the type is one")
	}
}
