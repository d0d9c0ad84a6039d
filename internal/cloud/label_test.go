package cloud_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"

	"underlay/internal/cloud"
	_ "underlay/internal/testing/seeded"
)

func TestLabelValue(t *testing.T) {
	tests := map[string]string{
		"m1.large":                      "m1.large",
		"m1 large (GPU)":                "m1-large-GPU",
		"_x_":                           "x",
		"größe":                         "gr-e",
		"":                              "",
		"---":                           "",
		"ü":                             "",
		strings.Repeat("a", 70):         strings.Repeat("a", 63),
		strings.Repeat("a", 62) + " b":  strings.Repeat("a", 62),
		"  " + strings.Repeat("b", 63):  strings.Repeat("b", 63),
		"nova":                          "nova",
		"g1.small-40GB_ssd":             "g1.small-40GB_ssd",
		"flavor/with:every#kind&of=sin": "flavor-with-every-kind-of-sin",
	}
	for name, want := range tests {
		if got := cloud.LabelValue(name); got != want {
			t.Errorf("Value(%q) = %q, want %q", name, got, want)
		}
	}
}

// TestLabelValue_ValidLabel asks Kubernetes itself.
func TestLabelValue_ValidLabel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.String().Draw(t, "name")
		got := cloud.LabelValue(name)
		if problems := validation.IsValidLabelValue(got); len(problems) > 0 {
			t.Fatalf("Value(%q) = %q: %v", name, got, problems)
		}
		if len(validation.IsValidLabelValue(name)) == 0 && got != name {
			t.Fatalf("Value(%q) = %q changes a legal value", name, got)
		}
	})
}

func TestVolumeZoneValue(t *testing.T) {
	for zone, want := range map[string]string{"": "", "az-1": "az-1", "Zone 1": "Zone-1"} {
		if got := cloud.VolumeZoneValue(zone); got != want {
			t.Errorf("%q: got %q, want %q", zone, got, want)
		}
	}
	if a, b := cloud.VolumeZoneValue("東京"), cloud.VolumeZoneValue("大阪"); a == "" || a == b {
		t.Errorf("got %q and %q for two zones without valid characters", a, b)
	}
}
