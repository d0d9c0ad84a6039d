package instances_test

import (
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/instances"
	simulator "underlay/sandbox/openstack"
)

// The API server reaches the kubelet at the first InternalIP.
// https://github.com/kubernetes/cloud-provider-openstack/issues/573
// https://github.com/kubernetes/cloud-provider-openstack/issues/863
func TestAddresses_InOrderOfInterfaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, nil)
		ceph := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "ceph", Subnets: []string{"172.20.0.0/24"}})
		s := w.cloud.AddServer(simulator.ServerSpec{Name: "n1", Networks: []simulator.NIC{
			{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.0.50"}},
			{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.0.9"}},
			{NetworkID: ceph.ID, FixedIPs: []string{"172.20.0.5"}},
		}})
		got := ips(w.describe(w.node("n1", systemUUID(s.ID), tainted)).NodeAddresses)
		if want := "InternalIP=10.0.0.50 InternalIP=10.0.0.9 InternalIP=172.20.0.5 Hostname=n1"; got != want {
			t.Errorf("addresses = %s, want %s", got, want)
		}
		if alone, err := w.client.Server(w.ctx, s.ID); err != nil || alone.Addresses[0].Address != "10.0.0.50" {
			t.Errorf("read by ID: got %v, %v; want 10.0.0.50 first", alone.Addresses, err)
		}
	})
}

func TestAddresses_ExistingOrderStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, func(o *instances.Options) { o.Networking.PublicNetworkNames = []string{"west", "east"} })
		var nics []simulator.NIC
		for _, n := range [][3]string{
			{"private", "10.1.0.0/24", "10.1.0.5"}, {"ceph", "172.20.0.0/24", "172.20.0.5"},
			{"west", "198.51.100.0/24", "198.51.100.5"}, {"east", "192.0.2.0/24", "192.0.2.5"},
		} {
			network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: n[0], Subnets: []string{n[1]}})
			nics = append(nics, simulator.NIC{NetworkID: network.ID, FixedIPs: []string{n[2]}})
		}
		s := w.cloud.AddServer(simulator.ServerSpec{Name: "n1", Networks: nics})
		byNetworkName := []v1.NodeAddress{
			{Type: v1.NodeInternalIP, Address: "172.20.0.5"}, {Type: v1.NodeInternalIP, Address: "10.1.0.5"},
			{Type: v1.NodeExternalIP, Address: "192.0.2.5"}, {Type: v1.NodeExternalIP, Address: "198.51.100.5"},
		}
		node := w.node("n1", providerID("openstack:///"+s.ID), func(n *v1.Node) { n.Status.Addresses = byNetworkName })
		if got, want := ips(w.describe(node).NodeAddresses), ips(byNetworkName)+" Hostname=n1"; got != want {
			t.Errorf("addresses = %s, want %s", got, want)
		}
	})
}
