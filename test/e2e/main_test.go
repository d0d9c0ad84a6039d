// Package e2e judges the product as a whole: its real binary between a real
// Kubernetes control plane and the simulated OpenStack, over real sockets.
// Every test has a world of its own, so all run in parallel.
package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// folder has the product's binary.
var folder string

// buildFlags has -race under go test -race; a world that ends looks for what it finds.
var buildFlags []string

func TestMain(m *testing.M) {
	flag.Parse()
	// These tests wait far more than they compute.
	err := flag.Set("test.parallel", "5")
	if err == nil {
		folder, err = os.MkdirTemp("", "underlay-e2e-")
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	if err := os.RemoveAll(folder); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// programs are built by the first test that needs them. make test has only the Kubernetes of the demo, without kubectl
// and kube-controller-manager: a test that needs one of these begins with skip.Lab.
var programs = sync.OnceValues(func() (built sandbox.Options, err error) {
	ctx, progress := context.Background(), kube.LogProgress(os.Stderr)
	if skip.LabsRun() {
		built.Binaries, err = kube.Build(ctx, progress)
	} else {
		built.Binaries, err = kube.BuildQuick(ctx, progress, kube.DemoPrograms...)
	}
	if err == nil {
		built.Controller, err = sandbox.BuildController(ctx, folder, buildFlags...)
	}
	return built, err
})
