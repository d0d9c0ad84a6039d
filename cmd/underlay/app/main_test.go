package app_test

import (
	"os"
	"testing"

	"underlay/internal/testing/disk"
	"underlay/internal/testing/kubetest"
)

func TestMain(m *testing.M) {
	disk.Isolate()
	kubetest.HideKubeconfig()
	os.Exit(m.Run())
}
