//go:build linux

package block_test

import (
	"os"
	"testing"

	"underlay/internal/testing/disk"
)

func TestMain(m *testing.M) {
	disk.Isolate()
	os.Exit(m.Run())
}
