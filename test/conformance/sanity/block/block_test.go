//go:build linux

package block_test

import (
	"testing"

	"underlay/test/conformance/sanity"
)

func TestSanity(t *testing.T) { sanity.Run(t, "block") }
