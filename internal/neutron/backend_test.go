package neutron_test

import (
	"testing"

	"underlay/internal/neutron"
)

func TestBackendOf(t *testing.T) {
	ports := []neutron.Port{
		{NetworkID: "both", DeviceID: "dhcp1-both"},
		{NetworkID: "both", DeviceID: "ovnmeta-both"},
		{NetworkID: "dhcp", DeviceID: "dhcp1-dhcp"},
		{NetworkID: "ha", DeviceID: "router", DeviceOwner: neutron.HAInterface},
		{NetworkID: "distributed", DeviceID: "router", DeviceOwner: neutron.DistributedInterface},
		{NetworkID: "plain", DeviceID: "router", DeviceOwner: "network:router_interface"},
	}
	for network, want := range map[string]neutron.Backend{"both": neutron.OVN, "dhcp": neutron.Agents, "ha": neutron.Agents, "distributed": neutron.Agents, "plain": neutron.UnknownBackend} {
		if got := neutron.BackendOf(ports, network); got != want {
			t.Errorf("network %s: got %d, want %d", network, got, want)
		}
	}
}
