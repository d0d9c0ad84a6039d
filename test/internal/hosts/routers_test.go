package hosts

import (
	"slices"
	"testing"
)

func TestRoutesIn_EveryNextHop(t *testing.T) {
	got, err := routesIn(`[
		{"dst":"10.244.1.0/24","gateway":"192.168.11.3","dev":"qr-1","protocol":"static","flags":[]},
		{"dst":"10.244.2.0/24","dev":"qr-1","protocol":"kernel","flags":[]},
		{"dst":"fd00:1::/64","metric":1024,"nexthops":[{"gateway":"fd00::2","weight":1},{"gateway":"fd00::3","weight":1}]}]`)
	want := []string{"10.244.1.0/24 via 192.168.11.3", "fd00:1::/64 via fd00::2", "fd00:1::/64 via fd00::3"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
}
