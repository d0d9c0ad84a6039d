package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"underlay/sandbox/gocommand"
)

// The demo and the tests share their compiled packages with Kubernetes only if all have the same flags.
func TestMakefile_OptimizesWhatIsShipped(t *testing.T) {
	quick := gocommand.Variant + strings.TrimPrefix(gocommand.Quick, "-tags=grpcnotrace")
	const showFlags = `printf '%s\n' '#!/bin/sh' '[ $1 = list ] || echo flags: $GOFLAGS >&2' >path/go; `
	for targets, want := range map[string]string{
		"build image push release publish bench": gocommand.Variant,
		"demo build-demo test generate":          quick,
	} {
		for target := range strings.FieldsSeq(targets) {
			out, err := runHollow(t, showFlags+"make "+target)
			all, asWanted := strings.Count(out, "flags: "), strings.Count(out, "flags: "+want+"\n")
			if err != nil || all == 0 || asWanted != all {
				t.Errorf("make %s: got %v and\n%swant %s", target, err, out, want)
			}
		}
	}
}

func TestMakefile_TestPackages(t *testing.T) {
	out, err := runHollow(t, "make test PACKAGES=./pkg/routes")
	if err != nil || !strings.Contains(out, "-count=1 ./pkg/routes ") || !strings.Contains(out, "-N -l") || strings.Contains(out, "controlplane") {
		t.Errorf("got %v, want only the tests of pkg/routes, with the flags of the demo:\n%s", err, out)
	}
}

func TestMakefile_SlowTestsRunOnRequest(t *testing.T) {
	const showSlow = `printf '%s\n' '#!/bin/sh' 'echo "slow=$UNDERLAY_SLOW: $*" >&2' >path/go; `
	for command, want := range map[string]string{"make test PACKAGES=./pkg/routes": "slow=: tool", runCI: "slow=1: tool"} {
		if out, err := runHollow(t, showSlow+command); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: got %v and\n%swant %s", command, err, out, want)
		}
	}
}

func TestMakefile_ReleaseTests(t *testing.T) {
	const showLabs = `printf '%s\n' '#!/bin/sh' 'echo "$UNDERLAY_LABS: $*" >&2' >path/go; `
	for command, want := range map[string][]string{
		"make release-tests SHORT=1": {`all: test .* -timeout 90m ./test/install/upgrade`, `all: tool .* -race `},
		"make test-race SHORT=1":     {`demo: tool .* -race `},
	} {
		out, err := runHollow(t, showLabs+command)
		for _, pattern := range want {
			if err != nil || !regexp.MustCompile(pattern).MatchString(out) {
				t.Errorf("%s: got %v and\n%swant %s", command, err, out, pattern)
			}
		}
	}
}

func TestWorkflow_RunsRaceDetector(t *testing.T) {
	const command = "make test-short"
	if !strings.Contains(read(t, ".github/workflows/ci.yml"), command) {
		t.Errorf("ci.yml does not run %s", command)
	}
	out, err := runHollow(t, command)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{
		"-short -count=1 -race", "-run ^Test[A-N] ./pkg/loadbalancer", "-skip ^Test[A-N] ./pkg/loadbalancer", "controllers/service=-race=false",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}

func TestCI_RunsWhatMakeTestLeaves(t *testing.T) {
	out, err := runHollow(t, runCI)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{
		"./test/e2e ./sandbox/demo", "Lifecycle)_ ./pkg/loadbalancer", "test-disks: passed", "-short ./test/install/upgrade", "./hack/docs -check",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}
