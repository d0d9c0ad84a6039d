package neutron

import (
	"net/netip"
	"testing"
)

func TestIsWholeRange_WiderThanOneNode(t *testing.T) {
	var clusterCIDRs []netip.Prefix
	for _, cidr := range []string{"10.244.0.0/16", "10.9.0.0/24", "fd00:42::/56", "fd00:9::/64"} {
		clusterCIDRs = append(clusterCIDRs, netip.MustParsePrefix(cidr))
	}
	for prefix, want := range map[string]bool{
		"10.244.0.0/16": true,
		"fd00:42::/56":  true,
		"10.244.0.0/20": false, // a part of a cluster CIDR
		"10.9.0.0/24":   false, // a cluster CIDR that may also be the pod CIDR of the only node
		"fd00:9::/64":   false,
	} {
		if got := IsWholeRange(netip.MustParsePrefix(prefix), clusterCIDRs); got != want {
			t.Errorf("%s: got %t, want %t", prefix, got, want)
		}
	}
}
