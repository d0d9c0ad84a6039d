package instances

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

func TestAddresses_OfServingNode(t *testing.T) {
	type list = []v1.NodeAddress
	first, storage, public := internalIP("10.0.0.7"), internalIP("172.16.0.7"), externalIP("203.0.113.7")
	both := []Address{fixed("nodes", "10.0.0.7"), fixed("storage", "172.16.0.7")}
	port := func(ips ...string) nic { return nic{active: true, fixedIPs: ips} }
	for name, c := range map[string]struct {
		nova       []Address
		nics       []nic
		networking config.Networking
		inStatus   list
		want       list // nil: as shown
	}{
		"types are mixed":         {nova: append(both[:2:2], floating("nodes", "203.0.113.7")), inStatus: list{storage, public, first}},
		"Nova lists nothing":      {nics: []nic{{fixedIPs: []string{"10.0.0.7"}}}, inStatus: list{first, public}},
		"the floating IP is gone": {nova: both[:1], inStatus: list{first, public}, want: list{first}},
		"a network's name is unknown": {
			nova: both[:1], nics: []nic{port("172.16.0.7"), port("203.0.113.7")}, inStatus: list{storage, first, public},
			networking: config.Networking{InternalNetworkNames: []string{"nodes", "storage"}, PublicNetworkNames: []string{"public"}},
		},
		"the public network is renamed": {
			nova: []Address{fixed("renamed", "203.0.113.7"), both[0]}, inStatus: list{first, public},
			networking: config.Networking{PublicNetworkNames: []string{"public"}},
		},
		"internal-network-name is set": {
			nova: both, inStatus: list{storage, first}, want: list{first},
			networking: config.Networking{InternalNetworkNames: []string{"nodes"}},
		},
		"a lower address in a CIDR of address-sort-order": {
			nova: []Address{both[0], fixed("nodes", "10.0.0.3")}, inStatus: list{first}, want: list{first, internalIP("10.0.0.3")},
			networking: config.Networking{AddressSortOrder: []string{"10.0.0.0/16"}},
		},
		"both interfaces are readdressed": {nova: both, inStatus: list{internalIP("172.16.0.9"), internalIP("10.0.0.9")}, want: list{storage, first}},
		"the new address comes before the old one goes": {
			nova: append(both[:2:2], fixed("nodes", "10.0.0.3")), nics: []nic{port("10.0.0.7", "10.0.0.3"), port("172.16.0.7")},
			inStatus: list{first, storage}, want: list{first, internalIP("10.0.0.3"), storage},
		},
		"Nova still lists the old address": {
			nova: both, nics: []nic{port("10.0.0.3"), port("172.16.0.7")},
			inStatus: list{first, storage}, want: list{first, internalIP("10.0.0.3"), storage},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.want == nil {
				c.want = c.inStatus
			}
			got := nodeAddresses(&Server{Addresses: c.nova}, c.nics, newAddressSelector(c.networking), c.inStatus)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("addresses (-want +got):\n%s", diff)
			}
		})
	}
}
