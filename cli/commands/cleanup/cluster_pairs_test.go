package cleanup

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	simulator "underlay/sandbox/openstack"
)

func TestCleanup_KeepsPairForWholeRange(t *testing.T) {
	const whole, podCIDR = "10.244.0.0/16", "10.244.7.0/24"
	for _, given := range []string{whole, podCIDR} {
		synctest.Test(t, func(t *testing.T) {
			w := newBubbleTenant(t, simulator.Options{})
			s := w.AddStack("first", "10.6.0.0/24", "10.244", 1)
			w.dropRoutes(s)
			w.Die(s)
			port := w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID})
			w.Cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: whole}, simulator.AddressPairState{IPAddress: podCIDR})
			o := removeRoutesOfDead()
			o.CIDRs = []netip.Prefix{netip.MustParsePrefix(given)}
			code, out := w.cleanup(o)
			pairs := w.Cloud.Port(port).AllowedAddressPairs
			if code != 0 || len(pairs) != 1 || !slices.ContainsFunc(pairs, func(p simulator.AddressPairState) bool { return p.IPAddress == whole }) {
				t.Errorf("--cluster-cidr %s: got exit code %d and the pairs %v after\n%s", given, code, pairs, out)
			}
			if strings.Contains(out, "the address pair "+whole+" on 1 port") != (given == whole) {
				t.Errorf("--cluster-cidr %s: got\n%s", given, out)
			}
		})
	}
}
