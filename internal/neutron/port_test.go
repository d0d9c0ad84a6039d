package neutron_test

import (
	"slices"
	"testing"

	"underlay/internal/neutron"
)

func TestPortsOfServers(t *testing.T) {
	for owner, want := range map[string]bool{"compute:nova": true, "compute:az1": true, "trunk:subport": true, "Octavia": false, "network:dhcp": false, "": false} {
		if got := (&neutron.Port{DeviceOwner: owner}).OfServer(); got != want {
			t.Errorf("%q: got %v, want %v", owner, got, want)
		}
	}
}

func TestPort_Addresses(t *testing.T) {
	port := neutron.Port{FixedIPs: []neutron.FixedIP{{SubnetID: "v4", Address: "10.0.0.7"}, {SubnetID: "v6", Address: "fd00::7"}}}
	if got := port.Addresses(); !slices.Equal(got, []string{"10.0.0.7", "fd00::7"}) {
		t.Errorf("got %v", got)
	}
}
