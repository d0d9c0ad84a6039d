package app_test

import (
	"os"
	"testing"

	"underlay/internal/testing/kubetest"
)

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	os.Exit(m.Run())
}
