package e2e

import (
	"testing"

	"underlay/internal/testing/kubetest/contract"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
)

// The real API server answers as the fake one on which the tests of packages run.
func TestKubernetesContract_Real(t *testing.T) {
	skip.Slow(t)
	w := newCluster(t, sandbox.Options{})
	for name, run := range contract.Cases {
		t.Run(name, func(t *testing.T) { run(contract.New(t, w.Client)) })
	}
}
