package neutron

import (
	"slices"
	"testing"
)

func TestScope_WithAndCovers(t *testing.T) {
	a := Scope{Servers: []string{"b", "", "a"}, Ports: []string{"p"}}
	b := Scope{Servers: []string{"a"}, Addresses: []string{"192.0.2.1"}, Subnets: []string{"s"}, Balancers: []string{"l"}}
	both := a.With(b)
	if !slices.Equal(both.Servers, []string{"a", "b"}) || !both.Covers(a) || !both.Covers(b) {
		t.Errorf("got %+v, want each entry once", both)
	}
	for _, more := range []Scope{{Servers: []string{"x"}}, {Addresses: []string{"x"}}, {Ports: []string{"x"}}, {Subnets: []string{"x"}}, {Balancers: []string{"x"}}} {
		if both.Covers(more) {
			t.Errorf("%+v covers %+v", both, more)
		}
	}
}
