package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// In a cloud without security groups, the controller manager creates none, and Neutron filters no traffic.
func TestService_CloudWithoutSecurityGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2) // with manage-security-groups=true
		w.cloud.SetExtension("security-group", false)
		w.service()

		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.must(err)
		got := show(chain)
		if !strings.Contains(got, "no changes are pending") {
			t.Error("got pending changes directly after the controller manager has finished")
		}
		if chain.Broken != "" || strings.Contains(got, "openstack security group") {
			t.Errorf("got the broken hop %q, want none, and no command for security groups", chain.Broken)
		}
	})
}

// The controller manager routes to any address of the server that is on the router, even if it is no InternalIP.
func TestNode_NextHopIsNotInternalIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		storage := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"172.20.0.0/24"}})
		server := w.cloud.AddServer(simulator.ServerSpec{Name: "second", Networks: []simulator.NIC{{NetworkID: storage.ID}, {NetworkID: w.cloud.Nodes.ID}}})
		second := node(server, "10.244.9.0/24")
		second.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: w.cloud.Port(server.PortIDs[0]).FixedIPs[0].Address}}
		w.create(second)
		w.conf.Route.RouterID = w.cloud.RouterID

		chain, err := w.reader().Node(t.Context(), "second")
		w.check(chain, err, want{"route", "has no route", "gateway=" + w.cloud.Port(server.PortIDs[1]).FixedIPs[0].Address})
	})
}

// A node that only its address identifies does not get the port of a machine on a network without the router.
func TestNode_SameAddressOnUnrelatedNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		other := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{nodeCIDR}})
		unrelated := w.cloud.AddPort(simulator.PortSpec{NetworkID: other.ID, FixedIPs: []string{"192.168.9.99"}})
		edge := node(simulator.Server{Name: "edge", Addresses: []string{"192.168.9.99"}}, "10.244.9.0/24")
		edge.Spec.ProviderID, edge.Status.NodeInfo.SystemUUID = "", ""
		w.create(edge)

		chain, err := w.reader().Node(t.Context(), "edge")
		w.must(err)
		if got := show(chain); strings.Contains(got, unrelated) {
			t.Errorf("the report names the unrelated port %s:\n%s", unrelated, got)
		}
	})
}
