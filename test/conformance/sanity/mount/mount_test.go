//go:build linux

package mount_test

import (
	"testing"

	"underlay/test/conformance/sanity"
)

func TestSanity(t *testing.T) { sanity.Run(t, "mount") }
