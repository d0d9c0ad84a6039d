package seeded

import (
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestCheck_Repeats(t *testing.T) {
	if os.Getenv("RAPID_SEED") == "0" {
		t.Skip("RAPID_SEED=0 asks for new seeds")
	}
	draw := func() (drawn []int) {
		rapid.Check(t, func(t *rapid.T) { drawn = append(drawn, rapid.Int().Draw(t, "n")) })
		return drawn
	}
	if first, second := draw(), draw(); !slices.Equal(first, second) {
		t.Errorf("two runs drew %v and %v", first, second)
	}
}
