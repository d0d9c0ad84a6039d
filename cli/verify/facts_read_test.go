package verify

import (
	"net/netip"
	"testing"

	"underlay/cli/snapshot"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// Another network has a server with the same address, and the node has no provider ID.
func TestFindPorts_BySystemUUID(t *testing.T) {
	cloud := cloudtest.New(simulator.Options{}, "10.0.0.0/24")
	server := cloud.Boot("node")
	other := cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.0.0.0/24"}})
	cloud.AddPort(simulator.PortSpec{NetworkID: other.ID, FixedIPs: server.Addresses, DeviceID: "other", DeviceOwner: "compute:nova"})
	object := kubetest.Node(server)
	object.Spec.ProviderID = ""
	client := cloudtest.Client(t, cloud, openstack.New, openstack.Options{})

	f := &facts{}
	if err := f.readCloud(t.Context(), snapshot.New(snapshot.Options{Cloud: client}), client, []*node{{Node: object}}); err != nil {
		t.Fatal(err)
	}
	if got := f.ports[netip.MustParseAddr(server.Addresses[0])]; got == nil || got.ID != server.PortIDs[0] {
		t.Errorf("got the port %+v, want %s", got, server.PortIDs[0])
	}
}
