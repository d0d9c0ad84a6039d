package routes_test

import (
	"testing"
	"testing/synctest"
)

func TestPreview_WarningsApartFromProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		working, stray := w.serverWithPods(0, "10.42.0.0/24"), w.serverWithPods(1, "198.51.100.0/24")
		w.inherit(working)
		got, err := w.alone(working, stray).Preview(t.Context())
		if err != nil || len(got.Steps) > 0 {
			t.Fatalf("got steps %v, %v; want none", got.Steps, err)
		}
		if len(got.Warnings) != 1 || got.Warnings[0].Node != working.Name {
			t.Errorf("got warnings %v, want one for %s", got.Warnings, working.Name)
		}
		if len(got.Problems) != 1 || got.Problems[0].Node != stray.Name {
			t.Errorf("got problems %v, want one for %s", got.Problems, stray.Name)
		}
	})
}
