package lists_test

import (
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/lists"
)

func odd(n int) bool { return n%2 == 1 }

// A nil list means "unmanaged" in a desired tree, and an empty one "none".
func TestLists_KeepNilAndEmptyApart(t *testing.T) {
	for _, tc := range []struct {
		name             string
		all, unique, odd []int
		texts            []string
	}{
		{"nil", nil, nil, nil, []string{}},
		{"empty", []int{}, []int{}, []int{}, []string{}},
		{"no match", []int{2}, []int{2}, []int{}, []string{"2"}},
		{"duplicates", []int{3, 2, 1, 3}, []int{1, 2, 3}, []int{3, 1, 3}, []string{"3", "2", "1", "3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if diff := cmp.Diff(tc.unique, lists.Unique(tc.all)); diff != "" {
				t.Errorf("Unique (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.odd, lists.Filter(tc.all, odd)); diff != "" {
				t.Errorf("Filter (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.texts, lists.Map(tc.all, strconv.Itoa)); diff != "" {
				t.Errorf("Map after both (-want +got):\n%s", diff)
			}
		})
	}
}

func TestFirst_PointsIntoTheList(t *testing.T) {
	all := []int{2, 3, 5}
	if got := lists.First(all, odd); got != &all[1] {
		t.Errorf("got %v, want the second item", got)
	}
	if got := lists.First(all[:1], odd); got != nil {
		t.Errorf("got %d, want nil", *got)
	}
}

func TestPointers_PointIntoTheList(t *testing.T) {
	all := []int{2, 3}
	if got := lists.Pointers(all); len(got) != 2 || got[0] != &all[0] || got[1] != &all[1] {
		t.Errorf("got %v, want the addresses of both items", got)
	}
}

func TestFind(t *testing.T) {
	one, two := 1, 2
	for want, value := range map[*int]int{&two: 2, nil: 3} {
		if got := lists.Find([]*int{&one, &two}, func(n *int) bool { return *n == value }); got != want {
			t.Errorf("%d: got %v, want %v", value, got, want)
		}
	}
}

func TestAbridged(t *testing.T) {
	all := []string{"a", "b", "c"}
	if got := lists.Abridged(all, 1); !cmp.Equal(got, []string{"a", "and 2 more"}) || all[1] != "b" {
		t.Errorf("got %q, and the argument is %q", got, all)
	}
	if got := lists.Abridged(all, 3); !cmp.Equal(got, all) {
		t.Errorf("a list that fits: got %q", got)
	}
}

func TestValues_UndoesPointers(t *testing.T) {
	if got := lists.Values(lists.Pointers([]int{1, 2})); !cmp.Equal(got, []int{1, 2}) {
		t.Errorf("got %v", got)
	}
}
