package neutron_test

import (
	"net/netip"
	"slices"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/neutron"
)

func destinations(routes []neutron.TableRoute) []string {
	return lists.Map(routes, func(r neutron.TableRoute) string { return r.Destination })
}

var table = neutron.NewRouteTable([]neutron.Route{
	{Destination: "10.244.3.128/25", NextHop: "192.168.0.9"},
	{Destination: "10.244.0.0/24", NextHop: "192.168.0.1"},
	{Destination: "10.244.1.0/24", NextHop: "192.168.0.9"},
	{Destination: "10.244.2.0/24", NextHop: "192.168.0.1"},
	{Destination: "10.244.2.0/24", NextHop: "192.168.0.9"},
	{Destination: "10.244.3.0/24", NextHop: "192.168.0.1"},
	{Destination: "10.244.0.0/16", NextHop: "192.168.0.9"},
	{Destination: "FD00:244:0::/64", NextHop: "FD00:0::1"},
	{Destination: "nowhere", NextHop: "192.168.0.1"},
})

func TestRouteTable_Deliver(t *testing.T) {
	owns := func(a netip.Addr) bool { return a.String() == "192.168.0.1" || a.String() == "fd00::1" }
	for cidr, want := range map[string]struct {
		routed  bool
		nextHop string
		astray  []string
	}{
		"10.244.0.0/24": {true, "192.168.0.1", nil},
		"10.244.1.0/24": {false, "192.168.0.9", []string{"10.244.1.0/24"}},
		"10.244.2.0/24": {true, "192.168.0.1", []string{"10.244.2.0/24"}},
		"10.244.3.0/24": {true, "192.168.0.1", []string{"10.244.3.128/25"}},
		"10.244.4.0/24": {false, "", nil},
		"fd00:244::/64": {true, "FD00:0::1", nil},
	} {
		got := table.Deliver(netip.MustParsePrefix(cidr), owns)
		if got.Routed != want.routed || got.NextHop != want.nextHop || !slices.Equal(destinations(got.Astray), want.astray) {
			t.Errorf("%s: got %+v, want %+v", cidr, got, want)
		}
	}
	if got := table.Deliver(netip.Prefix{}, owns); got.NextHop != "" || len(got.Astray) > 0 {
		t.Errorf("without a CIDR: got %+v", got)
	}
}

func TestRouteTable_Around(t *testing.T) {
	address := netip.MustParsePrefix("10.244.3.200/32")
	for minBits, want := range map[int][]string{
		0:  {"10.244.0.0/16", "10.244.3.0/24", "10.244.3.128/25"},
		25: {"10.244.3.128/25"},
		26: nil,
	} {
		if got := destinations(table.Around(address, minBits)); !slices.Equal(got, want) {
			t.Errorf("from /%d: got %v, want %v", minBits, got, want)
		}
	}
}

func TestPort_Carries(t *testing.T) {
	pods := netip.MustParsePrefix("10.244.1.0/24")
	for pair, want := range map[neutron.AddressPair]bool{
		{IPAddress: "10.244.1.0/24"}:                                  true,
		{IPAddress: "10.244.0.0/16"}:                                  true,
		{IPAddress: "10.244.001.0/24"}:                                true,
		{IPAddress: "::ffff:10.244.1.0/120"}:                          true,
		{IPAddress: "10.244.1.0/25"}:                                  false,
		{IPAddress: "10.244.1.0"}:                                     false,
		{IPAddress: "nonsense"}:                                       false,
		{IPAddress: "10.244.1.0/24", MACAddress: "fa:16:3e:00:00:01"}: false,
	} {
		port := neutron.Port{PortSecurity: true, AddressPairs: []neutron.AddressPair{pair}}
		if got := port.Carries(pods); got != want {
			t.Errorf("%+v: got %t, want %t", pair, got, want)
		}
	}
	if open := (neutron.Port{}); !open.Carries(pods) {
		t.Error("a port without port security carries nothing")
	}
}

func TestRouteTable_Defaults(t *testing.T) {
	var routes []neutron.Route
	for _, to := range []string{"128.0.0.0/1", "0.0.0.0/0", "0.0.0.0/2", "::/0"} {
		routes = append(routes, neutron.Route{Destination: to})
	}
	for like, want := range map[string][]string{"10.0.0.1/32": {"0.0.0.0/0", "128.0.0.0/1"}, "fd00::1/128": {"::/0"}} {
		if got := destinations(neutron.NewRouteTable(routes).Defaults(netip.MustParsePrefix(like))); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", like, got, want)
		}
	}
}
