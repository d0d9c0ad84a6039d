package neutron

import (
	"net/netip"
	"testing"
)

func TestPoolOf_SizeAndDistance(t *testing.T) {
	for cidrs, want := range map[[2]string]bool{
		{"10.42.0.0/24", "10.47.17.0/24"}:     true,
		{"10.42.0.0/24", "10.99.0.0/24"}:      false,
		{"10.42.0.0/24", "10.42.2.0/23"}:      false,
		{"fd00:42::/64", "fd00:42:0:ff::/64"}: true,
		{"fd00:42::/64", "fd00:42:1::/64"}:    false,
	} {
		if got := PoolOf(netip.MustParsePrefix(cidrs[0])) == PoolOf(netip.MustParsePrefix(cidrs[1])); got != want {
			t.Errorf("%v are of one pool: got %v, want %v", cidrs, got, want)
		}
	}
}
