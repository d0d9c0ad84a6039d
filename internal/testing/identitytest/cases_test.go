package identitytest

import (
	"net/netip"
	"slices"
	"testing"
)

// Each answer is a server of the table, and all addresses are in its subnet.
func TestCases(t *testing.T) {
	subnet := netip.MustParsePrefix(Subnet)
	for _, c := range Cases {
		if c.Want != "" && !slices.ContainsFunc(Servers, func(s Server) bool { return s.ID == c.Want }) {
			t.Errorf("%s: there is no server %s", c.Name, c.Want)
		}
		if address := c.Node.Status.Addresses[0].Address; !subnet.Contains(netip.MustParseAddr(address)) {
			t.Errorf("%s: %s is outside %s", c.Name, address, subnet)
		}
	}
}
