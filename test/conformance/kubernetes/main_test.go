//go:build linux

// Package kubernetes runs Kubernetes' own end-to-end suite against the product on real nodes.
// docs/developing/conformance.md lists the cases that are left out.
package kubernetes

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"

	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/lab"
	"underlay/test/internal/reexec"
	"underlay/test/internal/suite"
)

func TestMain(m *testing.M) {
	reexec.Dispatch(lab.Tasks())
	os.Exit(m.Run())
}

// built is what an enclosed test gets from the process outside, which has the network.
type built struct {
	Options lab.Options
	Program string
	Images  []string
}

// enclose builds the lab and the suite, lets prepare add to the options, and calls test in a new
// process, within the lab's namespaces.
func enclose(t *testing.T, prepare func(*testing.T, *lab.Options), test func(*testing.T, built)) {
	t.Helper()
	if message, inside := lab.Inside(); inside {
		var b built
		must(t, json.Unmarshal([]byte(message), &b))
		must(t, lab.SettleIn(t.Context(), b.Options))
		test(t, b)
		return
	}
	skip.Large(t)
	skip.Lab(t) // finding what is lacking starts processes and mounts
	skip.Lacking(t, "nodes", lacks(t)...)
	enclosure, err := lab.OpenEnclosure(fmt.Sprintf("-suite-%d", os.Getpid()))
	must(t, err)
	t.Cleanup(func() { must(t, enclosure.Close()) })
	b := build(t, enclosure.Dir)
	prepare(t, &b.Options)
	message, err := json.Marshal(b)
	must(t, err)
	_, cases, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err = enclosure.Run(ctx, string(message), slices.Concat(os.Args[1:], []string{"-test.run=^" + t.Name() + "$/" + cases}), nil)
	if ctx.Err() != nil {
		must(t, flag.Set("test.failfast", "true")) // an interrupt is meant for the remaining tests too
	}
	must(t, err)
}

func lacks(t *testing.T) []string {
	t.Helper()
	all := slices.Concat(lab.Lacks(t.Context()), lab.DriverLacks())
	for program, debian := range suite.Packages {
		if _, err := exec.LookPath(program); err != nil {
			all = append(all, fmt.Sprintf("the program %s (on Debian: apt-get install %s)", program, debian))
		}
	}
	return all
}

func build(t *testing.T, dir string) built {
	t.Helper()
	options, err := lab.Build(t.Context(), dir, "../../..", kube.LogProgress(os.Stderr))
	must(t, err)
	programs, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.E2E, kube.Agnhost)
	must(t, err)
	images, err := suite.BuildImages(t.Context(), dir, programs[kube.E2E], programs[kube.Agnhost])
	must(t, err)
	return built{Options: options, Program: programs[kube.E2E], Images: images}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
