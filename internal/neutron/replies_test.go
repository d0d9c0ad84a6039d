package neutron_test

import (
	"net/netip"
	"testing"

	"underlay/internal/neutron"
)

func TestFilter_AdmitsPublicNeedsReplies(t *testing.T) {
	everybody := netip.MustParsePrefix("0.0.0.0/0")
	for repliesTo, want := range map[string]bool{"10.0.0.0/8": false, "198.51.100.0/24": true} {
		filter := &neutron.Filter{Stateless: true}
		filter.Add(neutron.Rule{Direction: neutron.Ingress, Ports: neutron.AllPorts, Remote: everybody})
		filter.Add(neutron.Rule{Direction: neutron.Egress, Ports: neutron.AllPorts, Remote: netip.MustParsePrefix(repliesTo)})
		if got := filter.AdmitsPublic(neutron.FlowTo("tcp", 30080, everybody)); got != want {
			t.Errorf("replies only to %s: got %t, want %t", repliesTo, got, want)
		}
	}
}
