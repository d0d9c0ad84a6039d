package loadbalancer

import (
	"reflect"
	"testing"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// A provider that takes one member at a time writes only the existing members that the step lists as changed.
func TestWithFewerMembers(t *testing.T) {
	targets := func(ports ...int) []tree.Target {
		return lists.Map(ports, func(port int) tree.Target { return tree.Target{Address: "10.244.0.2", Port: port} })
	}
	members := func(weight int, ports ...int) []tree.Member {
		return lists.Map(targets(ports...), func(t tree.Target) tree.Member { return tree.Member{Target: t, Weight: &weight} })
	}
	planned := plan.SetMembers{Members: members(1, 1, 2, 3, 4, 5, 6, 7), Added: targets(4, 5), Changed: targets(6, 7), Removed: targets(9)}
	if _, differs := withFewerMembers(planned, planned.Members); differs {
		t.Error("the same members differ")
	}
	remaining := append(members(1, 1), members(0, 2, 4, 6)...)
	want := plan.SetMembers{Members: remaining, Added: targets(4), Changed: targets(6, 2), Removed: targets(9, 3, 7)}
	if got, differs := withFewerMembers(planned, remaining); !differs || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
