package openstack

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"underlay/internal/neutron"
	_ "underlay/internal/testing/seeded"
)

func TestPortList_Monotonic(t *testing.T) {
	at := func(revision int, active bool) neutron.Port {
		return neutron.Port{ID: "p1", Revision: revision, Active: active}
	}
	list := newPortList([]neutron.Port{{ID: "p0"}, at(5, true)}, nil)
	if older := list.with(at(4, false)); older.table().ports[1].Revision != 5 || !older.table().ports[1].Active {
		t.Errorf("got %+v, want the later revision kept", older)
	}
	if newer := list.with(at(6, false)); newer.table().ports[1].Revision != 6 || newer.table().ports[1].Active {
		t.Errorf("got %+v, want the later revision", newer)
	}
	if unknown := list.with(neutron.Port{ID: "p2", Revision: 1}); len(unknown.table().ports) != 2 {
		t.Errorf("got %+v, want a port that the list has not seen left to the next reading", unknown)
	}
}

// In whatever order answers come, the list ends with the latest of each port, and
// no list that was given out changes.
func TestPortList_AnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []neutron.Port
		for n := range 5 {
			all = append(all, neutron.Port{ID: fmt.Sprint("p", n)})
		}
		list := newPortList(all, nil)
		want := map[string]int{}
		for _, answer := range rapid.SliceOf(rapid.Custom(func(t *rapid.T) neutron.Port {
			return neutron.Port{ID: fmt.Sprint("p", rapid.IntRange(0, 4).Draw(t, "port")), Revision: rapid.IntRange(1, 20).Draw(t, "revision")}
		})).Draw(t, "answers") {
			before := append([]neutron.Port(nil), list.table().ports...)
			next := list.with(answer)
			if diff := cmp.Diff(before, list.table().ports); diff != "" {
				t.Fatalf("a list that was given out changed:\n%s", diff)
			}
			list = next
			want[answer.ID] = max(want[answer.ID], answer.Revision)
		}
		for _, port := range list.table().ports {
			if port.Revision != want[port.ID] {
				t.Fatalf("%s: got revision %d, want %d", port.ID, port.Revision, want[port.ID])
			}
		}
	})
}

// A write costs a note and not a copy: a thousand writes between two readings
// make one new list, and older lists stay as they were.
func TestPortList_CopyOnRead(t *testing.T) {
	list := newPortList([]neutron.Port{{ID: "p0"}, {ID: "p1"}}, nil)
	first := list.table()
	allocated := testing.AllocsPerRun(1000, func() { list = list.with(neutron.Port{ID: "p1", Revision: list.latest.update.Revision + 1}) })
	if allocated > 1 {
		t.Errorf("got %v allocations a write, want 1", allocated)
	}
	next := list.table()
	if next.ports[1].Revision < 1000 || first.ports[1].Revision != 0 {
		t.Errorf("got %+v after %+v, want what was learned last", next.ports, first.ports)
	}
	if list.table() != next || list.latest.previous != nil {
		t.Error("the list is copied again for the next reader, or keeps what came before")
	}
	if empty := (portList{}).with(neutron.Port{ID: "p0"}).table(); len(empty.ports) != 0 {
		t.Errorf("got %+v of a list that was never read", empty.ports)
	}
}
