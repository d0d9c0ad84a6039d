//go:build linux

package device_test

import (
	"os"
	"testing"

	"underlay/internal/testing/disk"
)

func TestMain(m *testing.M) {
	disk.Isolate()
	os.Exit(m.Run())
}
