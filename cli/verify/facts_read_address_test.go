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

// Only its address identifies the node, as for bare metal under RKE2. The DHCP port of another network has that address too.
func TestFindPorts_IgnoresDHCPPortOfAnotherNetwork(t *testing.T) {
	for name, routesOff := range map[string]bool{"an overlay": true, "pod routes, and a router on each network": false} {
		t.Run(name, func(t *testing.T) {
			cloud := cloudtest.New(simulator.Options{}, "10.0.0.0/24")
			server := cloud.Boot("node")
			other := cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.0.0.0/24"}})
			cloud.AddRouter(simulator.RouterSpec{Name: "other", SubnetIDs: other.SubnetIDs})
			cloud.AddPort(simulator.PortSpec{NetworkID: other.ID, FixedIPs: server.Addresses, DeviceID: "dhcp", DeviceOwner: "network:dhcp"})
			object := kubetest.Node(server)
			object.Spec.ProviderID, object.Status.NodeInfo.SystemUUID = "rke2://node", "4c4c4544-0042-3510-8052-b4c04f383432"
			client := cloudtest.Client(t, cloud, openstack.New, openstack.Options{})
			source := snapshot.New(snapshot.Options{Kubernetes: kubetest.NewAPI(object), Cloud: client})

			f := &facts{routesOff: routesOff}
			if err := f.readCloud(t.Context(), source, client, []*node{{Node: object}}); err != nil {
				t.Fatal(err)
			}
			if got := f.ports[netip.MustParseAddr(server.Addresses[0])]; got == nil || got.ID != server.PortIDs[0] {
				t.Errorf("got the port %+v, want %s", got, server.PortIDs[0])
			}
		})
	}
}
