package block_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// TestZone_LabelRoundTrip: each name becomes a legal label, from which it is found again.
func TestZone_LabelRoundTrip(t *testing.T) {
	names := []string{"nova", "az-1", "Failure domain 2", "zürich", "dc1:rack2", "東京", "大阪"}
	for _, name := range names {
		segment := cloud.VolumeZoneValue(name)
		if problems := validation.IsValidLabelValue(segment); segment == "" || len(problems) > 0 {
			t.Errorf("%s: the segment %q: %v", name, segment, problems)
		}
		if got := block.ZoneOf(segment, names); got != name {
			t.Errorf("%s: found %q by %q", name, got, segment)
		}
	}
	if got := block.ZoneOf("elsewhere", names); got != "" {
		t.Errorf("found %q for a zone that is not there", got)
	}
}
