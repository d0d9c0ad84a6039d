package skip

import (
	"flag"
	"os"
	"strings"
	"testing"
)

func TestLab_OnlyOnRequest(t *testing.T) {
	const runs, unit, quick = "runs", "skip: a lab: run make test-unit", "skip: a lab: run make test"
	run := flag.Lookup("test.run").Value
	defer run.Set(run.String())
	t.Setenv("CI", "true")
	for _, test := range []struct{ labs, cloud, run, wantLab, wantDemo string }{
		{"", "", "", unit, quick},
		{"all", "", "", runs, runs},
		{"", "http://127.0.0.1/v3", "", runs, runs},
		{"", "", "TestOne", runs, runs},
		{"", "", "^$", unit, quick},
		{"", "", ".", unit, quick},
		{"demo", "", "TestOne", unit, runs},
	} {
		t.Setenv(LabsVariable, test.labs)
		t.Setenv("UNDERLAY_OPENSTACK", test.cloud)
		run.Set(test.run)
		lab, demo := recorder{TB: t, result: runs}, recorder{TB: t, result: runs}
		Lab(&lab)
		DemoLab(&demo)
		if lab.result != test.wantLab || demo.result != test.wantDemo {
			t.Errorf("%+v: got %q and %q", test, lab.result, demo.result)
		}
	}
}

func TestTargets_Exist(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	for folder, want := range targets {
		if _, err := os.Stat("../../../" + folder); err != nil {
			t.Error(err)
		}
		if got := targetOf("/src/" + folder + "/below"); got != want {
			t.Errorf("below %s: got %s, want %s", folder, got, want)
		}
		for name := range strings.FieldsSeq(want) {
			if !strings.Contains(string(makefile), "\n"+name+":") {
				t.Errorf("the Makefile has no %s", name)
			}
		}
	}
}
