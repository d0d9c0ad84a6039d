package spec

import (
	"net/netip"
	"testing"
)

func TestClusterAddressMatcher(t *testing.T) {
	matches := clusterAddressMatcher(Input{ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("fd00:244::/56")}})
	for address, want := range map[string]bool{"fd00:244::5": true, "fd00:244::5%eth0": false, "fd00:245::5": false} {
		if got := matches(address); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}
