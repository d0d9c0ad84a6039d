package advice_test

import (
	"net/netip"
	"testing"

	"underlay/internal/advice"
)

func TestAllowAddresses_BothFamiliesInOneCommand(t *testing.T) {
	got := advice.AllowAddresses("id", netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:42::/56"))
	const want = "openstack port set --allowed-address ip-address=10.244.0.0/16 --allowed-address ip-address=fd00:42::/56 id"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAllowClusterCIDRFlag_JoinsWithCommas(t *testing.T) {
	cidrs := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:42::/56")}
	for i, want := range []string{"--allow-cluster-cidr=10.244.0.0/16", "--allow-cluster-cidr=10.244.0.0/16,fd00:42::/56"} {
		if got := advice.AllowClusterCIDRFlag(cidrs[:i+1]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
