package retry_test

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/loadbalancer/retry"
)

func TestAdoptions_OneAtATime(t *testing.T) {
	var a retry.Adoptions
	if !a.Begin("web", "1") || a.Begin("api", "2") {
		t.Fatal("want the turn for the first Service alone")
	}
	if next := a.End(); next != "api" || !a.Begin("api", "2") {
		t.Fatalf("got %q as the next, want the turn for api", next)
	}
	if next := a.End(); next != "" {
		t.Errorf("got %q as the next, want none", next)
	}
}

func TestAdoptions_Pause(t *testing.T) {
	for name, end := range map[string]func(*retry.Adoptions){
		"the suspect is ACTIVE": func(a *retry.Adoptions) { a.Resume("1") },
		"time passes":           func(*retry.Adoptions) { time.Sleep(time.Hour) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var a retry.Adoptions
			a.Pause("1")
			a.Resume("2")
			if a.Begin("api", "2") {
				t.Fatal("got a turn during the pause")
			}
			end(&a)
			if !a.Begin("api", "2") {
				t.Errorf("%s: got no turn", name)
			}
		})
	}
}
