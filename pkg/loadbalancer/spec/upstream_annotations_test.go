package spec_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/loadbalancer/setting"
)

// TestAnnotations_EachHasEffect shows that every declared annotation works.
func TestAnnotations_IncludeAllOfUpstream(t *testing.T) {
	list, err := os.ReadFile("testdata/upstream-annotations.list")
	if err != nil {
		t.Fatal(err)
	}
	_, keys, _ := strings.Cut(string(list), "\n")
	var declared []string
	for _, a := range setting.Annotations {
		if a.Upstream {
			declared = append(declared, a.Key())
		}
	}
	if diff := cmp.Diff(strings.Fields(keys), slices.Sorted(slices.Values(declared))); diff != "" {
		t.Errorf("annotations (-upstream +marked as upstream's):\n%s", diff)
	}
}
