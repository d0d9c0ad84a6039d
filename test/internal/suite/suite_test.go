package suite

import "testing"

func TestOutcome_States(t *testing.T) {
	for name, test := range map[string]struct {
		leaf, state, message, wantSkipped string
		wantErr                           bool
	}{
		"passed":              {leaf: "works", state: "passed"},
		"skipped by itself":   {leaf: "works", state: "skipped", message: "one zone", wantSkipped: "one zone"},
		"missed by the focus": {leaf: "works", state: "skipped", wantErr: true},
		"timed out":           {leaf: "works", state: "timedout", message: "late", wantErr: true},
		"another case passed": {leaf: "works twice", state: "passed", wantErr: true},
	} {
		reported := spec{ContainerHierarchyTexts: []string{"volume", ""}, LeafNodeText: test.leaf, State: test.state}
		reported.Failure.Message = test.message
		if got, err := outcome([]spec{reported}, "volume works"); got != test.wantSkipped || (err != nil) != test.wantErr {
			t.Errorf("%s: got %q and %v, want %q and an error: %t", name, got, err, test.wantSkipped, test.wantErr)
		}
	}
}
