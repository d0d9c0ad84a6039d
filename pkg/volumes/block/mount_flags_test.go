package block_test

import (
	"slices"
	"testing"

	"underlay/pkg/volumes/block"
)

func TestMaskMountFlags(t *testing.T) {
	flags := []string{"noatime", "password=a=b", "context="}
	if got, want := block.MaskMountFlags(flags), []string{"noatime", "password=***", "context=***"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if flags[1] != "password=a=b" {
		t.Errorf("the options for mount were changed: %q", flags)
	}
}
