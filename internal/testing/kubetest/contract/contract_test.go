package contract_test

import (
	"testing"
	"testing/synctest"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/kubetest/contract"
)

func TestKubernetesContract_Fake(t *testing.T) {
	for name, run := range contract.Cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(contract.New(t, kubetest.NewAPI())) })
		})
	}
}
