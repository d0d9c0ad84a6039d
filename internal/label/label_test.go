package label_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"

	"underlay/internal/label"
	_ "underlay/internal/testing/seeded"
)

func TestValue(t *testing.T) {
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
		if got := label.Value(name); got != want {
			t.Errorf("Value(%q) = %q, want %q", name, got, want)
		}
	}
}

// TestValue_ValidLabel asks Kubernetes itself.
func TestValue_ValidLabel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.String().Draw(t, "name")
		got := label.Value(name)
		if problems := validation.IsValidLabelValue(got); len(problems) > 0 {
			t.Fatalf("Value(%q) = %q: %v", name, got, problems)
		}
		if len(validation.IsValidLabelValue(name)) == 0 && got != name {
			t.Fatalf("Value(%q) = %q changes a legal value", name, got)
		}
	})
}
