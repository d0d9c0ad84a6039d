package routes

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/neutron"
)

// Only what lies inside the ranges is found: on the router, and on ports on its subnets. A pair with a MAC address of
// its own is a VIP of another owner.
func TestLeftovers_WithinRanges(t *testing.T) {
	router := neutron.Router{ID: "r", Routes: []neutron.Route{
		{Destination: "10.244.1.0/24", NextHop: "10.0.0.6"}, {Destination: "10.244.000.0/24", NextHop: "10.0.0.5"}, {Destination: "10.245.0.0/24", NextHop: "10.0.0.5"}, {Destination: "0.0.0.0/0", NextHop: "10.0.0.5"},
		{Destination: "10.0.0.0/8", NextHop: "10.0.0.5"}, {Destination: "fd00:244:0::/64", NextHop: "fd00::5"}, {Destination: "10.244.9.0/24", NextHop: "not an address"},
	}}
	attached := []Interface{{SubnetID: "s", CIDR: "10.0.0.0/24", Address: "10.0.0.1"}}
	ports := []neutron.Port{
		{ID: "p1", DeviceID: "server", FixedIPs: []neutron.FixedIP{{SubnetID: "s", Address: "10.0.0.5"}}, AddressPairs: []neutron.AddressPair{
			{IPAddress: "10.244.0.0/24"}, {IPAddress: "10.244.7.1", MACAddress: "fa:16:3e:00:00:01"}, {IPAddress: "192.0.2.0/24"}, {IPAddress: "10.244.8.1"},
		}},
		{ID: "p2", DeviceID: "elsewhere", FixedIPs: []neutron.FixedIP{{SubnetID: "other", Address: "10.0.0.6"}}, AddressPairs: []neutron.AddressPair{{IPAddress: "10.244.1.0/24"}}},
	}
	ranges := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/48")}
	want := Leftovers{
		Router: router,
		Routes: []LeftoverRoute{
			{neutron.Route{Destination: "10.244.000.0/24", NextHop: "10.0.0.5"}, "server"}, {neutron.Route{Destination: "10.244.1.0/24", NextHop: "10.0.0.6"}, ""}, {neutron.Route{Destination: "fd00:244:0::/64", NextHop: "fd00::5"}, ""},
		},
		Pairs: []LeftoverPairs{{PortID: "p1", DeviceID: "server", CIDRs: []string{"10.244.0.0/24", "10.244.8.1/32"}}},
	}
	got := FindLeftovers(router, attached, ports, ranges)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if n := len(got.Steps()); n != 2 {
		t.Errorf("got %d steps, want one for the router and one for the port", n)
	}
	if n := len(FindLeftovers(neutron.Router{}, nil, ports, ranges).Pairs); n != 2 {
		t.Errorf("without a router: got pairs of %d ports, want all", n)
	}
	if n := len(FindLeftovers(router, attached, ports, nil).Steps()); n != 0 {
		t.Errorf("without a range: got %d steps, want none", n)
	}
}
